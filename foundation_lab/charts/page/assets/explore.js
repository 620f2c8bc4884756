// The counterpart of `Waterfalls.html`, with rows that fold.
function waterfall([calls, step, labels, note], { kinds, durations }) {
  const unpacked = (letters) => [...letters].reduce((sum, each) => 26 * sum + parseInt(each, 36) - 10, 0);
  const rows = calls.split(" ").map((call) => {
    const [depth, kind, duration, isMain, ...places] = call.match(/[a-z]*[A-Z]/g).map(unpacked);
    const [name, colour, outcome] = kinds[kind], bars = element("div");
    for (let n = 0; n < places.length; n += 2) {
      bars.append(element(n ? "b" : "i", { style: `left:${places[n] / 10}%;width:${places[n + 1] / 10}%` }));
    }
    const className = outcome ? "call failed" : "call", style = `--depth:${depth};--colour:${colour}`;
    const result = element("span", {}, durations[duration], outcome && `, ${outcome}`);
    const row = element("div", { className, style, hidden: !isMain }, element("span", {}, name), bars, result);
    return Object.assign(row, { depth, within: [] });
  });
  const callers = [];
  for (const row of rows) {
    callers.length = row.depth;
    for (const caller of callers) caller.within.push(row);
    callers.push(row);
  }
  const own = (row) => row.within.filter((each) => each.depth === row.depth + 1);
  const isOpen = (row) => own(row).every((each) => !each.hidden);
  const foldable = rows.filter((row) => row.within.length), others = element("button", { className: "others" });
  function setHidden(some, hidden) {
    for (const row of some) row.hidden = hidden;
    for (const row of foldable) row.firstChild.ariaExpanded = isOpen(row);
    const count = rows.filter((row) => row.hidden).length;
    others.hidden = !count;
    others.textContent = `and ${count.toLocaleString("en")} other call${count > 1 ? "s" : ""}`;
  }
  for (const row of foldable) {
    const onclick = () => (isOpen(row) ? setHidden(row.within, true) : setHidden(own(row), false));
    row.firstChild.replaceWith(element("button", { onclick }, row.firstChild.textContent));
  }
  others.onclick = () => setHidden(rows, false);
  setHidden([]);
  const ticks = labels.map((text, n) => element("span", { style: `left:${(n * step).toFixed(1)}%` }, text));
  const axis = element("div", { className: "axis" }, ...ticks), end = note ? [element("small", {}, note)] : [];
  return element("div", { className: "fall", style: `--step:${step}%` }, axis, ...rows, others, ...end);
}

function explore(view, data) {
  const count = data.total.length, [from, to, only] = all(view, "select"), { edges } = data;
  const [failedOnly, code] = all(view, "input"), panels = all(view, ".select");
  const brushes = panels.map((panel) => panel.appendChild(element("i"))), requests = all(view, "details");
  for (let n = 0; n < count; n++) {
    from.add(new Option(data.clock[n], n));
    to.add(new Option(data.clock[n + 1], n));
  }
  requests.forEach((request, n) => {
    function draw() {
      request.querySelector(".fall")?.remove();
      request.firstChild.after(waterfall(data.falls[n], data));
      request.ontoggle = null;
    }
    if (request.open) draw();
    else request.ontoggle = draw;
  });

  const [heatPanel, failurePanel] = panels; // a report has only the list
  const heat = heatPanel ? all(heatPanel, "path") : [], failures = failurePanel?.querySelector("svg") ?? {};
  const top = failurePanel?.previousSibling.lastChild ?? {};
  const everything = { ...data, top: top.textContent, failures: failures.innerHTML };
  const allCells = heat.map((path) => path.getAttribute("d"));
  const cells = (rows, shade) => rows.flatMap((row, y) => [...row.matchAll(`${shade}+`)].map(
    (run) => `M${run.index} ${y}H${run.index + run[0].length}v1H${run.index}z`)).join("");
  let filter = everything;
  function chooseFilter() {
    filter = data.filters[only.selectedIndex - 1] ?? everything;
    heat.forEach((path, n) => path.setAttribute("d", filter.shades ? cells(filter.shades, n + 1) : allCells[n]));
    failures.innerHTML = filter.failures; // a path that Python drew; it has no text
    top.textContent = filter.top;
    select(+from.value, +to.value);
  }

  function select(one, other) {
    const first = (from.value = Math.min(one, other)), end = (to.value = Math.max(one, other)) + 1;
    for (const brush of brushes) {
      brush.className = end - first < count ? "brush" : "";
      brush.style = `left:${(100 * first) / count}%;width:${(100 * (end - first)) / count}%`;
    }
    let shown = 0;
    requests.forEach((request, n) => {
      const at = +request.dataset.window, isChosen = filter === everything || filter.examples[n] === "1";
      const wanted = isChosen && (!failedOnly.checked || request.querySelector("summary .failed"));
      request.hidden = !(first <= at && at < end && wanted && shown++ < data.shown);
    });
    const sum = (values) => values.slice(first, end).reduce((a, b) => a + b).toLocaleString("en");
    const amount = (failedOnly.checked ? filter.failed : filter.total).slice(first, end).reduce((a, b) => a + b);
    const remark = !shown ? "; no example here" : shown < amount ? `; this view holds a sample of ${shown}` : "";
    view.querySelector(".count").textContent = `of ${sum(filter.total)}, of which ${sum(filter.failed)} ${data.failures ?? "failed"}${remark}`;
    const period = `${data.starts}.is_between(${edges[first]}, ${edges[end]}${end < count ? ", 'left'" : ""})`;
    const conditions = [filter.condition, end - first < count && period, failedOnly.checked && "rows['outcome'] != 'ok'"];
    const used = conditions.filter(Boolean).join(", ");
    code.value = data.imports + (used ? `(rows := ${data.source}).filter(${used})` : data.source);
  }

  const shares = edges.map((edge) => (edge - edges[0]) / (edges[count] - edges[0] || 1)), ROUNDING = 1e-9;
  const announce = linkZoom(view, (left, span, [start, end] = [left, left + span]) => select( // the windows that it touches
    clamp(shares.findLastIndex((share) => share <= start + ROUNDING), count - 1),
    clamp(shares.findLastIndex((share) => share < end - ROUNDING), count - 1)));
  function selectAndZoom(one, other) {
    select(one, other);
    announce(shares[from.value], shares[+to.value + 1] - shares[from.value] || 1);
  }
  let anchor;
  for (const panel of panels) {
    panel.onpointerdown = (event) => {
      panel.setPointerCapture(event.pointerId);
      select((anchor = windowAt(event, count)), anchor);
    };
    panel.onpointermove = (event) => {
      if (panel.hasPointerCapture(event.pointerId)) select(anchor, windowAt(event, count));
    };
    // Only at the end of a drag, since views above this one may change their height.
    panel.onlostpointercapture = () => selectAndZoom(+from.value, +to.value);
  }
  from.onchange = to.onchange = () => selectAndZoom(+from.value, +to.value);
  failedOnly.onchange = () => select(+from.value, +to.value);
  if (only) only.onchange = chooseFilter;
  code.onfocus = () => code.select();
  view.querySelector(".bar button").onclick = () => selectAndZoom(0, count - 1);
  select(0, count - 1);
}

forViews((view, data) => data.edges, explore);
