// The plugin of `ordeal test` for Jest 27 and later: reports when each test runs, and runs only the selected ones.
//
// Every process of Node loads it. Jest's options would replace the project's own setup files and reporters, so it wraps
// two modules instead when Jest requires them, and does nothing anywhere else.
"use strict";

const fs = require("fs");
const Module = require("module");
const path = require("path");
const { performance } = require("perf_hooks");

const RUNNER = /jest-circus\/(build\/)?runner(\.js)?$/;
const SEQUENCER = /@jest\/test-sequencer(\/build\/index\.js)?$/;
const WRAPPED = Symbol("ordeal");

const now = () => performance.timeOrigin + performance.now();
const fileOf = (testPath, config) => path.relative(config.cwd, testPath);
const readSelection = () => JSON.parse(fs.readFileSync(path.join(__dirname, "selection.json"), "utf8"));

function report(test) {
  try {
    fs.appendFileSync(path.join(__dirname, "tests.jsonl"), JSON.stringify(test) + "\n");
  } catch (error) {
    // The tests may run as a user who cannot write there. Without a report, the whole suite is repeated.
  }
}

// Gives each test below a block of `describe` a name of its own. Jest allows equal titles.
function nameTests(block, prefix, names, taken) {
  for (const child of block.children) {
    const title = `${prefix} > ${child.name}`;
    if (child.children) {
      nameTests(child, title, names, taken);
    } else {
      taken.set(title, (taken.get(title) || 0) + 1);
      names.set(child, taken.get(title) > 1 ? `${title} #${taken.get(title)}` : title);
    }
  }
}

// When the last test of this process has ended. Loading a file, and the hooks `beforeAll`, belong to the next one.
let idleSince;

// Returns the handler of the events of one file.
function handlerFor(file) {
  const selection = readSelection();
  const names = new Map();
  const bodies = new Map();
  idleSince = idleSince || now();
  const beginnings = new Map();
  return (event, state) => {
    if (event.name === "run_start") {
      nameTests(state.rootDescribeBlock, file, names, new Map());
      for (const [test, name] of names) {
        if (selection && (selection.file !== file || ![null, name].includes(selection.test))) {
          test.mode = "skip";
        }
      }
    } else if (event.name === "test_start") {
      beginnings.set(event.test, idleSince);
    } else if (event.name === "test_fn_start") {
      bodies.set(event.test, now());
    } else if (event.name === "test_done") {
      const { test } = event;
      idleSince = now();
      // A test whose hook has failed has no body.
      const times = { began: beginnings.get(test), body: bodies.get(test) || idleSince, ended: idleSince };
      report({ file, name: names.get(test), ...times, failed: test.errors.length > 0 });
    }
  };
}

function wrapRunner(exported) {
  const run = exported.default || exported;
  const wrapped = (globalConfig, config, environment, runtime, testPath, ...rest) => {
    const handle = handlerFor(fileOf(testPath, config));
    const own = environment.handleTestEvent;
    environment.handleTestEvent = (event, state) => {
      handle(event, state);
      return own && own.call(environment, event, state);
    };
    return run(globalConfig, config, environment, runtime, testPath, ...rest);
  };
  return exported.default ? { __esModule: true, default: wrapped } : wrapped;
}

function patchSequencer({ prototype }) {
  if (!prototype || prototype[WRAPPED]) {
    return;
  }
  prototype[WRAPPED] = true;
  const sort = prototype.sort;
  prototype.sort = function (tests) {
    const selection = readSelection();
    const selected = tests.filter((test) => !selection || fileOf(test.path, test.context.config) === selection.file);
    // A script may run Jest several times. Without any file it would fail, so one is loaded and skipped.
    return sort.call(this, selected.length > 0 ? selected : tests.slice(0, 1));
  };
  // Jest orders the files by their last results, but requests are found again by their order.
  prototype.cacheResults = () => {};
}

const load = Module._load;
Module._load = function (request) {
  const exported = load.apply(this, arguments);
  if (SEQUENCER.test(request)) {
    patchSequencer(exported.default || exported);
  }
  return RUNNER.test(request) ? wrapRunner(exported) : exported;
};
