// The content and the place of a chart's tooltip. `tooltips.py` explains tracks and stops.
const WIDTH = 10000; // the positions in the data are shares of a panel, times this
const GAP = 12; // the pixels between a point and its tooltip

function stopsOf(track, lists) {
  const ys = lists[track.y];
  return lists[track.left].map((left, n) => {
    const y = ys[n % ys.length];
    const lines = track.lines.map(([name, texts]) => [name, lists[texts][n]]).filter(([, text]) => text);
    return {
      left: left / WIDTH,
      right: lists[track.right][n] / WIDTH,
      y: y === null ? null : y / WIDTH,
      heading: lists[track.headings][n],
      lines: lines.map(([name, text]) => (name ? `${name}: ${text}` : text)),
      absent: `${track.lines.length === 1 && track.lines[0][0] ? `${track.lines[0][0]}: ` : ""}no value`,
      offers: (track.requests[n] ?? []).map(([line, height, id, code]) => (
        { name: track.lines[line][0], y: height / WIDTH, code: lists[code].join(id) })),
    };
  });
}

// Returns the requests of a stop that lead somewhere, the one nearest to a height first. The reader
// of a page has no Python, so only its waterfalls count there.
function offersAt(stop, y, view) {
  const offers = stop.offers.filter(({ code }) => !isInPage(view) || waterfalls.has(code));
  return offers.sort((one, other) => Math.abs(one.y - y) - Math.abs(other.y - y));
}

// Returns the controls of a pinned tooltip: buttons that `open` an offer, or else its code.
function offerList(offers, open) {
  const controls = offers.flatMap((offer) => {
    if (open) return element("button", { onclick: () => open(offer) }, `Open trace${offer.name && `: ${offer.name}`}`);
    return [...(offer.name ? [element("b", {}, offer.name)] : []), codeLine(offer.code)];
  });
  return element("div", { className: "offers" }, ...controls);
}

// Puts a tooltip beside a point of the screen: to its right or left, or else below or above it.
function placeBeside(tip, x, y, plot) {
  tip.style = "left:0;top:0";
  const { width, height } = tip.getBoundingClientRect(), room = plot.getBoundingClientRect();
  const first = Math.max(room.left, 0), last = Math.min(room.right, document.documentElement.clientWidth);
  const bottom = Math.min(innerHeight, Math.max(room.bottom, room.top + height));
  let left = x + GAP + width <= last ? x + GAP : x - GAP - width, top = y - height / 2;
  if (left < first) {
    left = first + clamp(x - width / 2 - first, last - first - width);
    top = y - 2 * GAP - height >= Math.max(room.top, 0) ? y - 2 * GAP - height : y + 2 * GAP;
    top = Math.min(top, innerHeight - height);
  } else top = Math.max(Math.min(top, bottom - height), room.top);
  tip.style = `left:${left - room.left}px;top:${Math.max(top, 0) - room.top}px`;
}
