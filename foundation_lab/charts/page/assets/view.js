(function () {
  "use strict";
  const all = (root, selector) => [...root.querySelectorAll(selector)];
  const clamp = (value, last) => Math.min(Math.max(value, 0), last);

  function shareAt(event) {
    const { left, width } = event.currentTarget.getBoundingClientRect();
    return clamp((event.clientX - left) / width, 1);
  }
  const windowAt = (event, count) => Math.min(Math.floor(count * shareAt(event)), count - 1);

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

  // The time axes of a page share one zoom, and each output of a notebook has its own.
  // `from` and `span` are the visible part of an axis, as shares of it.
  // `follow` receives the zoom of the others, and the `period` of an incident that it shows.
  // The result sends a view's own.
  function linkZoom(view, follow) {
    const page = view.closest(".fl-page") ?? view;
    page.addEventListener("fl-zoom", ({ detail }) => detail.view !== view && follow(detail.from, detail.span, detail.period));
    return (from, span) => page.dispatchEvent(new CustomEvent("fl-zoom", { detail: { view, from, span } }));
  }

  function timeline(list, view) { // a click shows a period with as much time on each side
    const page = view.closest(".fl-page") ?? view, marks = all(list, "[data-period]");
    page.addEventListener("fl-zoom", ({ detail }) => {
      for (const mark of marks) mark.classList.toggle("chosen", mark.dataset.period === detail.chosen);
    });
    for (const mark of marks) {
      const chosen = mark.dataset.period, [start, end] = chosen.split(" ").map(Number);
      const margin = Math.max(end - start, 0.02), from = Math.max(start - margin, 0);
      const part = { from, span: Math.min(end + margin, 1) - from, period: [start, end], chosen };
      mark.onclick = () => {
        const detail = mark.classList.contains("chosen") ? { from: 0, span: 1 } : part;
        page.dispatchEvent(new CustomEvent("fl-zoom", { detail }));
      };
    }
  }

  // Returns a function that shows a part of an axis, whose windows have the width `share`.
  function zoomer(view, out, clock, share, ticks = 6) {
    const axes = all(view, ".axis"), whole = axes.map((axis) => [...axis.children]);
    return (from, span) => {
      view.style = `--left:${(-100 * from) / span}%;--width:${100 / span}%`;
      const place = (n) => (n * share - from) / span;
      const step = [1, 2, 5, 10, 20, 30, 60].find((each) => ticks * each * share > span);
      const isTick = (n) => n % step === 0 && Math.abs(place(n) - 0.5) <= 0.501;
      const tick = (text, n) => element("span", { style: `left:${100 * place(n)}%` }, text);
      out.hidden = span === 1;
      const labels = () => clock.flatMap((text, n) => (isTick(n) ? [tick(text, n)] : []));
      axes.forEach((axis, n) => axis.replaceChildren(...(out.hidden ? whole[n] : labels())));
    };
  }

  function playback(view, data) {
    const slider = view.querySelector("input"), [button, out] = all(view, "button");
    const count = data.clock.length, showPart = zoomer(view, out, data.clock, 1 / count);
    let from = 0, span = 1;
    function show(now) {
      const at = (values) => values[now % values.length];
      slider.value = now;
      view.querySelector(".clock").textContent = slider.ariaValueText = data.clock[now];
      view.querySelector(".lanes").style.setProperty("--now", `${(100 * ((now + 0.5) / count - from)) / span}%`);
      for (const text of all(view, "[data-load]")) {
        const { busy, capacity, waiting } = data.services[text.dataset.load];
        text.textContent = at(busy) + (at(capacity) ? `/${at(capacity)} busy` : " in progress")
          + (at(waiting) ? `, ${at(waiting)} wait` : "");
      }
      for (const box of all(view, ".box")) {
        const own = data.services[box.dataset.box];
        const [used, queue, calls, state] = all(box, ".used, .queue, .calls, .state");
        const states = own.states.filter(([first, last]) => first <= now && now <= last);
        const most = at(own.capacity) || Math.max(...own.busy, 1), waiting = at(own.waiting);
        const text = states.map((each) => each[2]).join(", ") || own.callees[at(own.waits)];
        box.setAttribute("class", ["box", ...states.map((each) => each[3])].join(" "));
        used.setAttribute("d", `M8 26h${Math.floor(data.bar * Math.min(at(own.busy) / most, 1))}`);
        queue.setAttribute("d", `M8 31h${Math.floor((data.bar * waiting) / (waiting + 2 * most))}`);
        calls.textContent = `${at(own.rate)}/${own.unit}` + (at(own.errors) ? `, ${at(own.errors)} % fail` : "");
        state.textContent = text.length > 23 ? `${text.slice(0, 22)}…` : text;
      }
      all(view, ".arrow").forEach((arrow, n) => {
        arrow.setAttribute("stroke-width", at(data.arrows[n].width));
        arrow.classList.toggle("failing", at(data.arrows[n].failing) > 0);
      });
    }
    let timer;
    const step = () => (+slider.value < count - 1 ? show(+slider.value + 1) : button.click());
    button.onclick = () => {
      timer = timer ? clearInterval(timer) : setInterval(step, 20000 / count);
      button.textContent = timer ? "pause" : "play";
      if (timer && +slider.value === count - 1) show(0);
    };
    slider.oninput = () => show(+slider.value);
    const windowOf = (share) => clamp(Math.floor(count * (from + span * share)), count - 1);
    for (const lane of all(view, ".lane")) {
      lane.append(element("div", { className: "zoom" }, element("div", {}, ...lane.children)));
      lane.onpointerdown = lane.onpointermove = (event) => { if (event.buttons) show(windowOf(shareAt(event))); };
    }
    function follow(...part) {
      showPart(...([from, span] = part));
      const isVisible = windowOf(0) < slider.value && slider.value < windowOf(1);
      show(isVisible || span === 1 ? +slider.value : windowOf(0.5));
    }
    const announce = linkZoom(view, follow);
    out.onclick = () => { follow(0, 1); announce(0, 1); };
  }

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

  function chart(view, data) { // tooltips and zoom
    const { clock, share } = data, [tip, brush] = [element("output"), element("i")];
    const out = view.querySelector("button"), place = (n) => (n * share - from) / span;
    const showPart = zoomer(view, out, clock, share, data.ticks), isHeat = view.querySelector(".heat");
    let from = 0, span = 1, now = 0, anchor;
    function follow(...part) {
      showPart(...([from, span] = part));
      tip.remove();
    }
    const announce = data.timeline ? linkZoom(view, follow) : () => {};
    function zoom(middle, width) {
      const wide = Math.min(Math.max(width, 4 * share), 1);
      follow(clamp(middle - wide / 2, 1 - wide), wide);
      announce(from, span);
    }
    out.onclick = () => zoom(0.5, 1);
    all(view, ".panel").forEach((panel, n) => {
      function show(at, row = 0) { // a heat map has a line for each row
        now = Math.max(clamp(at, Math.min(Math.floor((from + span) / share - 0.5), clock.length - 1)), Math.floor(from / share));
        const lines = (data.values[n] ?? []).map(([name, values]) => `${name}: ${values[now] ?? "none"}`);
        tip.textContent = [clock[now], ...(isHeat ? [lines[Math.floor(row * lines.length)]] : lines)].join("\n");
        const box = panel.getBoundingClientRect(), isOnTheRight = box.left + box.width * place(now) > innerWidth / 2;
        tip.style = `left:${100 * place(now + 0.5)}%;top:${isHeat ? 100 * row : 0}%;translate:${isOnTheRight ? -100 : 0}%`;
        if (lines.length) panel.append(tip);
      }
      panel.onpointerdown = (event) => { panel.setPointerCapture(event.pointerId); anchor = shareAt(event); };
      panel.onpointermove = (event) => {
        const at = shareAt(event), { top, height } = panel.getBoundingClientRect();
        const row = clamp((event.clientY - top) / height, 0.9999);
        if (!panel.hasPointerCapture(event.pointerId)) return show(Math.floor((from + span * at) / share), row);
        brush.className = "brush";
        brush.style = `left:${100 * Math.min(anchor, at)}%;width:${100 * Math.abs(at - anchor)}%`;
        panel.append(brush);
      };
      panel.onpointerup = (event) => {
        const at = shareAt(event), width = Math.abs(at - anchor);
        if (brush.isConnected && width > 0.01) zoom(from + (span * (anchor + at)) / 2, span * width);
      };
      panel.onlostpointercapture = () => brush.remove();
      panel.onkeydown = ({ key }) => {
        if (key === "+" || key === "-") zoom((now + 0.5) * share, Math.min(span * (key === "+" ? 0.5 : 2), 1));
        show(now + (key === "ArrowRight") - (key === "ArrowLeft"));
      };
      panel.onpointerleave = panel.onblur = () => tip.remove();
    });
  }

  if (document.querySelector(".fl-page .appendix")) { // not every browser unfolds a link's target
    window.onhashchange = () => {
      const target = document.getElementById(location.hash.slice(1));
      target?.closest(".appendix")?.setAttribute("open", "");
      target?.scrollIntoView();
    };
    window.onhashchange();
  }

  // Pages, JupyterLab and VS Code run this script at different places, so it finds views by class.
  for (const host of all(document, ".fl-view")) {
    if (host.shadowRoot) continue;
    const source = host.querySelector("script");
    if (!source) continue; // an output that is not trusted stays a picture
    const data = JSON.parse(source.textContent), view = host.querySelector(".fl") ?? unpack(host);
    view.className = "fl ready";
    view.dataset.lmSuppressShortcuts = host.dataset.lmSuppressShortcuts = "true"; // those of JupyterLab
    for (const list of all(view, ".timeline")) timeline(list, view);
    if (data.services) playback(view, data);
    if (data.edges) explore(view, data);
    if (data.values) chart(view, data);
  }
})();
