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

// Returns a function that draws the requests of a filter, or their failures, in place of the marks.
function redrawer(view, data, shares) {
  const [heat, rates] = all(view, ".mark"), heading = view.querySelector(".above b"), usual = heading.textContent;
  const top = all(view, ".scale")[1].lastChild, remark = heading.nextElementSibling, usualRemark = remark.textContent;
  const area = (paths, height) => `<svg viewBox="0 0 1 ${height}" preserveAspectRatio="none">${paths}</svg>`;
  const box = (first, end, y, height) => `M${shares[first]} ${y}H${shares[end]}v${height}H${shares[first]}z`;
  return (filter, failedOnly) => {
    const rows = filter.shades[+failedOnly], colour = failedOnly ? "bad" : "blue";
    const cells = (shade) => rows.flatMap((row, y) => [...row.matchAll(`${shade}+`)].map(
      (run) => box(run.index, run.index + run[0].length, y, 1))).join("");
    const shaded = (opacity, n) => `<path d="${cells(n + 1)}" opacity="${opacity}" fill="var(--${colour})"/>`;
    heat.innerHTML = area(data.opacities.map(shaded).join(""), rows.length); // these are only numbers
    rates.innerHTML = area(`<path d="${filter.rates.map((rate, n) => box(n, n + 1, 100, -rate)).join("")}" fill="var(--bad)"/>`, 100);
    heading.textContent = failedOnly ? "Duration of failures" : usual;
    remark.textContent = failedOnly ? "" : usualRemark;
    top.textContent = filter.top;
  };
}

function explore(view, data) {
  const count = data.total.length, [from, to, only] = all(view, "select"), { edges } = data;
  const failedOnly = view.querySelector("input"), ROUNDING = 1e-9;
  const shares = edges.map((edge) => (edge - edges[0]) / (edges[count] - edges[0] || 1));
  const windowAt = (share) => clamp(shares.findLastIndex((each) => each <= share), count - 1);
  const list = view.querySelector(".requests"), heading = list.firstChild;
  const requests = data.requests.map((each, place) => listedRequest(each, place, data));
  for (let n = 0; n < count; n++) {
    from.add(new Option(data.clock[n], n));
    to.add(new Option(data.clock[n + 1], n));
  }

  const redraw = data.shades && redrawer(view, data, shares); // a report has only the list
  let filter = data;
  function chooseFilter() {
    filter = data.filters[only?.selectedIndex - 1] ?? data;
    redraw?.(filter, failedOnly.checked);
    select(+from.value, +to.value);
  }
  view.describe = ({ left, right }) => {
    const [total, failed] = [filter.total, filter.failed].map((each) => each[windowAt((left + right) / 2)].toLocaleString("en"));
    return [`${total} started, of which ${failed} ${data.failures}`];
  };

  function select(one, other) {
    const first = (from.value = Math.min(one, other)), end = (to.value = Math.max(one, other)) + 1;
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

  const announce = linkZoom(view, (left, span, [start, end] = [left, left + span]) => select( // the windows that it touches
    windowAt(start + ROUNDING), windowAt(end - ROUNDING)), [edges[0], edges[count]]);
  function selectAndZoom(one, other) {
    select(one, other);
    announce(shares[from.value], shares[+to.value + 1] - shares[from.value] || 1);
  }
  from.onchange = to.onchange = () => selectAndZoom(+from.value, +to.value);
  failedOnly.onchange = chooseFilter;
  if (only) only.onchange = chooseFilter;
  view.querySelector(".bar button").onclick = () => selectAndZoom(0, count - 1);
  to.value = count - 1;
  chooseFilter();
}

forViews((view, data) => data.edges, explore);
