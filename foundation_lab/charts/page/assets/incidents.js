function incidents(view) { // a click shows a period with as much time on each side
  const page = pageOf(view), marks = all(view, "[data-period]");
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

forViews((view) => view.querySelector(".incidents"), incidents);
