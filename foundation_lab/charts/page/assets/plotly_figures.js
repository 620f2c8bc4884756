// Figures that plotly draws: a user's own, and edited ones of ours. Each is as wide as the page.
{ // the scripts of a page share a scope
  const PAPER = { width: 690, height: 960 }; // the pixels of an A4 page, below a heading
  const NARROWEST = { plot: 180, diagram: 480 }; // a diagram has its texts among its marks
  const PLOTLY_CONFIG = {
    displaylogo: false, showSendToCloud: false,
    // The page's policy allows neither an upload nor the download of an image.
    modeBarButtonsToRemove: ["toImage", "sendDataToCloud", "sendChartToCloud", "editInChartStudio"],
  };

  function linesOf(text) { // of an SVG text, which has no space between its lines
    const lines = text ? all(text, ".line") : [];
    return lines.length ? lines.map((line) => line.textContent).join(" ") : text?.textContent ?? "";
  }

  // plotly cuts off a title that is too long, so the page shows it instead, and wraps it.
  function moveLongTitle(graph, caption, layout) {
    const heading = graph.querySelector(".g-gtitle"), box = heading?.getBBox();
    if (!box || (box.x >= 0 && box.x + box.width <= layout.width)) return false;
    const [title, subtitle] = [".gtitle", ".gtitle-subtitle"].map((each) => linesOf(heading.querySelector(each)));
    caption.append(title, element("small", {}, subtitle));
    delete layout.title;
    const freed = clamp(box.height, Math.max(0, (layout.margin?.t ?? 0) - 40));
    if (freed) [layout.margin.t, layout.height] = [layout.margin.t - freed, layout.height - freed];
    return true;
  }

  for (const host of all(document, ".plotly-figure")) {
    const source = host.firstChild.textContent, graph = element("div"), caption = element("div", { className: "plotly-title" });
    const printing = matchMedia("print");
    let drawn, isPrinting = false;
    host.append(graph);
    host.before(caption);

    async function draw({ width: room, height: roomBelow = Infinity }) {
      const size = `${room} ${roomBelow}`;
      if (drawn === size) return;
      drawn = size;
      const { layout } = JSON.parse(source);
      layout.height ??= 450;
      if (room < PAPER.width) layout.margin = { l: 48, r: 24, ...layout.margin }; // instead of 80
      // A finger that drags would zoom, and the reader could not scroll past the figure.
      if (matchMedia("(pointer: coarse)").matches) layout.dragmode ??= false;
      // A figure is scaled down if its margins leave too little for its data, or a page break would cut it.
      const widest = layout.width ?? Infinity, isDiagram = host.matches(".ours") && layout.width;
      const margins = (layout.margin?.l ?? 0) + (layout.margin?.r ?? 0);
      const narrowest = margins + (isDiagram ? NARROWEST.diagram : NARROWEST.plot);
      const scale = Math.min(1, room / Math.min(narrowest, widest), roomBelow / layout.height);
      layout.width = Math.min(room / scale, widest);
      // plotly writes ranges and sizes into what it is given, so it gets copies.
      const plot = () => {
        host.style = `width: ${layout.width * scale}px; height: ${layout.height * scale}px`;
        return Plotly.newPlot(graph, { ...JSON.parse(source), layout: structuredClone(layout), config: PLOTLY_CONFIG });
      };
      graph.style = `transform: scale(${scale}); transform-origin: 0 0`;
      caption.replaceChildren();
      await plot();
      if (drawn === size && moveLongTitle(graph, caption, layout)) plot();
    }

    const fit = () => draw(isPrinting || printing.matches ? PAPER : { width: host.parentNode.clientWidth || PAPER.width });
    fit();
    new ResizeObserver(() => requestAnimationFrame(fit)).observe(host.parentNode);
    addEventListener("beforeprint", () => ((isPrinting = true), fit()));
    addEventListener("afterprint", () => ((isPrinting = false), fit()));
  }
}
