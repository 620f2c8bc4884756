// Draws waterfalls, from the data that `charts/page/waterfalls.py` describes.
const MAIN_ROWS = 40; // shown at first; about one screen
const PHASES = ["wait", "work", "either", "below"]; // the classes of `data.phases`
const numbersIn = (letters) => (letters.match(/[a-z]*[A-Z]/g) ?? []).map(
  (number) => [...number].reduce((sum, digit) => 26 * sum + parseInt(digit, 36) - 10, 0));

// Returns a sentence whose names are bold, and whose numbers keep their units.
function sentence(className, text) {
  const alternate = (parts, tag, plain) => parts.flatMap((part, n) => (n % 2 ? element(tag, {}, part) : plain(part)));
  const words = (part) => alternate(part.split(/([\d.,]+ (?:[mµ]?s|min|h)\b)/), "data", String);
  return element("p", { className }, ...alternate(text.split("`"), "b", words));
}

function spanRow(numbers, columns, { texts, phases }) {
  const [depth, rank, isAside, outlasts, end, ...rest] = numbers;
  const [name, detail, failure, colour, ...figures] = rest.splice(0, 4 + columns).map((n) => texts[n]);
  const marks = [], mark = (className, meaning, style, sign = "") => marks.push(element("i", { className, title: meaning, style }, sign));
  for (let n = 0; n < rest.length; n += 3) {
    mark(PHASES[rest[n]], phases[rest[n]], `left:${rest[n + 1] / 10}%;width:${rest[n + 2] / 10}%`);
  }
  if (outlasts) mark("later", "went on", "left:100%");
  else if (failure) mark("cross", "failed", `left:${end / 10}%`, "×");
  else if (!marks.length) mark("instant", "took no time", `left:${end / 10}%`);
  const label = element("p", {}, element("i", { className: "key" }), element("b", {}, name));
  if (detail) label.append(" ", element("small", {}, detail));
  if (failure) label.append(" ", element("small", { className: "failed" }, failure));
  const cells = [label, element("div", { className: "track" }, ...marks), ...figures.map((text) => element("span", {}, text))];
  const style = `--depth:${depth};--colour:${colour}`, className = isAside ? "call aside" : "call";
  return Object.assign(element("div", { className, style, hidden: rank >= MAIN_ROWS }, ...cells), { depth, marks, within: [] });
}

// Lets the name of each row fold the rows within it, and returns a button that shows all.
function makeFoldable(rows) {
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
    for (const row of foldable) row.querySelector("button").ariaExpanded = isOpen(row);
    const count = rows.filter((row) => row.hidden).length;
    others.hidden = !count;
    others.textContent = `and ${count.toLocaleString("en")} more row${count > 1 ? "s" : ""}`;
  }
  for (const row of foldable) {
    const name = row.querySelector("b"), toggle = () => (isOpen(row) ? setHidden(row.within, true) : setHidden(own(row), false));
    name.replaceChildren(element("button", { onclick: toggle }, name.textContent));
  }
  others.onclick = () => setHidden(rows, false);
  setHidden([]);
  return others;
}

function waterfallLegend(rows) {
  const meanings = new Map(rows.flatMap((row) => row.marks).map((mark) => [mark.className, mark.title]));
  if (rows.some((row) => row.matches(".aside"))) meanings.set("work pale", "not on the critical path");
  const keys = [...PHASES, "work pale", "instant", "later", "cross"].filter((className) => meanings.has(className));
  return element("p", { className: "meanings" }, ...keys.map((className) => element(
    "span", {}, element("i", { className }, className === "cross" ? "×" : ""), meanings.get(className))));
}

function waterfall(packed, data) {
  const [context, verdict, notes, columns, [step, ...ticks], ...spans] = packed.split(" ").map(numbersIn);
  const words = (numbers) => numbers.map((n) => data.texts[n]).join(" ");
  const rows = spans.map((numbers) => spanRow(numbers, columns.length, data));
  const labels = ticks.map((n, place) => element("span", { style: `left:${(place * step) / 100}%` }, data.texts[n]));
  const head = element("div", { className: "head" }, element("p"), element("div", { className: "track" }, ...labels),
    ...columns.map((n) => element("span", {}, data.texts[n])));
  const style = `--step:${step / 100}%;--figures:${columns.length}`;
  return element("div", { className: "waterfall" }, sentence("about", words(context)), sentence("outcome", words(verdict)),
    waterfallLegend(rows), element("div", { className: "calls", style }, head, ...rows), makeFoldable(rows), sentence("soft", words(notes)));
}

// Shows the waterfall of one of some offers over the page, away from the height `y` that was
// clicked. The page does not move, and the browser's Back button closes it.
function openSheet(view, offers, chosen, y, close) {
  const body = element("div"), isLow = y > innerHeight / 2;
  const tabs = offers.map((offer) => element("button", { onclick: () => choose(offer) }, offer.name));
  function choose(offer) {
    body.replaceChildren(waterfalls.get(offer.code)());
    tabs.forEach((tab, n) => { tab.ariaPressed = offers[n] === offer; });
  }
  const bar = element("div", { className: "bar" }, ...(tabs.length > 1 ? tabs : []), element("button", { onclick: close }, "Close"));
  const onkeydown = ({ key }) => { if (key === "Escape") close(); };
  const sheet = element("div", { className: "sheet control", role: "dialog", ariaLabel: "Trace", popover: "manual", onkeydown }, bar, body);
  sheet.style = `margin-${isLow ? "top" : "bottom"}:0;--room:${(isLow ? y : innerHeight - y) - 40}px`;
  choose(chosen);
  view.append(sheet);
  sheet.showPopover();
  if (history.state !== "trace") history.pushState("trace", "");
  window.onpopstate = () => { if (sheet.isConnected) close(); };
  return sheet;
}

function codeOf(entry, data) { // `reporting/views/listing.py` describes entries
  const [id, around] = data.entries[entry] ?? [];
  return data.codes[around]?.join(id);
}

forViews((view, data) => data.waterfalls, function offer(view, data) {
  data.waterfalls.forEach((each, entry) => {
    const code = codeOf(entry, data); // the parts of a broken trace share one, and the longest comes first
    if (each && !waterfalls.has(code)) waterfalls.set(code, () => waterfall(each[0], data));
  });
});

forViews((view, data) => data.waterfall, function figure(view, data) {
  const title = data.title ? [element("p", {}, element("b", {}, data.title))] : [];
  view.querySelector(".drawn").replaceWith(...title, waterfall(data.waterfall, data));
});
