// The explorer's list and filters. `reporting/views/listing.py` describes its data.
function causeList(causes, texts) {
  const numbers = numbersIn(causes), items = [];
  for (let n = 0; n < numbers.length; n += 2) {
    const name = texts[numbers[n + 1]], tag = / fault\.\w+$/.test(name) ? "b" : "span";
    items.push(element("li", {}, `${texts[numbers[n]]}: `, element(tag, {}, name)));
  }
  if (!items.length) return [];
  const which = / request\.started$/.test(texts[numbers[1]]) ? "Events" : "The last events";
  const summary = element("summary", {}, `${which} that led to its end`);
  return [element("details", { className: "causes" }, summary, element("ol", {}, ...items))];
}

function codeOf(entry, data) {
  const [id, around] = data.entries[entry] ?? [];
  return data.lists[around]?.join(id);
}

// Returns a request with a function that makes its element. It unfolds to its waterfall, which is
// drawn only then, and outside a report to its code. With neither, it does not unfold.
function listedRequest([entry, window, filters, started, took, failure, spent], place, data) {
  const [packed, causes] = data.waterfalls[entry] ?? [], code = data.source && codeOf(entry, data);
  let made;
  function make() {
    const outcome = element("span", { className: failure && "failed" }, failure || data.success);
    const cells = [element("span", {}, started), element("b", {}, took), outcome, element("span", {}, spent)];
    if (!packed && !code) return element("div", { className: "line" }, ...cells);
    const details = element("details", { open: !place }, element("summary", { className: "line" }, ...cells));
    details.ontoggle = () => {
      if (details.children.length > 1) return;
      if (packed) details.append(waterfall(packed, data), ...causeList(causes, data.texts));
      if (code) details.append(codeLine(code));
    };
    if (!place) details.ontoggle();
    return details;
  }
  const isIn = (filter) => Math.floor(filters / 2 ** filter) % 2 === 1; // `>>` has only 32 bits
  return { place, window, failure, isIn, row: () => (made ??= make()) };
}

function explore(view, data) {
  const count = data.total.length, [from, to, only] = all(view, "select"), { edges } = data;
  const failedOnly = view.querySelector("input"), panels = all(view, ".select");
  const brushes = panels.map((panel) => panel.appendChild(element("i")));
  const list = view.querySelector(".requests"), heading = list.firstChild;
  const requests = data.requests.map((each, place) => listedRequest(each, place, data));
  data.waterfalls.forEach((each, entry) => each && waterfalls.set(codeOf(entry, data), () => waterfall(each[0], data)));
  for (let n = 0; n < count; n++) {
    from.add(new Option(data.clock[n], n));
    to.add(new Option(data.clock[n + 1], n));
  }

  const [heatPanel, failurePanel] = panels; // a report has only the list
  const heat = heatPanel ? all(heatPanel, "path") : [], failures = failurePanel?.querySelector("svg") ?? {};
  const top = failurePanel?.previousSibling.lastChild ?? {};
  const cells = (rows, shade) => rows.flatMap((row, y) => [...row.matchAll(`${shade}+`)].map(
    (run) => `M${run.index} ${y}H${run.index + run[0].length}v1H${run.index}z`)).join("");
  let filter = data;
  function chooseFilter() {
    filter = data.filters[only?.selectedIndex - 1] ?? data;
    heat.forEach((path, n) => {
      path.setAttribute("d", cells(filter.shades[+failedOnly.checked], n + 1));
      path.setAttribute("class", failedOnly.checked ? "bad" : "busy");
    });
    view.classList.toggle("failed-only", failedOnly.checked);
    failures.innerHTML = filter.area; // a path that Python drew; it has no text
    top.textContent = filter.top;
    select(+from.value, +to.value);
  }

  function select(one, other) {
    const first = (from.value = Math.min(one, other)), end = (to.value = Math.max(one, other)) + 1;
    for (const brush of brushes) {
      brush.className = end - first < count ? "brush" : "";
      brush.style = `left:${(100 * first) / count}%;width:${(100 * (end - first)) / count}%`;
    }
    const isSelected = (request) => first <= request.window && request.window < end
      && (filter === data || request.isIn(only.selectedIndex - 1)) && (!failedOnly.checked || request.failure);
    const listed = requests.filter(isSelected).slice(0, data.shown);
    list.replaceChildren(heading, ...listed.map((request) => request.row()));
    const sum = (values) => values.slice(first, end).reduce((a, b) => a + b);
    const [total, failed] = [filter.total, filter.failed].map((values) => sum(values).toLocaleString("en"));
    const complete = Math.min(...filter.complete[+failedOnly.checked].slice(first, end));
    const slowest = listed.filter(({ place }) => place < complete).length;
    let remark = "";
    if (slowest < listed.length) remark = slowest ? `; after the ${slowest} slowest, the list is a sample` : "; the list is a sample";
    else if (slowest < Math.min(sum(failedOnly.checked ? filter.failed : filter.total), data.shown)) {
      remark = `; this page holds ${slowest ? `only the ${slowest} slowest` : "none of them"}`;
    }
    view.querySelector(".count").textContent = `of ${total}, of which ${failed} ${data.failures}${remark}`;
    if (!data.source) return; // a report offers no code
    const period = `${data.starts}.is_between(${edges[first]}, ${edges[end]}${end < count ? ", 'left'" : ""})`;
    const conditions = [filter.condition, end - first < count && period, failedOnly.checked && "rows['outcome'] != 'ok'"];
    const used = conditions.filter(Boolean).join(", ");
    const code = used ? `${data.source}.pipe(lambda rows: rows.filter(${used}))` : data.source;
    view.querySelector(".filter").replaceChildren(codeLine(code));
  }

  const shares = edges.map((edge) => (edge - edges[0]) / (edges[count] - edges[0] || 1)), ROUNDING = 1e-9;
  const announce = linkZoom(view, (left, span, [start, end] = [left, left + span]) => select( // the windows that it touches
    clamp(shares.findLastIndex((share) => share <= start + ROUNDING), count - 1),
    clamp(shares.findLastIndex((share) => share < end - ROUNDING), count - 1)), [edges[0], edges[count]]);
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
  failedOnly.onchange = chooseFilter;
  if (only) only.onchange = chooseFilter;
  view.querySelector(".bar button").onclick = () => selectAndZoom(0, count - 1);
  select(0, count - 1);
}

forViews((view, data) => data.edges, explore);
