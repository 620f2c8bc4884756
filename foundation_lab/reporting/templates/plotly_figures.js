;for (const host of document.querySelectorAll(".plotly-figure")) {
  const { data, layout } = JSON.parse(host.firstChild.textContent);
  const width = layout.width ?? Math.min(host.clientWidth, 660); // what fits on paper
  Plotly.newPlot(host, data, { ...layout, width }, { displaylogo: false });
}
