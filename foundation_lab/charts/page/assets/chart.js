function chart(view, data) { // tooltips and zoom
  const { clock, share } = data, [tip, brush] = [element("output"), element("i")];
  const out = view.querySelector("button"), place = (n) => (n * share - from) / span;
  const showPart = zoomer(view, out, clock, share, data.ticks), isHeat = view.querySelector(".heat");
  let from = 0, span = 1, now = 0, anchor;
  function follow(...part) {
    showPart(...([from, span] = part));
    tip.remove();
  }
  const announce = data.timeline ? linkZoom(view, follow) : () => {};
  function zoom(middle, width) {
    const wide = Math.min(Math.max(width, 4 * share), 1);
    follow(clamp(middle - wide / 2, 1 - wide), wide);
    announce(from, span);
  }
  out.onclick = () => zoom(0.5, 1);
  all(view, ".panel").forEach((panel, n) => {
    function show(at, row = 0) { // a heat map has a line for each row
      now = Math.max(clamp(at, Math.min(Math.floor((from + span) / share - 0.5), clock.length - 1)), Math.floor(from / share));
      const lines = (data.values[n] ?? []).map(([name, values]) => `${name}: ${values[now] ?? "none"}`);
      tip.textContent = [clock[now], ...(isHeat ? [lines[Math.floor(row * lines.length)]] : lines)].join("\n");
      const box = panel.getBoundingClientRect(), isOnTheRight = box.left + box.width * place(now) > innerWidth / 2;
      tip.style = `left:${100 * place(now + 0.5)}%;top:${isHeat ? 100 * row : 0}%;translate:${isOnTheRight ? -100 : 0}%`;
      if (lines.length) panel.append(tip);
    }
    panel.onpointerdown = (event) => { panel.setPointerCapture(event.pointerId); anchor = shareAt(event); };
    panel.onpointermove = (event) => {
      const at = shareAt(event), { top, height } = panel.getBoundingClientRect();
      const row = clamp((event.clientY - top) / height, 0.9999);
      if (!panel.hasPointerCapture(event.pointerId)) return show(Math.floor((from + span * at) / share), row);
      brush.className = "brush";
      brush.style = `left:${100 * Math.min(anchor, at)}%;width:${100 * Math.abs(at - anchor)}%`;
      panel.append(brush);
    };
    panel.onpointerup = (event) => {
      const at = shareAt(event), width = Math.abs(at - anchor);
      if (brush.isConnected && width > 0.01) zoom(from + (span * (anchor + at)) / 2, span * width);
    };
    panel.onlostpointercapture = () => brush.remove();
    panel.onkeydown = ({ key }) => {
      if (key === "+" || key === "-") zoom((now + 0.5) * share, Math.min(span * (key === "+" ? 0.5 : 2), 1));
      show(now + (key === "ArrowRight") - (key === "ArrowLeft"));
    };
    panel.onpointerleave = panel.onblur = () => tip.remove();
  });
}

forViews((view, data) => data.values, chart);
