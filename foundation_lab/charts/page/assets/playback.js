function playback(view, data) {
  const slider = view.querySelector("input"), button = view.querySelector("button"), count = data.clock.length;
  const cursor = element("i", { className: "now" }), layer = element("div", { className: "zoom" }, element("div", {}, cursor));
  view.querySelector(".stack").prepend(element("div", { className: "bands" }, layer));
  all(view, ".strip .captions span").forEach((caption, n) => {
    caption.replaceChildren(caption.firstChild, " ", element("small"));
    caption.lastChild.dataset.load = data.lanes[n];
  });
  let from = 0, span = 1;
  function show(now) {
    const at = (values) => values[now % values.length];
    slider.value = now;
    view.querySelector(".clock").textContent = slider.ariaValueText = data.clock[now];
    cursor.style.left = `${50 * (data.bounds[now] + data.bounds[now + 1])}%`;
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
  const windowOf = (share) => clamp(data.bounds.findLastIndex((each) => each <= from + span * share), count - 1);
  for (const panel of all(view, ".panel")) panel.addEventListener("pointerdown", (event) => show(windowOf(shareAt(event))));
  linkZoom(view, (...part) => {
    [from, span] = part;
    const isVisible = windowOf(0) < slider.value && slider.value < windowOf(1);
    show(isVisible || span === 1 ? +slider.value : windowOf(0.5));
  }, data.zoom?.seconds);
  show(+slider.value);
}

forViews((view, data) => data.lanes, playback);
