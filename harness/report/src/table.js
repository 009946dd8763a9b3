// Fills the table of the history, and owns the filters. Text from nodes only ever becomes `textContent`.
'use strict';
// `rows`: see rows.rs. `ops`: the columns of all operations. `timeline`: what axis.js offers.
function historyTable(rows, ops, data, timeline) {
  const PAGE = 100, SUGGESTED_KEYS = 500, CLASSES = ['valid', 'unknown', 'open'];
  const LOGS_AROUND_NS = 3e8;
  const [form, table, status, earlier, later] = ['filters', 'rows', 'listed', 'earlier', 'later'].map(id => document.getElementById(id));
  const fields = form.elements;
  // `at` is the place of a row in `ops`.
  const byEvent = new Map(rows.flatMap(row => row.events.map(index => [index, row])));
  const byInvocation = new Map(rows.map(row => [row.events[0], row]));
  ops.index.forEach((index, at) => {
    if (byInvocation.has(index)) byInvocation.get(index).at = at;
  });
  rows = rows.filter(row => row.at !== undefined).sort((a, b) => a.at - b.at);
  const rowsOf = anomaly => anomaly.events.map(index => byEvent.get(index)).filter(Boolean);
  let passing = null, matching = [], start = 0, linked = null, selected = -1;

  // Control characters could hide or reorder text.
  const plain = text => String(text).replace(/[\p{Cc}\p{Bidi_Control}]/gu, c => `\\u{${c.codePointAt(0).toString(16)}}`);
  const key = () => fields.key.value.trim();
  const chosen = () => data.anomalies.find(({id}) => id === fields.violation.value);
  function isAbout(row, wanted) {
    if (row.keys.includes(wanted)) return true;
    // Beside a key, numbers are values.
    if (row.key && /^-?\d+$/.test(wanted)) return false;
    const text = row.request + ' ' + row.response;
    return text.includes(JSON.stringify(wanted)) || text.split(/[^\w.-]+/).includes(wanted);
  }

  function filter() {
    const wanted = key(), anomaly = chosen();
    passing = new Uint8Array(data.count).fill(wanted || anomaly ? 0 : 1);
    for (const row of anomaly ? rowsOf(anomaly) : rows) if (!wanted || isAbout(row, wanted)) passing[row.at] = 1;
    for (const name of ['client', 'node', 'outcome']) {
      const text = fields[name].value.trim();
      if (!text) continue;
      const number = name === 'node' ? data.labels.indexOf(text) : name === 'outcome' ? timeline.outcomes.indexOf(text) : Number(text);
      for (let i = 0; i < data.count; i++) if (ops[name][i] !== number) passing[i] = 0;
    }
    linked = anomaly || linked;
    timeline.restrict(passing);
    update();
  }

  // Selects the rows of the timeline's period, and turns to the page with the violation.
  function update() {
    const [from, to] = timeline.view();
    matching = rows.filter(({at}) => passing[at] && ops.from[at] <= to && timeline.end(at) >= from);
    const wrong = linked ? matching.indexOf(byEvent.get(linked.blamed) || rowsOf(linked)[0]) : -1;
    turnTo(Math.floor(Math.max(wrong, 0) / PAGE) * PAGE);
  }

  function turnTo(first) {
    start = first;
    const page = matching.slice(start, start + PAGE), marked = linked ? [linked] : data.anomalies;
    const cited = new Set(marked.flatMap(rowsOf)), blamed = new Set(marked.map(one => byEvent.get(one.blamed)));
    table.tBodies[0].replaceChildren(...page.map(row => {
      const line = lineOf(row);
      line.classList.toggle('cited', cited.has(row));
      line.classList.toggle('blamed', blamed.has(row));
      return line;
    }));
    const wrong = linked && table.querySelector('.blamed');
    table.parentNode.scrollTop = wrong ? wrong.offsetTop - table.parentNode.clientHeight / 2 : 0;
    status.textContent = page.length ? `${start + 1} to ${start + page.length} of ${matching.length}` : 'No listed operation matches in this period.';
    earlier.disabled = start === 0;
    later.disabled = start + PAGE >= matching.length;
  }

  function lineOf(row) {
    const {at} = row, line = document.createElement('tr'), focus = key() || linked?.key;
    const isCutOff = row.events.length < 2 && ops.took[at] >= 0;
    const response = Object.hasOwn(row.around || {}, focus) ? row.around[focus] : row.response;
    const cells = [
      row.events.map(index => '#' + index).join(' '),
      timeline.moment(ops.from[at]),
      ops.took[at] < 0 ? 'no end' : data.stamped ? timeline.duration(ops.took[at]) : '',
      ops.client[at], data.labels[ops.node[at]], row.key, row.operation, row.request,
      timeline.outcomes[ops.outcome[at]],
      isCutOff ? '(not in this report)' : response,
    ];
    for (const text of cells) line.insertCell().textContent = plain(text);
    line.lastChild.previousSibling.className = CLASSES[ops.outcome[at]];
    line.tabIndex = 0;
    line.ariaSelected = at === selected;
    line.dataset.at = at;
    line.onclick = () => select(at);
    line.addEventListener('keydown', event => event.key === 'Enter' && select(at));
    return line;
  }

  // Shows what violations say about the operation at this place in `ops`, and what the nodes have logged around it.
  function select(at) {
    selected = at;
    for (const line of table.tBodies[0].rows) line.ariaSelected = Number(line.dataset.at) === at;
    const notes = new Set(data.anomalies.flatMap(one => one.notes[ops.index[at]] || []));
    const noted = document.getElementById('selected');
    noted.textContent = [...notes].map(plain).join('\n');
    noted.hidden = !notes.size;
    const panel = document.getElementById('logs');
    if (!panel) return;
    const from = Math.max(ops.from[at] - LOGS_AROUND_NS, 0);
    const to = ops.from[at] + Math.max(ops.took[at], 0) + LOGS_AROUND_NS;
    const lines = data.logs.filter(([, time]) => from <= time && time <= to).sort((a, b) => a[1] - b[1]);
    const name = id => data.labels[data.nodes.indexOf(id)] || id;
    const period = `from ${timeline.moment(from)} to ${timeline.moment(to)}, around operation #${ops.index[at]}`;
    const [title, text, note] = panel.children;
    title.textContent = lines.length ? `The nodes logged this ${period}:` : `This page has no log lines ${period}.`;
    text.textContent = lines.map(([node, time, line]) => plain(`${timeline.moment(time)}  ${name(node)}  ${line}`)).join('\n');
    text.hidden = !lines.length;
    const seconds = ns => (ns / 1e9).toFixed(3);
    note.textContent = `Of long logs, the page has only a part. For all lines: ${panel.dataset.command} --since ${seconds(from)} --until ${seconds(to)}`;
    panel.scrollIntoView({block: 'nearest'});
  }

  function choose(values, anomaly) {
    form.reset();
    for (const [name, value] of Object.entries(values)) fields[name].value = value;
    linked = anomaly;
    if (values.violation) timeline.zoomTo(anomaly); else timeline.all();
    filter();
  }

  const keys = [...new Set([...data.anomalies.map(one => one.key), ...rows.flatMap(row => row.keys)])].filter(Boolean);
  document.getElementById('keys').append(...keys.slice(0, SUGGESTED_KEYS).map(name => new Option(name)));
  const nodes = data.labels.filter((name, node) => name && ops.lanes[node]);
  fields.node.append(...nodes.sort((a, b) => a.localeCompare(b, 'en', {numeric: true})).map(name => new Option(name, name)));
  fields.outcome.append(...timeline.outcomes.map(name => new Option(name)));
  for (const one of data.anomalies) if (rowsOf(one).length) fields.violation.add(new Option(`${one.id.slice(1)}. ${one.title}`, one.id));
  fields.violation.parentNode.hidden = fields.violation.length === 1;
  // Not on `change`, which comes when a field loses the focus, and would replace the row that is being clicked.
  form.oninput = ({target}) => target === fields.violation && chosen() ? choose({violation: target.value}, chosen()) : filter();
  form.onsubmit = event => event.preventDefault();
  const clear = () => choose({}, null);
  document.getElementById('clear').onclick = clear;
  earlier.onclick = () => turnTo(start - PAGE);
  later.onclick = () => turnTo(start + PAGE);
  for (const link of document.querySelectorAll('[data-rows], [data-key]')) {
    const anomaly = data.anomalies.find(({id}) => id === (link.dataset.rows || link.dataset.key));
    link.onclick = () => choose(link.dataset.rows ? {violation: anomaly.id} : {key: anomaly.key}, anomaly);
  }
  filter();

  // An operation in words, if it is listed.
  function words(index) {
    const row = byInvocation.get(index);
    return row && [row.key && row.key + ':', row.operation, row.request.trim(), row.response && '→ ' + row.response].filter(Boolean).join(' ');
  }
  return {update, words, select, clear};
}
