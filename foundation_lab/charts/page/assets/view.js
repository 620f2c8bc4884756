// What all views share. The scripts of the views on a page follow it, in the same scope.
const all = (root, selector) => [...root.querySelectorAll(selector)];
const pageOf = (view) => view.closest(".fl-page") ?? view;
const isInPage = (view) => pageOf(view) !== view;
const clamp = (value, last) => Math.min(Math.max(value, 0), last);

// For the line of Python that draws a request, a function that draws it here; see `waterfall.js`.
const waterfalls = new Map();

function shareAt(event, area = event.currentTarget) {
  const { left, width } = area.getBoundingClientRect();
  return clamp((event.clientX - left) / width, 1);
}

// Replaces the picture in a notebook by the HTML within it, out of reach of other styles.
function unpack(host) {
  const source = atob(host.querySelector("img").src.split(",")[1]);
  const text = new TextDecoder().decode(Uint8Array.from(source, (each) => each.charCodeAt(0)));
  const view = new DOMParser().parseFromString(text, "text/html").querySelector(".fl");
  host.attachShadow({ mode: "open" }).append(view);
  followTheme(host);
  // No event reports every change of a theme: cells out of sight get none.
  window.flThemes ??= setInterval(() => all(document, ".fl-view").forEach(followTheme), 300);
  return view;
}

function followTheme(host) { // a notebook can be dark while the system is light
  const green = getComputedStyle(host).color.match(/[\d.]+/g)?.[1];
  if (host.shadowRoot) host.style.colorScheme = green > 140 ? "dark" : "light";
}

function element(tag, properties, ...children) { // children that are strings stay text
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

// Returns a line of Python with a button that copies it. Where a page may not use the clipboard,
// as on a server without TLS, the older command copies the selection.
function codeLine(text) {
  const code = element("code", {}, text), button = element("button", { ariaLive: "polite" }, "Copy");
  button.onclick = async () => {
    getSelection().selectAllChildren(code);
    const isCopied = await navigator.clipboard?.writeText(code.textContent).then(() => true, () => false);
    button.textContent = isCopied || document.execCommand("copy") ? "Copied" : "Selected";
  };
  button.onblur = () => { button.textContent = "Copy"; };
  return element("div", { className: "code control" }, code, button);
}

// The time axes of a page share one zoom, and each output of a notebook has its own.
// `from` and `span` are the visible part of an axis, as shares of it. Axes that state their
// `seconds`, a first and a last one, show the same times even if they span different periods.
// `follow` receives the zoom of the others, and the `period` of an incident that it shows.
// The result sends a view's own.
function linkZoom(view, follow, seconds) {
  const page = pageOf(view), [first, last] = seconds ?? [];
  page.addEventListener("fl-zoom", ({ detail }) => {
    if (detail.follow === follow) return;
    if (!seconds || !detail.times || detail.span === 1) return follow(detail.from, detail.span, detail.period);
    const [from, to] = detail.times.map((time) => clamp((time - first) / (last - first), 1));
    return from < to ? follow(from, to - from) : follow(0, 1);
  });
  return (from, span) => {
    const times = seconds && [from, from + span].map((share) => first + share * (last - first));
    page.dispatchEvent(new CustomEvent("fl-zoom", { detail: { follow, from, span, times } }));
  };
}

if (document.querySelector(".fl-page .appendix")) { // not every browser unfolds a link's target
  window.onhashchange = () => {
    const target = document.getElementById(location.hash.slice(1));
    target?.closest(".appendix")?.setAttribute("open", "");
    target?.scrollIntoView();
  };
  window.onhashchange();
}

// Pages, JupyterLab and VS Code run scripts at different places, so views are found by class.
for (const host of all(document, ".fl-view")) {
  const source = host.querySelector("script");
  if (host.parts || !source) continue; // an output that is not trusted stays a picture
  const view = host.querySelector(".fl") ?? unpack(host);
  view.className = "fl ready";
  view.dataset.lmSuppressShortcuts = host.dataset.lmSuppressShortcuts = "true"; // those of JupyterLab
  host.parts = { view, data: JSON.parse(source.textContent), connected: new Set() };
}

// Calls `connect(view, data)` once for each view that `isOwn(view, data)`.
function forViews(isOwn, connect) {
  for (const { parts } of all(document, ".fl-view")) {
    if (!parts || parts.connected.has(connect.name) || !isOwn(parts.view, parts.data)) continue;
    parts.connected.add(connect.name);
    connect(parts.view, parts.data);
  }
}
