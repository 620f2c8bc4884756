// The sliders of a sweep. Python has written the texts and paths of all settings; this swaps them.
(function () {
  "use strict";
  const all = (root, selector) => [...root.querySelectorAll(selector)];

  function connect(view, { values, settings, paths }) {
    const sliders = all(view, "input"), chosen = all(view, ".sliders b");
    const draw = (selector, numbers) => all(view, selector).forEach((path, n) => path.setAttribute("d", paths[numbers[n]]));
    function show(along) {
      const at = sliders.map((slider) => +slider.value);
      const setting = settings[at.reduce((place, own, n) => place * values[n].length + own, 0)];
      sliders.forEach((slider, n) => { chosen[n].textContent = slider.ariaValueText = values[n][at[n]]; });
      all(view, "[data-text]").forEach((element, n) => { [element.textContent, element.className] = setting.texts[n]; });
      draw("[data-chart]", setting.charts);
      draw("[data-curve]", setting.curves[along]);
      all(view, ".along").forEach((axis, n) => { axis.hidden = n % sliders.length !== along; });
      for (const band of all(view, ".here")) band.style.left = `${(100 * (at[along] + 0.5)) / values[along].length}%`;
    }
    sliders.forEach((slider, n) => { slider.oninput = slider.onfocus = () => show(n); });
    show(0);
  }

  // The script of all views runs first, and unpacks those of a notebook.
  for (const host of all(document, ".fl-view")) {
    const view = (host.shadowRoot ?? host).querySelector(".what-if");
    if (view && !view.querySelector("input").oninput) {
      connect(view, JSON.parse(host.querySelector("script").textContent).sliders);
    }
  }
})();
