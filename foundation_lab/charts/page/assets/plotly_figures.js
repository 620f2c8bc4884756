;for (const host of document.querySelectorAll(".plotly-figure")) {
  const { data, layout } = JSON.parse(host.firstChild.textContent);
  const width = layout.width ?? Math.min(host.clientWidth, 660); // what fits on paper
  // The page's policy allows neither an upload nor the download of an image.
  const modeBarButtonsToRemove = ["toImage", "sendDataToCloud", "sendChartToCloud", "editInChartStudio"];
  const config = { displaylogo: false, showSendToCloud: false, modeBarButtonsToRemove };
  Plotly.newPlot(host, data, { ...layout, width }, config);
}
