// The explorer's list and filters. `reporting/views/listing.py` describes its data.
const WHOLE = 1000; // positions are thousandths of a request
const numbersIn = (letters) => (letters.match(/[a-z]*[A-Z]/g) ?? []).map(
  (number) => [...number].reduce((sum, digit) => 26 * sum + parseInt(digit, 36) - 10, 0));

// Each service has its own colour in all requests of a view. Hues avoid the red of failures, and
// advance by the golden section of their range, so any number of services is spread evenly.
function serviceColours() {
  const services = new Map();
  return (service) => {
    if (!services.has(service)) services.set(service, services.size);
    const n = services.get(service);
    return `oklch(${[0.56, 0.74, 0.65][n % 3]} 0.14 ${65 + ((185 + 173 * n) % 280)})`;
  };
}

// Returns calls as rows that fold. The axis ends at the position `last`, and cuts off what is later.
function waterfall(calls, [last, step, ...labels], texts, colourOf) {
  const percent = (place) => (100 * Math.min(place, last)) / last;
  const rows = calls.split(" ").map((call) => {
    const [depth, name, service, result, hasFailed, isMain, ...places] = numbersIn(call);
    const bars = element("div");
    for (let n = 0; n < places.length; n += 2) {
      const left = percent(places[n]), width = percent(Math.min(places[n + 1], Math.max(last - places[n], 0)));
      bars.append(element(n ? "b" : "i", { style: `left:${left}%;width:${width}%` }));
    }
    const className = hasFailed ? "call failed" : "call", style = `--depth:${depth};--colour:${colourOf(service)}`;
    const cells = [element("span", {}, texts[name]), bars, element("span", {}, texts[result])];
    return Object.assign(element("div", { className, style, hidden: !isMain }, ...cells), { depth, within: [] });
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
  const ticks = labels.map((text, n) => element("span", { style: `left:${(n * step) / 100}%` }, texts[text]));
  const ruler = element("div", { className: "axis" }, ...ticks);
  return element("div", { className: "fall", style: `--step:${step / 100}%` }, ruler, ...rows, others);
}

function causeList(causes, texts) {
  const numbers = numbersIn(causes), items = [];
  for (let n = 0; n < numbers.length; n += 2) {
    const name = texts[numbers[n + 1]], tag = / fault\.\w+$/.test(name) ? "b" : "span";
    items.push(element("li", {}, `${texts[numbers[n]]}: `, element(tag, {}, name)));
  }
  if (!items.length) return [];
  const which = / request\.started$/.test(texts[numbers[1]]) ? "Events" : "The last events";
  return [element("small", {}, `${which} that led to its end`), element("ol", {}, ...items)];
}

// Returns the line of Python that draws a request. A string of JSON is also one of Python.
const codeFor = (data, id, isJourney) => `${data.run}.plot(request=${JSON.stringify(id)}${isJourney ? ", journey=True" : ""})`;

function codeLine(value) {
  const onfocus = (event) => event.target.select();
  return element("input", { className: "code control", readOnly: true, ariaLabel: "its trace in Python", value, onfocus });
}

// Returns a request with a function that makes its element, which is drawn when it is first opened.
function listedRequest([id, window, filters, started, took, failure, spent], trace, data, colourOf) {
  function content(isJourney) { // a journey also has the work that outlasted the request
    const [calls, causes, axis, lacking, longerAxis] = trace ?? [];
    const chosenAxis = () => (isJourney && longerAxis ? numbersIn(longerAxis) : [WHOLE, ...numbersIn(axis)]);
    const parts = trace ? [waterfall(calls, chosenAxis(), data.texts, colourOf)] : [];
    if (!trace) parts.push(element("p", { className: "soft" }, "Its calls are not in this page."));
    if (lacking) parts.push(element("p", { className: "soft" }, `Shorter calls not shown: ${lacking.toLocaleString("en")}.`));
    if (trace) parts.push(...causeList(causes, data.texts));
    if (id !== null) parts.push(element("small", {}, `correlation_id: ${id}`), codeLine(codeFor(data, id, longerAxis)));
    return parts;
  }
  let details;
  function row(isOpen, isJourney) {
    if (!details) {
      const outcome = element("span", { className: failure && "failed" }, failure || data.success);
      const cells = [element("span", {}, started), element("b", {}, took), outcome, element("span", {}, spent)];
      details = element("details", {}, element("summary", {}, ...cells));
      details.ontoggle = () => details.children.length > 1 || details.append(...content());
    }
    if (isOpen) Object.assign(details, { open: true }).replaceChildren(details.firstChild, ...content(isJourney));
    return details;
  }
  const isIn = (filter) => Math.floor(filters / 2 ** filter) % 2 === 1; // `>>` has only 32 bits
  return { id, window, failure, isIn, row };
}

function explore(view, data) {
  const count = data.total.length, [from, to, only] = all(view, "select"), { edges } = data;
  const [failedOnly, code] = all(view, "input"), panels = all(view, ".select");
  const brushes = panels.map((panel) => panel.appendChild(element("i")));
  const list = view.querySelector(".requests"), heading = list.firstChild, colourOf = serviceColours();
  const requests = data.requests.map((each, n) => listedRequest(each, data.waterfalls[n], data, colourOf));
  requests[0].row(true);
  for (let n = 0; n < count; n++) {
    from.add(new Option(data.clock[n], n));
    to.add(new Option(data.clock[n + 1], n));
  }

  const [heatPanel, failurePanel] = panels; // a report has only the list
  const heat = heatPanel ? all(heatPanel, "path") : [], failures = failurePanel?.querySelector("svg") ?? {};
  const top = failurePanel?.previousSibling.lastChild ?? {};
  const everything = { ...data, top: top.textContent, area: failures.innerHTML };
  const allCells = heat.map((path) => path.getAttribute("d"));
  const cells = (rows, shade) => rows.flatMap((row, y) => [...row.matchAll(`${shade}+`)].map(
    (run) => `M${run.index} ${y}H${run.index + run[0].length}v1H${run.index}z`)).join("");
  let filter = everything;
  function chooseFilter() {
    filter = data.filters[only.selectedIndex - 1] ?? everything;
    heat.forEach((path, n) => path.setAttribute("d", filter.shades ? cells(filter.shades, n + 1) : allCells[n]));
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
      && (filter === everything || request.isIn(only.selectedIndex - 1)) && (!failedOnly.checked || request.failure);
    const rows = requests.filter(isSelected).slice(0, data.shown).map((request) => request.row()), shown = rows.length;
    list.replaceChildren(heading, ...rows);
    const sum = (values) => values.slice(first, end).reduce((a, b) => a + b).toLocaleString("en");
    const amount = (failedOnly.checked ? filter.failed : filter.total).slice(first, end).reduce((a, b) => a + b);
    const remark = shown < amount ? `; ${shown ? `a sample of ${shown} is listed` : "this page holds none of them"}` : "";
    view.querySelector(".count").textContent = `of ${sum(filter.total)}, of which ${sum(filter.failed)} ${data.failures}${remark}`;
    if (!code) return; // a report has no figure to select from
    const period = `${data.starts}.is_between(${edges[first]}, ${edges[end]}${end < count ? ", 'left'" : ""})`;
    const conditions = [filter.condition, end - first < count && period, failedOnly.checked && "rows['outcome'] != 'ok'"];
    const used = conditions.filter(Boolean).join(", ");
    code.value = used ? `${data.source}.pipe(lambda rows: rows.filter(${used}))` : data.source;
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
  failedOnly.onchange = () => select(+from.value, +to.value);
  if (only) only.onchange = chooseFilter;
  if (code) code.onfocus = () => code.select();
  view.querySelector(".bar button").onclick = () => selectAndZoom(0, count - 1);
  select(0, count - 1);

  // A click in a chart opens its request at the top of the list, until the selection changes.
  let requested;
  pageOf(view).addEventListener("fl-request", ({ detail: { id, code: line = codeFor(data, id) } }) => {
    select(+from.value, +to.value);
    requested?.classList.remove("requested");
    const absent = () => element("div", {}, element("p", {}, `The request ${id} is not in this page. This line draws it:`), codeLine(line));
    requested = requests.find((request) => request.id === id)?.row(true, line.endsWith("journey=True)")) ?? absent();
    requested.classList.add("requested");
    heading.after(requested);
    for (let fold = list.closest("details"); fold; fold = fold.parentElement.closest("details")) fold.open = true;
    requested.querySelector("summary, input").focus({ preventScroll: true });
    requested.scrollIntoView({ block: requested.offsetHeight < innerHeight ? "center" : "start" });
  });
}

forViews((view, data) => data.edges, explore);
