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

forViews((view, data) => data.services, playback);
