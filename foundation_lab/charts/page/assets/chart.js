// How a chart follows the pointer and the keys: with a tooltip, a waterfall or a zoom.
const NARROWEST = 0.02; // the least share of an axis that a zoom shows
const DRAG = 8; // the pixels from which a press is a drag, and not a click or tap
const ZOOMS = { "+": 0.5, "=": 0.5, "-": 2 }; // the factor by which a key changes the visible part

// Returns the labels for a part of an axis, from the coarsest set of ticks that has enough there.
function ticksFor(sets, from, span, pixels) {
  const visible = sets.map(([first, step, texts]) => texts
    .map((text, n) => ({ text, at: (first + n * step - from) / span }))
    .filter(({ at }) => at > -0.001 && at < 1.001));
  const ticks = visible.find((each) => each.length > 2) ?? visible.at(-1) ?? [];
  const widest = 7 * Math.max(...ticks.map(({ text }) => text.length)) + GAP;
  const every = Math.ceil(widest / (pixels * (ticks[1]?.at - ticks[0]?.at || 1)));
  return ticks.filter((_, n) => n % every === 0).map(({ text, at }) => element("span", { style: `left:${100 * at}%` }, text));
}

function chart(view, data) {
  const plot = view.querySelector(".plot"), out = plot.querySelector(".zooming button");
  const axes = all(plot, ".axis"), wholeAxes = axes.map((axis) => [...axis.children]);
  const tip = element("output"), cursor = element("i", { className: "cursor" });
  const brush = element("i", { className: "brush" });
  let from = 0, span = 1, isPinned = false, sheet;
  const visibleAt = (share) => (share - from) / span;

  function hide() {
    isPinned = false;
    tip.remove();
    cursor.remove();
    sheet?.remove();
  }

  function follow(...part) {
    [from, span] = part;
    hide();
    out.hidden = span === 1;
    plot.classList.toggle("zoomed", span < 1);
    plot.style.setProperty("--left", `${(-100 * from) / span}%`);
    plot.style.setProperty("--width", `${100 / span}%`);
    axes.forEach((axis, n) => {
      axis.replaceChildren(...(span === 1 ? wholeAxes[n] : ticksFor(data.zoom.ticks, from, span, axis.clientWidth)));
    });
  }
  const announce = data.zoom?.seconds ? linkZoom(view, follow, data.zoom.seconds) : () => {};
  function zoom(middle, width) {
    if (!data.zoom) return;
    const wide = Math.min(Math.max(width, NARROWEST), 1);
    follow(clamp(middle - wide / 2, 1 - wide), wide);
    announce(from, span);
  }
  if (out) out.onclick = () => zoom(0.5, 1);

  // A click or Enter `pins` the tooltip and opens the nearest waterfall. A tap only offers it.
  function show(panel, stop, pointer, pins) {
    hide();
    const slack = stop.left < stop.right ? -1 : WIDTH / 200; // an alert is a moment, and so is a point
    const periods = data.periods.filter(([start, end]) => (start === end
      ? WIDTH * stop.left - Math.max(slack, 0) <= start && start <= WIDTH * stop.right + slack
      : start < WIDTH * stop.right && WIDTH * stop.left < end));
    const own = view.describe?.(stop) ?? (stop.lines.length ? stop.lines : [stop.absent]); // see `explore.js`
    const lines = [...own, ...new Set(periods.map((each) => each[2]))];
    tip.replaceChildren(element("b", {}, stop.heading), element("span", {}, lines.join("\n")));

    const [left, right] = [stop.left, stop.right].map((share) => clamp(visibleAt(share), 1));
    cursor.className = stop.y === null ? "cursor" : "cursor level";
    cursor.style = `left:${100 * left}%;width:${100 * (right - left)}%;--y:${100 * stop.y}%`;
    panel.append(cursor);
    plot.append(tip);
    const box = panel.getBoundingClientRect();
    const x = pointer?.clientX ?? box.left + (box.width * (left + right)) / 2;
    const y = pointer?.clientY ?? box.bottom - box.height * (stop.y ?? 0.5);
    const offers = offersAt(stop, pointer ? (box.bottom - y) / box.height : 1, view);
    function close() {
      hide();
      panel.focus({ preventScroll: true });
    }
    function open(offer) {
      sheet?.remove();
      sheet = openSheet(view, offers, offer, y, close);
    }
    isPinned = Boolean(pins && offers.length);
    tip.className = isPinned ? "pinned" : "";
    tip.onkeydown = ({ key }) => { if (key === "Escape") close(); };
    if (isPinned) tip.append(offerList(offers, isInPage(view) && open));
    else if (offers.length) tip.append(element("small", {}, "click or press Enter for its trace"));
    placeBeside(tip, x, y, plot);
    if (isPinned && isInPage(view) && pointer?.pointerType !== "touch") open(offers[0]);
  }

  all(plot, ".panel").forEach((panel, number) => {
    let tracks, row = 0, column = 0, pressedAt, hover;
    const allTracks = () => (tracks ??= data.tracks[number].map((track) => stopsOf(track, data.lists)));
    const isVisible = (stop) => visibleAt(stop.right) >= -1e-6 && visibleAt(stop.left) <= 1 + 1e-6;
    const current = () => allTracks()[row]?.[column];

    // Selects the visible stop with the least distance, and returns it.
    function select(distance) {
      let least = Infinity;
      allTracks().forEach((stops, inRow) => stops.forEach((stop, inColumn) => {
        const own = isVisible(stop) ? distance(stop, inRow, inColumn) : Infinity;
        if (own < least) [least, row, column] = [own, inRow, inColumn];
      }));
      return least < Infinity ? current() : undefined;
    }
    const beside = (stop, share) => Math.max(stop.left - share, share - stop.right, 0);

    function point(event, pins) {
      const box = panel.getBoundingClientRect(), share = from + span * shareAt(event, panel);
      // In rows, the row counts before the place in it. A dot wins over lines only if it is near.
      const weight = panel.closest(".named") ? 1000 : 1;
      const stop = select((each) => Math.hypot(
        (beside(each, share) * box.width) / span,
        each.y === null ? GAP : weight * (box.bottom - each.y * box.height - event.clientY)));
      if (stop) show(panel, stop, event, pins);
    }

    panel.onpointerdown = (event) => {
      if (event.button) return;
      panel.setPointerCapture(event.pointerId);
      pressedAt = shareAt(event);
    };
    panel.onpointermove = (event) => {
      const at = shareAt(event), width = Math.abs(at - pressedAt);
      hover = event;
      if (data.zoom && panel.hasPointerCapture(event.pointerId) && width * panel.clientWidth > DRAG) {
        hide();
        brush.style = `left:${100 * Math.min(pressedAt, at)}%;width:${100 * width}%`;
        panel.append(brush);
      } else if (!isPinned && event.pointerType !== "touch") point(event);
    };
    panel.onpointerup = (event) => {
      if (!panel.hasPointerCapture(event.pointerId)) return;
      const at = shareAt(event);
      if (brush.isConnected) zoom(from + (span * (pressedAt + at)) / 2, span * Math.abs(at - pressedAt));
      else point(event, true);
    };
    panel.onlostpointercapture = () => brush.remove();
    panel.onpointerleave = (event) => {
      hover = undefined;
      if (!isPinned && event.pointerType !== "touch") hide();
    };
    panel.onblur = () => { if (!isPinned && cursor.parentNode === panel && !panel.matches(":hover")) hide(); };

    panel.onkeydown = (event) => {
      const { key } = event, middle = current() ? (current().left + current().right) / 2 : from + span / 2;
      const steps = { ArrowLeft: -1, ArrowRight: 1, Home: -WIDTH, End: WIDTH }[key];
      const rows = { ArrowUp: -1, ArrowDown: 1 }[key];
      if (event.ctrlKey || event.metaKey || event.altKey) return;
      if (key === "Escape") return hide();
      if (key === "Tab" && !event.shiftKey && isPinned && cursor.parentNode === panel) {
        event.preventDefault();
        return (sheet?.isConnected ? sheet : tip).querySelector("button").focus();
      }
      if (!steps && !rows && !ZOOMS[key] && key !== "Enter") return;
      event.preventDefault();
      if (ZOOMS[key]) zoom(middle, span * ZOOMS[key]);
      const moves = cursor.parentNode === panel || Math.abs(steps) > 1; // the first key shows where it is
      const toRow = row + (moves && rows ? rows : 0), toColumn = column + (moves && steps ? steps : 0);
      const wrongWay = (inRow) => (moves && rows && (inRow - row) * rows <= 0 ? WIDTH : 0);
      const stop = select((each, inRow, inColumn) => WIDTH * (Math.abs(inRow - toRow) + wrongWay(inRow))
        + (rows ? beside(each, middle) : Math.abs(inColumn - toColumn) / 2));
      if (!stop) return;
      show(panel, stop);
      if (stop.y !== null) cursor.scrollIntoView({ block: "nearest" }); // a panel of rows can be long
      show(panel, stop, undefined, key === "Enter");
    };

    // A panel under the pointer zooms without the focus, unless the reader is typing elsewhere.
    document.addEventListener("keydown", (event) => {
      const [target] = event.composedPath(), factor = ZOOMS[event.key];
      const isTyping = target.isContentEditable || target.matches?.("input, textarea, select");
      if (!factor || !hover || isTyping || event.defaultPrevented) return;
      if (event.ctrlKey || event.metaKey || event.altKey) return;
      const at = shareAt(hover, panel), width = Math.max(span * factor, NARROWEST);
      zoom(from + span * at + width * (0.5 - at), width); // the time under the pointer stays there
      point(hover);
    });
  });

  document.addEventListener("pointerdown", (event) => {
    if (!event.composedPath().some((each) => each === tip || each === sheet)) hide();
  });
}

forViews((view, data) => data.tracks, chart);
