// Figures that plotly draws: a user's own, and edited ones of ours. Each is as wide as the page.
const PAPER = { width: 690, height: 960 }; // the pixels of an A4 page, below a heading
const PLOTLY_CONFIG = {
  displaylogo: false, showSendToCloud: false,
  // The page's policy allows neither an upload nor the download of an image.
  modeBarButtonsToRemove: ["toImage", "sendDataToCloud", "sendChartToCloud", "editInChartStudio"],
};

function linesOf(text) { // of an SVG text, which has no space between its lines
  const lines = text ? all(text, ".line") : [];
  return lines.length ? lines.map((line) => line.textContent).join(" ") : text?.textContent ?? "";
}

for (const host of all(document, ".plotly-figure")) {
  const source = host.firstChild.textContent, caption = element("div", { className: "plotly-title" });
  const { width: widest = Infinity, height = 450 } = JSON.parse(source).layout;
  let drawn = 0;
  host.before(caption);

  function plot(width, edit = () => {}) {
    const figure = JSON.parse(source); // plotly writes ranges and sizes into what it is given
    Object.assign(figure.layout, { width, height });
    // A finger that drags would zoom, and the reader could not scroll past the figure.
    if (matchMedia("(pointer: coarse)").matches) figure.layout.dragmode ??= false;
    if (width < PAPER.width) figure.layout.margin = { l: 48, r: 24, ...figure.layout.margin }; // not 80
    edit(figure.layout);
    Plotly.newPlot(host, { ...figure, config: PLOTLY_CONFIG });
  }

  function draw(room) {
    const width = Math.min(room, widest);
    if (width === drawn) return;
    host.style.maxWidth = `${widest}px`;
    plot((drawn = width));
    caption.replaceChildren();
    // plotly cuts off a title that is too long, so the page shows it instead, and wraps it.
    const heading = host.querySelector(".g-gtitle"), box = heading?.getBBox();
    if (!box || (box.x >= 0 && box.x + box.width <= width)) return;
    const [title, subtitle] = [".gtitle", ".gtitle-subtitle"].map((each) => linesOf(heading.querySelector(each)));
    caption.append(title, element("small", {}, subtitle));
    plot(width, (layout) => {
      delete layout.title;
      const freed = Math.max(0, Math.min(box.height, (layout.margin?.t ?? 0) - 40));
      if (freed) [layout.margin.t, layout.height] = [layout.margin.t - freed, height - freed];
    });
  }

  // A figure that is higher than a page is scaled down, since a page break would cut through it.
  const onPaper = Math.min(1, PAPER.height / height), printing = matchMedia("print");
  host.style.setProperty("--on-paper", onPaper);
  const fit = () => draw(printing.matches ? PAPER.width / onPaper : host.parentNode.clientWidth || PAPER.width);
  fit();
  new ResizeObserver(() => requestAnimationFrame(fit)).observe(host.parentNode);
  addEventListener("beforeprint", () => draw(PAPER.width / onPaper));
  addEventListener("afterprint", fit);
}
