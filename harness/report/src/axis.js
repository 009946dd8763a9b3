// Draws the timeline of a report: operations, latency, throughput, tests, faults and clocks over one time axis. Operations are
// drawn one by one when zoomed in, and merged by pixel otherwise.
'use strict';
(async () => {
  // Links to the timeline also stand below this script.
  await new Promise(resolve => addEventListener('DOMContentLoaded', resolve));
  const data = JSON.parse(document.getElementById('run').textContent);
  const [canvas, pick, tip] = ['axis', 'pick', 'tip'].map(id => document.getElementById(id));
  const pen = canvas.getContext('2d');
  const OUTCOMES = ['ok', 'fail', 'info'], WORDS = ['ok', 'failed', 'unknown'];
  const ROW = 15, LATENCY = 130, RATE = 70, CLOCKS = 90, GAP = 10;
  // More operations than this are merged by pixel.
  const SINGLE = 4000;
  const DOUBLE_CLICK_MS = 300, SAVE_MS = 200;
  // The latency scale: steps per power of ten, from 0.1 µs.
  const STEPS = 25, LEVELS = 256;
  const TEST_ROW = 24, TEST_COLOURS = {passed: 'ok', failed: 'bad', inconclusive: 'fail'};
  // Without operations there is room for a row per fault, whose bars are often too short for their names.
  const FAULT_ROWS = 30, distinct = (items, field) => [...new Set(items.map(item => item[field]))];
  const faultRow = !data.count && distinct(data.faults, 'words').length <= FAULT_ROWS ? 'words' : 'kind';
  const hasCharts = data.stamped && data.count > 0, testRows = distinct(data.executions, 'track');
  const label = id => data.labels[data.nodes.indexOf(id)] || id;
  let view = [0, Math.max(data.end, 1)], width = 0, left = 0, right = 0, spots = [], tracks = {}, ops = null, loud = [];

  // The table of the history, and for each operation whether it passes the table's filters.
  let table = null, passing = null;
  const passes = i => !passing || passing[i];

  function inflate(base64) {
    const text = atob(base64);
    const packed = new Uint8Array(text.length);
    for (let i = 0; i < text.length; i++) packed[i] = text.charCodeAt(i);
    return new Response(new Blob([packed]).stream().pipeThrough(new DecompressionStream('gzip')));
  }

  // Operations: columns of numbers, see operations.rs.
  async function unpack() {
    const bytes = new Uint8Array(await inflate(document.getElementById('operations').textContent).arrayBuffer());
    let at = 0;
    const number = () => {
      let sum = 0, unit = 1, byte;
      do {
        byte = bytes[at++];
        sum += (byte & 127) * unit;
        unit *= 128;
      } while (byte > 127);
      return sum;
    };
    const column = (Type, next) => {
      const values = new Type(data.count);
      for (let i = 0; i < data.count; i++) values[i] = next(i);
      return values;
    };
    let before = data.first;
    const from = column(Float64Array, () => before += number() * data.unit);
    const took = column(Float64Array, () => (number() - 1) * data.unit);
    before = 0;
    const index = column(Float64Array, () => {
      const n = number();
      return before += n % 2 ? -(n + 1) / 2 : n / 2;
    });
    const client = column(Float64Array, number), node = column(Uint16Array, number);
    const call = column(Uint16Array, number), isSample = column(Uint8Array, number);
    const outcome = column(Uint8Array, i => call[i] % 3);
    const level = column(Uint8Array, i => levelOf(took[i]));
    let longest = 0;
    for (let i = 0; i < data.count; i++) longest = Math.max(longest, took[i]);
    return {from, took, index, client, node, call, isSample, outcome, level, longest, ...lanes(from, took, node)};
  }

  // Each operation gets the first lane of its node that is free.
  function lanes(from, took, node) {
    const free = data.nodes.map(() => []), lane = new Uint16Array(data.count);
    for (let i = 0; i < data.count; i++) {
      const ends = free[node[i]];
      let at = 0;
      while (at < ends.length && ends[at] > from[i]) at++;
      ends[at] = from[i] + Math.max(took[i], 0);
      lane[i] = at;
    }
    return {lane, lanes: free.map(ends => ends.length)};
  }

  const levelOf = ns => Math.max(0, Math.min(LEVELS - 1, Math.round((Math.log10(Math.max(ns, 1)) - 2) * STEPS)));
  const ofLevel = level => 10 ** (level / STEPS + 2);
  const x = ns => left + (ns - view[0]) / (view[1] - view[0]) * (right - left);
  const ns = x => view[0] + (x - left) / (right - left) * (view[1] - view[0]);
  const end = i => ops.took[i] < 0 ? data.end : ops.from[i] + ops.took[i];
  const clamp = (value, low, high) => Math.max(low, Math.min(high, value));

  function duration(ns) {
    for (const [unit, name] of [[1e9, 's'], [1e6, 'ms'], [1e3, 'µs']])
      if (ns >= unit) return +(ns / unit).toPrecision(3) + ' ' + name;
    return Math.round(ns) + ' ns';
  }
  const moment = ns => data.stamped ? (ns / 1e9).toFixed(view[1] - view[0] < 1e7 ? 6 : 3) + ' s' : 'position ' + ns;
  const count = n => Math.round(n).toLocaleString('en');

  // The range of operations that may be visible.
  function seen() {
    const after = time => {
      let low = 0, high = data.count;
      while (low < high) {
        const middle = (low + high) >> 1;
        if (ops.from[middle] < time) low = middle + 1; else high = middle;
      }
      return low;
    };
    return [after(view[0] - ops.longest), after(view[1])];
  }

  function colours() {
    const style = getComputedStyle(canvas), of = name => style.getPropertyValue('--' + name).trim();
    return {ok: of('good'), fail: of('doubt'), info: of('open'), bad: of('bad'), text: of('text'), page: of('page'), block: of('block')};
  }

  // The vertical position of each part.
  function place() {
    let y = 18;
    const take = height => (y += height + GAP) - height - GAP;
    const kinds = distinct(data.faults, faultRow);
    tracks = {kinds, laneTop: laneTops(ops ? ops.lanes : []), anomalies: take(data.anomalies.length ? 8 : -GAP), nodes: []};
    tracks.tests = take(testRows.length * TEST_ROW || -GAP);
    tracks.stages = take(data.stages.length ? ROW : -GAP);
    tracks.faults = take(kinds.length * ROW || -GAP);
    data.nodes.forEach((_, node) => {
      const height = Math.max(tracks.laneTop(ops ? ops.lanes[node] || 0 : 0), ROW);
      tracks.nodes.push({y, height});
      y += height + 4;
    });
    y += GAP;
    if (hasCharts) [tracks.latency, tracks.rate] = [take(LATENCY), take(RATE)];
    if (Object.keys(data.clocks).length) tracks.clocks = take(CLOCKS);
    return y;
  }

  function draw() {
    const scale = window.devicePixelRatio || 1, height = place(), colour = colours();
    width = canvas.clientWidth;
    const letters = Math.max(...[...tracks.kinds, ...testRows, ...data.labels].map(name => name.length));
    left = clamp(letters * 6 + 12, width < 600 ? 52 : 110, Math.floor(width / 4));
    // At least a pixel, also while a page is captured or hardly has any room.
    right = Math.max(width - 6, left + 1);
    canvas.style.height = height + 'px';
    canvas.width = width * scale;
    canvas.height = height * scale;
    pen.setTransform(scale, 0, 0, scale, 0, 0);
    pen.font = '11px system-ui, sans-serif';
    spots = [];
    ruler(height, colour);
    stages(colour);
    faults(height, colour);
    nodes(colour);
    tests(height, colour);
    if (ops) {
      operations(colour);
      if (hasCharts) charts(colour);
    }
    clocks(colour);
    anomalies(colour);
    canvas.dataset.from = view[0];
    canvas.dataset.to = view[1];
  }

  function text(words, x, y, colour, room = Infinity) {
    const letters = Math.floor(room / 6);
    if (letters < 2) return;
    pen.fillStyle = colour;
    pen.fillText(words.length > letters ? words.slice(0, letters - 1) + '…' : words, x, y);
  }

  function box(from, to, y, height, colour, strength) {
    const x0 = Math.max(x(from), left), x1 = Math.min(Math.max(x(to), x0 + 1), right);
    if (x(to) < left || x0 > right) return null;
    pen.globalAlpha = strength;
    pen.fillStyle = colour;
    pen.fillRect(x0, y, x1 - x0, height);
    pen.globalAlpha = 1;
    return [x0, y, x1 - x0, height];
  }

  function ruler(height, colour) {
    const span = view[1] - view[0], rough = span / Math.max((right - left) / 90, 1);
    const power = 10 ** Math.floor(Math.log10(rough));
    const step = Math.max([1, 2, 5, 10].find(n => n * power >= rough) * power, 1);
    const digits = clamp(Math.ceil(9 - Math.log10(step)), 0, 9);
    for (let at = Math.ceil(view[0] / step) * step; at <= view[1]; at += step) {
      box(at, at, 14, height - 14, colour.text, 0.12);
      text(data.stamped ? (at / 1e9).toFixed(digits) + ' s' : String(at), x(at) + 3, 10, colour.text, right - x(at));
    }
    for (const [name, from] of data.phases) {
      if (from < view[0] || from > view[1]) continue;
      const bar = box(from, from, 14, height - 14, colour.text, 0.5);
      if (bar) spots.push([bar[0] - 3, 0, 7, height, `${name} begins at ${moment(from)}`]);
    }
  }

  function stages(colour) {
    if (data.stages.length) text('stage', 2, tracks.stages + 11, colour.text, left - 6);
    data.stages.forEach(([name, from, to], number) => {
      const bar = box(from, to, tracks.stages, ROW - 1, colour.text, number % 2 ? 0.18 : 0.08);
      if (!bar) return;
      text(name, bar[0] + 3, tracks.stages + 11, colour.text, bar[2] - 3);
      spots.push([...bar, `stage ${name}, from ${moment(from)} to ${moment(to)}`]);
    });
  }

  function faults(height, colour) {
    tracks.kinds.forEach((kind, row) => {
      const y = tracks.faults + row * ROW;
      text(kind, 2, y + 11, colour.bad, left - 6);
      for (const fault of data.faults.filter(fault => fault[faultRow] === kind)) {
        box(fault.from, fault.to, y, height - y, colour.bad, 0.05);
        const bar = box(fault.from, fault.to, y + 1, ROW - 3, colour.bad, faultRow === 'kind' ? 0.3 : 0.7);
        if (!bar) continue;
        if (faultRow === 'kind') text(fault.words, bar[0] + 3, y + 11, colour.text, bar[2] - 4);
        const hit = fault.nodes.length ? '\nhits ' + fault.nodes.map(label).join(', ') : '';
        spots.push([bar[0] - 2, bar[1], bar[2] + 4, bar[3], `${fault.words}\n${moment(fault.from)} to ${moment(fault.to)}${hit}`]);
      }
    });
  }

  // Repetitions of a suite, commands and tests. A line through all tracks shows what happened at a failure.
  function tests(height, colour) {
    for (const from of data.fresh) {
      const to = data.executions.find(one => one.from >= from)?.from ?? data.end;
      const bar = box(from, to, tracks.tests, TEST_ROW - 4, colour.text, 0.12);
      if (!bar) continue;
      text('fresh stack', bar[0] + 3, tracks.tests + 14, colour.text, bar[2] - 2);
      spots.push([...bar, 'fresh stack: Ordeal stops all services, deletes their data, and starts them again']);
    }
    testRows.forEach((track, row) => {
      const y = tracks.tests + row * TEST_ROW;
      text(track, 2, y + 14, colour.text, left - 6);
      for (const {id, name, outcome, words, from, to, failures} of data.executions.filter(one => one.track === track)) {
        const bar = box(from, to, y, TEST_ROW - 4, colour[TEST_COLOURS[outcome]], 0.45);
        if (!bar) continue;
        if (bar[2] > 3) box(from, from, y, bar[3], colour.page, 1);
        text(name, bar[0] + 3, y + 14, colour.text, bar[2] - 2);
        spots.push([...bar, `${words}\n${moment(from)} to ${moment(to)}`, id]);
        for (const [at, faults] of failures) {
          const line = box(at, at, y - 4, height - y, colour.bad, 1);
          if (!line) continue;
          pen.fillRect(line[0] - 3, y - 6, 7, 6);
          spots.push([line[0] - 4, y - 6, 9, height - y, `failure at ${moment(at)}, ${faults}`, id]);
        }
      }
      if (track === 'command') logLines('load', 'output', y + TEST_ROW - 4, colour);
    });
  }

  function logLines(source, title, bottom, colour) {
    for (const [, at, line] of data.logs.filter(([of]) => of === source)) {
      const bar = box(at, at, bottom - 4, 4, colour.text, 0.8);
      if (bar) spots.push([bar[0] - 2, bar[1] - 2, 5, 8, `${title}, ${moment(at)}\n${line}`]);
    }
  }

  const seenOf = (before, outcome) => before && loud[before - 1] && !loud[outcome] ? before : outcome + 1;

  function nodes(colour) {
    data.nodes.forEach((name, node) => {
      const {y, height} = tracks.nodes[node];
      box(view[0], view[1], y, height, colour.block, 0.6);
      text(data.labels[node] || 'clients', 2, y + height / 2 + 4, colour.text, left - 6);
      const hit = data.faults.filter(fault => fault.nodes.includes(name));
      const states = data.outages.filter(outage => outage.node === name);
      for (const {words, state, from, to} of [...hit, ...states]) {
        const bar = box(from, to, y, height, colour.bad, state ? 0.25 : 0.12);
        if (bar) spots.push([...bar, `${state ? label(name) + ' is ' + state : words}\n${moment(from)} to ${moment(to)}`]);
      }
      logLines(name, 'log of ' + label(name), y + height, colour);
      for (const exit of data.exits.filter(exit => exit.node === name)) {
        const bar = box(exit.at, exit.at, y, height, colour.bad, 1);
        if (bar) spots.push([bar[0] - 3, y, 7, height, exit.words]);
      }
    });
  }

  // Where each lane begins within its node. A burst on one node needs many lanes for a moment, so those are thin.
  function laneTops(counts) {
    const used = counts.filter(Boolean).sort((a, b) => a - b), tall = 2 * (used[(used.length - 1) >> 1] || 0);
    const all = used.reduce((sum, count) => sum + Math.min(count, tall), 0);
    const height = clamp(Math.floor(400 / Math.max(all, 1)), 1, 12);
    return lane => Math.min(lane, tall) * height + Math.max(lane - tall, 0);
  }

  // The top and the height of an operation's lane.
  function laneOf(i) {
    const top = tracks.laneTop(ops.lane[i]);
    return [tracks.nodes[ops.node[i]].y + top, tracks.laneTop(ops.lane[i] + 1) - top];
  }

  function operations(colour) {
    const [first, last] = seen();
    const counts = [0, 0, 0];
    for (let i = first; i < last; i++) if (passes(i)) counts[ops.outcome[i]]++;
    const drawn = counts.reduce((sum, n) => sum + n);
    canvas.dataset.drawn = drawn;
    loud = counts.map(n => n < drawn / 50);
    if (drawn <= SINGLE) {
      for (let i = first; i < last; i++) {
        if (!passes(i)) continue;
        const [y, lane] = laneOf(i);
        const bar = box(ops.from[i], end(i), y, Math.max(lane - 1, 1), colour[OUTCOMES[ops.outcome[i]]], 0.55);
        if (bar && lane > 9 && bar[2] > 24) text(words(i), bar[0] + 2, y + lane - 2, colour.text, bar[2] - 4);
      }
      return;
    }
    // Of operations that share a pixel the last one shows, but a rare outcome always does.
    const across = Math.ceil(right - left), rows = new Map();
    for (let i = first; i < last; i++) {
      if (!passes(i)) continue;
      const [y, lane] = laneOf(i);
      if (!rows.has(y)) rows.set(y, {lane, row: new Uint8Array(across + 1)});
      const from = clamp(Math.floor(x(ops.from[i]) - left), 0, across), to = clamp(Math.floor(x(end(i)) - left), 0, across);
      const {row} = rows.get(y);
      for (let at = from; at <= to; at++) row[at] = seenOf(row[at], ops.outcome[i]);
    }
    pen.globalAlpha = 0.7;
    for (const [y, {lane, row}] of rows) {
      for (let at = 0, next; at <= across; at = next) {
        for (next = at + 1; next <= across && row[next] === row[at]; next++);
        if (!row[at]) continue;
        pen.fillStyle = colour[OUTCOMES[row[at] - 1]];
        pen.fillRect(left + at, y, next - at, Math.max(lane - 1, 1));
      }
    }
    pen.globalAlpha = 1;
  }

  // Latencies as points with their quantiles, and the throughput.
  function charts(colour) {
    const [first, last] = seen(), across = Math.ceil(right - left), bin = 8, bins = Math.ceil(across / bin) + 1;
    const points = new Uint8Array(across * LEVELS), levels = new Uint32Array(bins * LEVELS);
    const ended = new Float64Array(bins), failed = new Float64Array(bins);
    let low = LEVELS, high = 0;
    for (let i = first; i < last; i++) {
      const at = Math.floor(x(end(i)) - left);
      if (at < 0 || at >= across || ops.took[i] < 0 || !passes(i)) continue;
      const outcome = ops.outcome[i], level = ops.level[i], place = Math.floor(at / bin);
      low = Math.min(low, level);
      high = Math.max(high, level);
      points[at * LEVELS + level] = seenOf(points[at * LEVELS + level], outcome);
      if (outcome === 0) levels[place * LEVELS + level]++;
      (outcome === 0 ? ended : failed)[place] += data.every[outcome] * ops.isSample[i];
    }
    if (high < low) return;
    const {latency, rate} = tracks;
    low = Math.floor(low / STEPS) * STEPS;
    high = Math.ceil((high + 1) / STEPS) * STEPS;
    const y = level => latency + LATENCY - 2 - (level - low) / (high - low) * (LATENCY - 4);
    text('latency', 2, latency + 10, colour.text, left - 6);
    for (let level = low; level <= high; level += STEPS) {
      box(view[0], view[1], y(level), 1, colour.text, 0.12);
      if (level > low && level < high) text(duration(ofLevel(level)), 2, y(level) + 4, colour.text, left - 6);
    }
    pen.globalAlpha = 0.55;
    for (let at = 0; at < across; at++) {
      for (let level = low; level < Math.min(high, LEVELS); level++) {
        const outcome = points[at * LEVELS + level];
        if (!outcome) continue;
        pen.fillStyle = colour[OUTCOMES[outcome - 1]];
        pen.fillRect(left + at - 0.5, y(level) - 1, 2, 2);
      }
    }
    pen.globalAlpha = 1;
    for (const [part, dash] of [[0.5, []], [0.99, [4, 3]]]) quantile(part, dash, levels, bins, bin, y, colour);
    const perSecond = 1e9 / (ns(left + bin) - ns(left)), most = Math.max(...ended, ...failed, 1);
    text('throughput', 2, rate + 10, colour.text, left - 6);
    text(count(most * perSecond) + ' op/s', 2, rate + 24, colour.text, left - 6);
    for (const [counts, name] of [[ended, 'ok'], [failed, 'fail']]) {
      pen.fillStyle = colour[name];
      pen.globalAlpha = 0.6;
      counts.forEach((n, place) => {
        const height = n / most * (RATE - 2), at = left + place * bin;
        pen.fillRect(at, rate + RATE - height, Math.min(bin - 1, right - at), height);
      });
      pen.globalAlpha = 1;
    }
    ended.forEach((n, place) => {
      const words = `${count(n * perSecond)} op/s ok, ${count(failed[place] * perSecond)} op/s failed or unknown`;
      spots.push([left + place * bin, rate, bin, RATE, words]);
    });
  }

  function quantile(part, dash, levels, bins, bin, y, colour) {
    pen.strokeStyle = colour.text;
    pen.setLineDash(dash);
    pen.beginPath();
    let drawn = false;
    for (let place = 0; place < bins; place++) {
      const here = levels.subarray(place * LEVELS, (place + 1) * LEVELS);
      const all = here.reduce((sum, n) => sum + n, 0);
      if (all < 5) {
        drawn = false;
        continue;
      }
      let level = 0;
      for (let below = here[0]; below < part * all; below += here[++level]);
      const at = left + (place + 0.5) * bin;
      if (drawn) pen.lineTo(at, y(level)); else pen.moveTo(at, y(level));
      drawn = true;
      spots.push([left + place * bin, y(level) - 4, bin, 8, `${part * 100} % of operations took at most ${duration(ofLevel(level))}`]);
    }
    pen.stroke();
    pen.setLineDash([]);
  }

  // Clock offsets in both directions, on a logarithmic scale.
  function clocks(colour) {
    if (tracks.clocks === undefined) return;
    const middle = tracks.clocks + CLOCKS / 2, y = us => middle - Math.sign(us) * Math.log10(1 + Math.abs(us) / 1e3) * 6;
    text('clocks', 2, tracks.clocks + 10, colour.text, left - 6);
    for (const [label, us] of [['+1 h', 3.6e9], ['+1 s', 1e6], ['0', 0], ['−1 s', -1e6], ['−1 h', -3.6e9]]) {
      box(view[0], view[1], y(us), 1, colour.text, 0.12);
      text(label, left - 30, y(us) + 4, colour.text);
    }
    for (const [node, samples] of Object.entries(data.clocks)) {
      for (const [at, us] of samples) {
        if (at < view[0] || at > view[1]) continue;
        pen.fillStyle = colour.info;
        pen.fillRect(x(at) - 1, y(us) - 1, 3, 3);
        spots.push([x(at) - 3, y(us) - 3, 7, 7, `the clock of ${label(node)} is off by ${us < 0 ? '−' : '+'}${duration(Math.abs(us) * 1e3)}\n${moment(at)}`]);
      }
    }
  }

  // Cited operations are framed, however short they are.
  function anomalies(colour) {
    if (data.anomalies.length) text('violation', 2, tracks.anomalies + 7, colour.bad, left - 6);
    for (const anomaly of data.anomalies) {
      const bar = box(anomaly.from, anomaly.to, tracks.anomalies, 7, colour.bad, 1);
      if (bar) spots.push([bar[0] - 4, bar[1], bar[2] + 8, 8, anomaly.words, anomaly.id]);
      for (const i of anomaly.rows || []) {
        const x0 = x(ops.from[i]), x1 = Math.max(x(end(i)), x0 + 3);
        if (x1 < left || x0 > right || !passes(i)) continue;
        const [y, lane] = laneOf(i);
        pen.strokeStyle = colour.bad;
        pen.lineWidth = 2;
        pen.strokeRect(Math.max(x0 - 1, left), y - 1, Math.min(x1, right) - Math.max(x0, left) + 2, lane + 1);
        pen.lineWidth = 1;
      }
    }
  }

  const words = i => table?.words(ops.index[i]) || data.told[ops.index[i]] || data.functions[Math.floor(ops.call[i] / 3)];

  function told(i) {
    const node = data.labels[ops.node[i]], at = node ? ' on ' + node : '';
    const took = ops.took[i] < 0 ? 'no answer' : `${WORDS[ops.outcome[i]]} after ${duration(ops.took[i])}`;
    return `${words(i)}\nclient ${ops.client[i]}${at}, ${took}\n${moment(ops.from[i])}, #${ops.index[i]}`;
  }

  // The operation at a position of the canvas, if any.
  function operationAt(px, py) {
    const [first, last] = seen(), {latency} = tracks;
    let best = -1, nearest = 5;
    const node = tracks.nodes.findIndex(({y, height}) => py >= y && py < y + height);
    if (node >= 0) {
      for (let i = first; i < last; i++) {
        const [y, lane] = laneOf(i);
        if (py < y || py >= y + lane || !passes(i)) continue;
        const distance = Math.max(x(ops.from[i]) - px, px - x(end(i)), 0);
        if (distance < nearest) [best, nearest] = [i, distance];
      }
    }
    return best;
  }

  function show(event) {
    const px = event.offsetX, py = event.offsetY;
    const i = ops ? operationAt(px, py) : -1;
    const inside = ([x, y, width, height]) => px >= x && px <= x + width && py >= y && py <= y + height;
    const spot = spots.findLast(inside);
    tip.textContent = i >= 0 ? told(i) : spot ? spot[4] : '';
    tip.hidden = !tip.textContent;
    canvas.style.cursor = spot && spot[5] ? 'pointer' : 'crosshair';
    tip.style.left = clamp(px + 12, 0, Math.max(width - tip.offsetWidth, 0)) + 'px';
    tip.style.top = canvas.offsetTop + py + 16 + 'px';
  }

  function look(from, to) {
    const span = clamp(to - from, Math.min(data.stamped ? 1000 : 10, data.end), Math.max(data.end, 1));
    from = clamp((from + to - span) / 2, 0, Math.max(data.end - span, 0));
    view = [from, from + span];
    draw();
    table?.update();
    // For a reload. Browsers limit how often this is done.
    clearTimeout(saving);
    saving = setTimeout(() => history.replaceState({view, end: data.end}, ''), SAVE_MS);
  }
  // Shows an anomaly or a test, with the same time again on either side.
  function zoomTo({from, to}) {
    const around = Math.max(to - from, data.stamped ? 2e6 : 10);
    look(from - around, to + around);
  }
  const move = part => look(...view.map(edge => edge + part * (view[1] - view[0])));
  const zoom = (factor, at = (view[0] + view[1]) / 2) => look(at - (at - view[0]) * factor, at + (view[1] - at) * factor);
  const actions = {in: () => zoom(0.5), out: () => zoom(2), left: () => move(-0.3), right: () => move(0.3), all: () => look(0, data.end)};
  const keys = {'+': 'in', '=': 'in', '-': 'out', ArrowLeft: 'left', ArrowRight: 'right', 0: 'all', Home: 'all'};

  for (const button of document.querySelectorAll('[data-do]')) button.onclick = actions[button.dataset.do];
  canvas.onkeydown = event => {
    const action = actions[keys[event.key]];
    if (!action || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    action();
  };
  // The wheel scrolls the page; with a modifier key it zooms.
  canvas.addEventListener('wheel', event => {
    if (event.ctrlKey || event.metaKey) zoom(event.deltaY > 0 ? 1.25 : 0.8, ns(event.offsetX));
    else if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) move(event.deltaX / (right - left));
    else return;
    event.preventDefault();
  }, {passive: false});
  let begun = null, clicking = 0, saving = 0;
  canvas.onpointerdown = event => {
    begun = event.button === 0 && event.offsetX >= left ? event.offsetX : null;
    if (begun !== null) canvas.setPointerCapture(event.pointerId);
    tip.hidden = true;
  };
  canvas.onpointermove = event => {
    if (begun === null) return show(event);
    const [from, to] = [begun, clamp(event.offsetX, left, right)].sort((a, b) => a - b);
    Object.assign(pick.style, {left: from + 'px', width: to - from + 'px', height: canvas.clientHeight + 'px'});
    pick.hidden = to - from < 5;
  };
  canvas.onpointerup = event => {
    const from = begun, to = clamp(event.offsetX, left, right);
    begun = null;
    pick.hidden = true;
    if (from !== null && Math.abs(to - from) >= 5) return look(...[ns(from), ns(to)].sort((a, b) => a - b));
    const spot = spots.findLast(([x, y, width, height, , id]) => id && to >= x && to <= x + width && event.offsetY >= y && event.offsetY <= y + height);
    const clicked = ops ? operationAt(to, event.offsetY) : -1;
    // Both scroll the page, so they wait for a second click.
    clearTimeout(clicking);
    clicking = setTimeout(() => {
      if (clicked >= 0) table?.select(clicked);
      else if (spot) location.hash = spot[5];
    }, DOUBLE_CLICK_MS);
  };
  canvas.onpointerleave = () => tip.hidden = true;
  canvas.ondblclick = () => {
    clearTimeout(clicking);
    actions.all();
  };
  for (const link of document.querySelectorAll('[data-anomaly], [data-zoom]')) {
    const target = link.dataset.anomaly || link.dataset.zoom;
    link.onclick = () => {
      table?.clear();
      zoomTo([...data.anomalies, ...data.executions].find(({id}) => id === target));
    };
  }
  // A short test would vanish behind a long start.
  const first = [...data.executions, ...data.anomalies, ...data.faults].reduce((least, {from}) => Math.min(least, from), data.end);
  if (data.executions.length && first > data.end / 2 && first < data.end) view[0] = first - (data.end - first) / 10;
  if (history.state?.end === data.end) view = history.state.view;
  pick.hidden = tip.hidden = true;
  new ResizeObserver(() => canvas.clientWidth !== width && draw()).observe(canvas);
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', draw);
  draw();
  try {
    ops = await unpack();
  } catch (error) {
    document.querySelector('.axis .note').textContent = `This browser cannot unpack the operations (${error.message}); a current one shows them.`;
  }
  if (ops) {
    const rows = new Map(), cited = new Set(data.anomalies.flatMap(anomaly => anomaly.events));
    ops.index.forEach((index, i) => cited.has(index) && rows.set(index, i));
    for (const anomaly of data.anomalies) {
      anomaly.rows = anomaly.events.filter(index => rows.has(index)).map(index => rows.get(index));
      if (data.stamped || !anomaly.rows.length) continue;
      anomaly.from = Math.min(...anomaly.rows.map(i => ops.from[i]));
      anomaly.to = Math.max(...anomaly.rows.map(end));
    }
  }
  if (ops && document.getElementById('rows')) {
    const restrict = mask => {
      passing = mask;
      draw();
    };
    const timeline = {outcomes: WORDS, view: () => view, all: actions.all, zoomTo, restrict, end, moment, duration};
    table = historyTable(await inflate(data.rows).json(), ops, data, timeline);
  }
  draw();
  canvas.dataset.ready = ops ? data.count : 'no operations';
})();
