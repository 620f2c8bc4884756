// Appended to Zensical's search worker. That worker finds only sections that contain every word of a
// query, so most questions find nothing. This script answers queries of several words instead, and
// ranks the sections by Okapi BM25. Single words go to Zensical, which also corrects typing errors.
{
  const [SETUP, QUERY, RESULT] = [0, 2, 3]; // the types of Zensical's messages
  const [K1, B, TITLE_WEIGHT, MANUAL_WEIGHT, SHOWN] = [1.2, 0.5, 3, 1.5, 20];
  const FILLER = new Set(
    `a an and are at be by can could did do does for from get have how i if in is it me my of on or our
    should that the there this to use we what when where which who why will with would you your`.split(/\s+/),
  );

  const stem = (word) =>
    word.replace(/ie[sd]$/, "y").replace(/(?<=...)(ing|ed|ly|(?<!s)s)$/, "").replace(/(?<=...)e$/, "");

  // The words of some HTML, with their positions in it.
  const wordsOf = (html) =>
    [...html.toLowerCase().matchAll(/<[^>]*>|&\w+;|([\p{L}\d]+)/gu)]
      .filter(([, word]) => word && !FILLER.has(word))
      .map(({ 1: word, index }) => ({ term: stem(word), start: index, end: index + word.length }));

  const sectionOf = ({ title, text, location }, id) => {
    const fields = { title: wordsOf(title), text: wordsOf(text) };
    const counts = new Map();
    for (const [field, words] of Object.entries(fields))
      for (const { term } of words)
        counts.set(term, (counts.get(term) ?? 0) + (field === "title" ? TITLE_WEIGHT : 1));
    const isManual = !/^(reference\/|project\/|#|$)/.test(location); // the front page has only excerpts
    return { id, fields, counts, weight: isManual ? MANUAL_WEIGHT : 1 };
  };

  const ranked = (sections, terms) => {
    const meanLength = sections.reduce((sum, s) => sum + s.fields.text.length, 0) / sections.length;
    const scores = new Map();
    for (const term of terms) {
      const found = sections.filter((section) => section.counts.has(term));
      const rarity = Math.log(1 + (sections.length - found.length + 0.5) / (found.length + 0.5));
      for (const section of found) {
        const count = section.counts.get(term);
        const damping = K1 * (1 - B + (B * section.fields.text.length) / meanLength);
        const score = (section.weight * rarity * count) / (count + damping);
        scores.set(section, (scores.get(section) ?? 0) + score);
      }
    }
    return [...scores.keys()].sort((a, b) => scores.get(b) - scores.get(a));
  };

  const itemOf = ({ id, fields }, terms) => ({
    id,
    matches: Object.entries(fields).map(([field, words]) => {
      const found = words.filter(({ term }) => terms.has(term));
      const ranges = found.map(({ start, end }) => ({ start, end, value: end - start }));
      return { field, value: { highlight: { ranges } } };
    }),
  });

  const zensical = self.onmessage;
  let sections;
  self.onmessage = (event) => {
    const { type, data } = event.data;
    if (type === SETUP) sections = data.items.map(sectionOf);
    if (type !== QUERY || !/\S\s+\S/.test(data.input)) return zensical(event);
    const terms = new Set(wordsOf(data.input).map(({ term }) => term));
    const items = ranked(sections, terms).slice(0, SHOWN).map((section) => itemOf(section, terms));
    if (!items.length) return zensical(event);
    self.postMessage({ type: RESULT, data: { items, pagination: { total: items.length } } });
  };
}
