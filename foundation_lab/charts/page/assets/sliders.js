// The sliders of a sweep. The page has the table of every setting, and this reveals one.
(function () {
  "use strict";
  const all = (root, selector) => [...root.querySelectorAll(selector)];

  function connect(view, values) {
    const sliders = all(view, "input"), chosen = all(view, ".sliders b");
    function show() {
      // The settings are in the order of a grid whose last dimension changes fastest.
      const place = sliders.reduce((sum, slider, n) => sum * values[n].length + +slider.value, 0);
      sliders.forEach((slider, n) => { chosen[n].textContent = slider.ariaValueText = values[n][slider.value]; });
      all(view, ".setting").forEach((setting, n) => { setting.hidden = n !== place; });
    }
    for (const slider of sliders) slider.oninput = show;
    show();
  }

  // The script of all views runs first, and unpacks those of a notebook.
  for (const host of all(document, ".fl-view")) {
    const view = (host.shadowRoot ?? host).querySelector(".what-if");
    if (view && !view.querySelector("input").oninput) {
      connect(view, JSON.parse(host.querySelector("script").textContent).sliders);
    }
  }
})();
