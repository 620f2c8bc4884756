// The sliders of a sweep. The page has the table of every setting, and its spots in each chart.
const SPOT = "position:absolute;box-sizing:border-box;pointer-events:none;border:2px solid var(--ink);background:none;";

// A point gets a ring, and a row or a whole panel gets a frame.
function spotStyle(x, y) {
  if (y === null) return `${SPOT}inset:-4px -4px -3px;width:auto;height:auto;border-radius:4px;border-color:var(--blue)`;
  const level = `${SPOT}top:auto;bottom:${100 * y}%;border-radius:11px;`;
  if (x === null) return `${level}left:0;width:100%;height:16px;border-width:1px;translate:0 50%`;
  return `${level}left:${100 * x}%;width:22px;height:22px;translate:-50% 50%`;
}

function markSetting({ view, data }, place) {
  const panels = all(view, ".panel");
  all(view, ".chosen").forEach((old) => old.remove());
  for (const [number, x, y] of data.spots[place]) {
    const content = panels[number].querySelector(".zoom > div") ?? panels[number];
    content.append(element("i", { className: "chosen control", style: spotStyle(x, y) }));
  }
}

function sliders(view, { sliders: values }) {
  const inputs = all(view, "input"), chosen = all(view, ".sliders b");
  // Each chart of the same result has a section beside that of the sliders.
  const result = (view.getRootNode().host ?? view.parentElement).parentElement.parentElement;
  function show() {
    // The settings are in the order of a grid whose last dimension changes fastest.
    const place = inputs.reduce((sum, input, n) => sum * values[n].length + +input.value, 0);
    inputs.forEach((input, n) => { chosen[n].textContent = input.ariaValueText = values[n][input.value]; });
    all(view, ".setting").forEach((setting, n) => { setting.hidden = n !== place; });
    for (const { parts } of all(result, ".fl-view")) if (parts?.data.spots) markSetting(parts, place);
  }
  for (const input of inputs) input.oninput = show;
  show();
  if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", show); // for later charts
}

forViews((view, data) => data.sliders, sliders);
