//! Checks histories as other tools and scripts write them. Each gets the right verdict, or a message that names the
//! missing option.

mod syntaxes;

use std::fs::File;
use std::path::Path;

use serde_json::{Value, json};

use crate::common::{Folder, Printed, call, ordeal, words};

/// A history, the options of the check, the expected exit code, and a part of the output.
type Case = (&'static str, &'static str, i32, &'static str);

const LATE: &str = ":add 1 1, :read nil [], :read nil [1]";

const CASES: &[Case] = &[
    // Functions with other names, and unknown ones.
    (":put 1 1, :get nil 2", "--model register", 3, "--as get=read,put=write"),
    (":put 1 1, :get nil 2", "--model register --as get=read,put=write", 1, ""),
    (":write 1 1, :delete nil nil, :read nil nil", "--model register", 3, "`delete` (1 operation)"),
    (":add 1 1, :read nil #{1}, :remove 1 1", "--model set-full", 3, "`remove`"),
    // Information that the file lacks.
    (":read nil 0, :write 1 1, :read nil 1", "--model register", 3, "--initial 0"),
    (":read nil 0, :write 1 1, :read nil 1", "--model register --initial 0", 0, ""),
    (":read nil nil, :write 1 1, :read nil 1", "--model register --initial 0", 0, "1 read returned nil"),
    (":write 1 1, :read nil 1, :read nil nil", "--model register --initial 0", 3, "1 read returned nil"),
    (":write [1 5] [1 5], :write [2 6] [2 6], :read [1 nil] [1 5]", "--model register", 3, "--independent"),
    (":write [1 5] [1 5], :write [2 6] [2 6], :read [1 nil] [1 5]", "--model register --independent", 0, ""),
    // Completions with the value that the server stored.
    (r#":write "a" {:v "a" :n 1}, :read nil {:v "a" :n 1}"#, "--model register", 0, ""),
    (r#":write "a" {:v "a" :n 1}, :read nil {:v "a" :n 2}"#, "--model register", 1, ""),
    (r#":write 1 "OK", :read nil 1"#, "--model register", 0, ""),
    (r#":write 1 "OK", :read nil 2"#, "--model register", 1, ""),
    (":add 1 1, :add 5 1, :read nil [1 5]", "--model set-full", 0, ""),
    (":add 5 1, :add 1 1, :read nil [1]", "--model set-full", 1, "5"),
    (":txn [[:w :x 1]] [[:w :x nil]], :txn [[:r :x nil]] [[:r :x 1]]", "--model rw-register", 0, ""),
    (
        ":txn [[:append :x 1]] [[:append :x [1]]], :txn [[:r :x nil]] [[:r :x [1]]]",
        "--model list-append",
        0,
        "",
    ),
    (":txn [[:r :x nil]] [[:r :x 0]], :txn [[:w :x 1]] [[:w :x 1]]", "--model rw-register", 3, "--initial 0"),
    (":write 1 1, :cas [1 2] false, :read nil 1", "--model register", 0, ""),
    // Promises.
    (LATE, "--model set-full --promise unacknowledged=may-vanish", 0, "1 of them late"),
    (LATE, "--model set-full --promise reads=after-write", 1, "Stale element"),
    (LATE, "--workload set --promise reads=after-write", 1, "Stale element"),
    (LATE, "--workload g-set --promise reads=after-write", 1, "Stale element"),
    (LATE, "--model set-full --strict --promise unacknowledged=may-vanish", 1, "Stale element"),
    (LATE, "--model set-full --strict --promise reads=stale", 2, "leave out one of them"),
    (LATE, "--model set-full --promise reads=fresh", 2, "after-write"),
    (LATE, "--model set-full --promise loss=latest", 2, "use --workload set"),
    (LATE, "--model set-final --promise reads=stale", 2, "--promise does not apply to `set-final`"),
    (LATE, "--workload set --promise speed=2", 2, "only for runs"),
    // Clojure's values.
    (":write #{1 2} #{1 2}, :read nil #{2 1}", "--model register", 0, ""),
    (r#":write :a :a, :read nil "a""#, "--model register", 1, ""),
    (r#":write #"\d+" #"\d+", :read nil #"\d+""#, "--model register", 0, ""),
    (":write 42 42, :read nil 42.0", "--model register", 1, "42.0"),
    (":write 0x1F 0x1F, :read nil 31", "--model register", 0, ""),
    // Isolation levels: a write skew, a long fork, a stale read.
    (SKEW, "--model list-append", 1, "write skew"),
    (
        SKEW,
        "--model list-append --level snapshot-isolation",
        0,
        "serializable is ruled out by G2-item (write skew)",
    ),
    (LOST, "--model rw-register --level snapshot-isolation", 1, "strongest level that holds: causal"),
    (LOST, "--model rw-register --level read-committed", 0, "snapshot-isolation is ruled out by"),
    (FORK, "--model rw-register --level snapshot-isolation", 1, "long fork"),
    (FORK, "--model rw-register --level causal", 0, ""),
    (
        ":append [[:append 1 1]] [[:append 1 1]], :r [[:r 1 nil]] [[:r 1 []]]",
        "--model list-append",
        1,
        "G-single-realtime",
    ),
    (
        ":txn [[:r 1 nil] [:w 2 3]] [[:r 1 nil]], :txn [[:r 2 nil]] [[:r 2 3]]",
        "--model rw-register",
        3,
        "the answer has other steps than the request",
    ),
    // Logs, and eventually consistent counters.
    (
        ":send [[:send 1 :a]] [[:send 1 [0 :a]]], :send [[:send 1 :b]] [[:send 1 [1 :b]]], :poll [[:poll]] [[:poll {1 [[1 :b]]}]]",
        "--model kafka",
        1,
        "lost-write",
    ),
    (
        ":poll [[:poll]] [[:poll {5 [[0 1]]}]], :send [[:send 5 1]] [[:send 5 [0 1]]]",
        "--model kafka",
        1,
        "before anybody",
    ),
    (":read nil {0 7}", "--model bank", 3, "nothing to be compared with"),
    (":add 1 1, :read nil 0, :add 2 2, :read nil 3", "--model pn-counter", 0, ""),
    (":add 1 1, :read nil 0, :add 2 2", "--model pn-counter", 3, "no final read"),
    (
        ":send [[:send 1 5] [:send 1 6]] [[:send 1 [0 5]] [:send 1 [1 6]]], :poll [[:poll]] [[:poll {1 [[0 5]] 2 nil}]]",
        "--model kafka",
        3,
        "1 committed message unseen",
    ),
    (
        "+:txn [[:send 1 5] [:poll]] [[:send 1 [0 5]] [:poll {2 [[0 6]]}]], \
         +:txn [[:send 2 6] [:poll]] [[:send 2 [0 6]] [:poll {1 [[0 5]]}]]",
        "--model kafka",
        1,
        "G1c",
    ),
    // An initial value only excuses what it explains.
    (":cas [0 1] [0 1], :write 0 0, :read nil 0", "--model register", 3, "--initial 0"),
    (r#":read nil "it's", :write 1 1"#, "--model register", 3, r#"--initial '"it'\''s"'"#),
    (":read nil 0, :write 1 1, :write 2 2, :read nil 1", "--model register", 1, "`read 1`"),
    (":read [1 nil] [1 5], :read [2 nil] [2 6]", "--model register --independent", 3, "different values"),
    (
        ":read [1 nil] [1 5], :read [2 nil] [2 6], :read [2 nil] [2 7]",
        "--model register --independent",
        1,
        "key 2",
    ),
    // Answers in an unusual form whose meaning is clear.
    (":read nil nil, :add 2 2, :read nil 2.0", "--model counter-bounds", 0, "2 reads"),
    (":read nil {0 7 1 0}, :read nil {0 6.0 1 1}", "--model bank", 0, ""),
    (":add 1 1, :read nil nil", "--model set-final", 1, "lost"),
    (":add 1 1, :read nil nil", "--model grow-set", 1, ""),
    (":acquire nil true, :acquire nil false", "--model lock", 0, ""),
    (":write 1 1, :cas [2 3] false, :cas [1 4] [1 4]", "--model sequential", 0, ""),
    (":add 1 1, :read nil [1.0]", "--model set-full", 0, ""),
    (":generate nil 1, :generate nil 1.0", "--model unique-ids", 1, ""),
    (
        ":txn [[:append 1 1]] [[:append 1 1]], :txn [[:r 1 nil]] [[:r 1.0 [1.0]]]",
        "--model list-append",
        0,
        "",
    ),
    (
        ":txn [[:r 1 nil] [:w 1 1]] [[:r 1 0.0] [:w 1 1]], :txn [[:r 1 nil]] [[:r 1 1]]",
        "--model rw-register --initial 0.0",
        0,
        "",
    ),
    (":write [1 5] [1 5], :read [1 nil] [1 5.0]", "--workload lin-kv", 0, ""),
    // Answers that are not understood are never valid, and hide no violation that other answers prove.
    (":add 2 2, :read nil 2, :read nil nil", "--model counter-bounds", 3, "returned null"),
    (":add 2 2, :read nil 2, :read nil nil", "--model g-counter", 3, "returned null"),
    (":add 2 2, :read nil :two, :read nil 2", "--model counter-bounds", 3, "whole number"),
    (":add 2 2, :read nil :two, :read nil 1", "--model counter-bounds", 1, ""),
    (":add :two :two, :read nil 2", "--model counter-bounds", 3, "whole number"),
    (":add 1 1, :read nil :all, :read nil []", "--model set-full", 1, "lost"),
    (":add 1 1, :read nil [], :read nil :all", "--model set-full", 3, "must return an array"),
    (":add 1 1, :read nil :all, :read nil []", "--model set-final", 1, "lost"),
    (":add 1 1, :read nil [], :read nil :all", "--model set-final", 3, "must return an array"),
    (
        ":append 1 1, :append 2 2, :read nil :all, :read nil [1 2], :read nil [2 1]",
        "--model log-prefix",
        1,
        "",
    ),
    (":enqueue 1 1, :drain nil :all, :dequeue nil 2", "--model total-queue", 1, "unexpected"),
    (":enqueue 1 1, :drain nil :all, :dequeue nil nil", "--model total-queue", 3, "must return an array"),
    (":append 1 1, :read nil :all, :read nil []", "--model list-append", 1, ""),
    (":append 1 1, :read nil :all, :read nil [1]", "--model list-append", 3, "as an array"),
    (
        ":txn [[:r 1 nil] [:append 2 1]] [[:r 1 :x] [:append 2 1]], :txn [[:r 2 nil]] [[:r 2 []]]",
        "--model list-append",
        1,
        "",
    ),
    (":txn [[:r 1 nil] [:w 2 1]] :done, :txn [[:r 2 nil]] [[:r 2 nil]]", "--model rw-register", 1, ""),
    (
        ":txn [[:r 1 nil] [:w 2 1]] :done, :txn [[:r 2 nil]] [[:r 2 1]]",
        "--model rw-register",
        3,
        "list of steps",
    ),
    (
        ":txn [[:w 2 1]] [[:w 2 1]], :txn [[:r 1 nil]] [], :txn [[:r 2 nil]] [[:r 2 7]]",
        "--model causal",
        1,
        "",
    ),
    (":poll [[:poll]] :none, :poll [[:poll]] [[:poll {5 [[0 1]]}]]", "--model kafka", 1, ""),
    (r#":read nil {0 7}, :read nil {0 "7"}"#, "--model bank", 3, "whole numbers"),
    (":append 5 :first, :poll 0 [[0 5]]", "--model log-offsets", 3, "an offset or null"),
    (":poll [[:poll]] {1 [[0 5]]}", "--model kafka", 3, "must return its steps"),
    (":write 1 1, :read nil 1, :move [[:del 1 2]] [[:del 1 2]]", "--model rw-register", 3, "`move`"),
    (
        ":send [[:send 1 5] [:send 1 6]] [[:send 1 [0 5]] [:send 1 [1 6]]], :poll [[:poll]] [[:poll {1 [[1 6]]}]], \
         :poll [[:poll]] [[:poll]]",
        "--model kafka",
        3,
        "without their results",
    ),
    // Names of Maelstrom and Elle.
    (":read [1 nil] [1 5]", "--workload lin-kv", 1, "key 1"),
    (":broadcast 1 1, :read nil [1]", "--workload broadcast", 0, "set-full"),
    (":broadcast 1 1, :read nil []", "--workload set --as broadcast=add", 1, "lost"),
    (r#":echo "a" {:echo "b"}"#, "--workload echo", 1, "wrong-echo"),
    (LOST, "--workload txn-rw-register --level monotonic-atomic-view", 0, ""),
    (LOST, "--model rw-register --level cursor-stability", 1, "1 lost update"),
    (SKEW, "--model list-append --level cursor-stability", 0, "no lost update"),
];

/// The same for the files in `tests/histories`.
const FILES: &[Case] = &[
    ("set-full-final-reads-disjoint.edn", "--model set-full", 1, "lost"),
    ("kafka-half-a-transaction.edn", "--model kafka", 1, "lost-write"),
    ("kafka-poll-before-commit.edn", "--model kafka", 1, "precommitted-read"),
    ("kafka-tail-never-polled.edn", "--model kafka", 1, "2 unseen"),
    ("register-initial-value-written-later.edn", "--model register", 3, "--initial 0"),
    ("register-no-initial-value-helps.edn", "--model register", 1, "even with the initial value"),
    ("set-full-nil-before-first-add.edn", "--model set-full", 0, ""),
    ("echo-answer-is-the-body.edn", "--workload echo", 0, ""),
    ("counter-early-read-taken-for-final.txt", "--model eventual-counter", 3, "no final read"),
    ("error-of-several-lines.txt", "--model register", 0, ""),
    ("level-repeatable-read.edn", "--model list-append --level repeatable-read", 1, "G2-item"),
    ("rw-anomaly-needs-real-time.edn", "--model rw-register", 1, "-realtime"),
    ("named-and-numbered-clients.jsonl", "--model register", 0, ""),
    ("append-weak-levels.edn", "--model read-committed", 0, ""),
    ("edn-completion-without-f.edn", "--model register", 0, ""),
    ("key-as-vector-jsonl.jsonl", "--model register", 0, ""),
    ("append-info-with-short-reads.edn", "--model list-append", 0, ""),
    ("set-full-read-nil-is-empty.edn", "--model set-full", 0, ""),
    ("jsonl-jepsen-time-minus-one.jsonl", "--model register", 0, ""),
    ("jsonl-stale-hidden-by-file-order.jsonl", "--model register", 1, "sorted by `time`"),
    ("append-session-cycle-plain.edn", "--model list-append --level serializable", 0, ""),
];

const SKEW: &str = "+:txn [[:r 1 nil] [:append 2 1]] [[:r 1 []] [:append 2 1]], \
                    +:txn [[:r 2 nil] [:append 1 1]] [[:r 2 []] [:append 1 1]]";
const LOST: &str =
    "+:txn [[:r 1 nil] [:w 1 1]] [[:r 1 nil] [:w 1 1]], +:txn [[:r 1 nil] [:w 1 2]] [[:r 1 nil] [:w 1 2]]";
const FORK: &str = "+:txn [[:w 1 1]] [[:w 1 1]], +:txn [[:w 2 1]] [[:w 2 1]], \
                    +:txn [[:r 1 nil] [:r 2 nil]] [[:r 1 1] [:r 2 nil]], \
                    +:txn [[:r 1 nil] [:r 2 nil]] [[:r 1 nil] [:r 2 1]]";

/// Operations `:f INPUT OUTPUT`, each by another client, one after another. Those with `+` are concurrent.
fn edn(operations: &str) -> String {
    let (mut begins, mut ends, mut text) = (String::new(), String::new(), String::new());
    for (process, operation) in split(operations, ", :").into_iter().enumerate() {
        let together = operation.starts_with('+');
        let parts = split(operation.trim_start_matches(['+', ':']), " ");
        let [f, input, output] = parts[..] else { panic!("{operation}: {parts:?}") };
        let event = |kind, value| format!("{{:process {process}, :type {kind}, :f :{f}, :value {value}}}\n");
        match together {
            true => {
                begins += &event(":invoke", input);
                ends += &event(":ok", output);
            }
            false => text += &(event(":invoke", input) + &event(":ok", output)),
        }
    }
    begins + &ends + &text
}

/// Splits a text at separators outside brackets and strings.
fn split<'t>(text: &'t str, separator: &str) -> Vec<&'t str> {
    let (mut depth, mut quoted, mut from, mut parts) = (0, false, 0, Vec::new());
    for (at, c) in text.char_indices() {
        match c {
            '"' => quoted = !quoted,
            '[' | '{' if !quoted => depth += 1,
            ']' | '}' if !quoted => depth -= 1,
            _ if depth == 0 && !quoted && at >= from => {
                let rest = &text[at..];
                let ends = rest.starts_with(separator) || (separator.len() > 1 && rest.starts_with(", +:"));
                if ends {
                    parts.push(&text[from..at]);
                    from = at + separator.len().min(2);
                }
            }
            _ => {}
        }
    }
    parts.push(&text[from..]);
    parts
}

#[test]
#[ignore = "long"]
fn histories_of_other_tools_get_the_right_verdict_or_advice() {
    let dir = Folder::new();
    let mut wrong = Vec::new();
    for (operations, options, exit, says) in CASES {
        dir.write("history.edn", edn(operations));
        let printed = dir.call(&format!("check history.edn {options}"));
        if printed.code != Some(*exit) || !printed.both().contains(says) {
            wrong.push(format!("{operations}: expected {exit} and `{says}`: {printed}"));
        }
    }
    assert!(wrong.is_empty(), "{} of {}:\n{}", wrong.len(), CASES.len(), wrong.join("\n"));
}

/// The exit code of checking these events with the same options in each syntax, which must agree.
fn exit_in_every_syntax(events: &[Value], options: &str) -> i32 {
    let mut stamped = events.to_vec();
    for (event, n) in stamped.iter_mut().zip(0..) {
        (event["index"], event["time"]) = (json!(n), json!(n));
    }
    let lines = |events: &[Value]| events.iter().map(|event| format!("{event}\n")).collect::<String>();
    let edn = stamped.iter().map(|event| syntaxes::edn(event, false) + "\n").collect();
    let exits = [edn, json!(stamped).to_string(), lines(&stamped), lines(events)].map(|text| {
        let format = if text == lines(&stamped) { "--format jepsen-json" } else { "" };
        Folder::with(&[("history", &text)]).call(&format!("check history {format} {options}")).code.unwrap()
    });
    assert_eq!(exits, [exits[0]; 4], "{options}: {events:?}");
    exits[0]
}

fn events(f: &str, input: Value, kind: &str, output: Value) -> [Value; 2] {
    [("invoke", input), (kind, output)]
        .map(|(kind, value)| json!({"process": 0, "type": kind, "f": f, "value": value}))
}

#[test]
#[ignore = "long"]
fn a_read_of_nil_means_the_same_in_every_syntax() {
    let history = |reads: Value| {
        let reads =
            reads.as_array().unwrap().iter().flat_map(|read| events("read", Value::Null, "ok", read.clone()));
        Vec::from_iter(events("write", json!(1), "ok", json!(1)).into_iter().chain(reads))
    };
    let start = json!({"process": "nemesis", "type": "info", "f": "phase", "value": "start"});
    for (reads, expected) in
        [(json!([1, null]), 3), (json!([null, null]), 3), (json!([null, 2]), 1), (json!([null]), 3)]
    {
        let history = history(reads);
        assert_eq!(exit_in_every_syntax(&history, "--model register"), expected);
        assert_eq!(exit_in_every_syntax(&history, "--model register --initial null"), 1);
        let of_run = [std::slice::from_ref(&start), &history].concat();
        assert_eq!(exit_in_every_syntax(&of_run, "--model register"), 1);
    }
}

#[test]
fn in_the_format_ordeal_a_read_of_null_shows_an_empty_register() {
    let history = [events("write", json!(1), "ok", json!(1)), events("read", Value::Null, "ok", Value::Null)];
    let stamp = |(mut event, n): (Value, u64)| {
        (event["index"], event["time"]) = (json!(n), json!(n));
        format!("{event}\n")
    };
    let text: String = history.concat().into_iter().zip(0..).map(stamp).collect();
    Folder::with(&[("history", &text)]).call("check history --model register").exits(1);
}

#[test]
fn only_the_error_empty_says_that_a_queue_was_empty() {
    for (error, expected) in [("empty", 1), ("empty reply from server", 3)] {
        let mut history = [
            events("enqueue", json!(1), "ok", json!(1)),
            events("dequeue", Value::Null, "fail", Value::Null),
        ]
        .concat();
        history[3]["error"] = json!(error);
        assert_eq!(exit_in_every_syntax(&history, "--model total-queue"), expected);
    }
}

#[test]
fn whole_floats_are_integers_in_every_syntax() {
    let history =
        [events("enqueue", json!(1), "ok", json!(1)), events("drain", Value::Null, "ok", json!([1.0]))];
    assert_eq!(exit_in_every_syntax(&history.concat(), "--model total-queue"), 0);
}

#[test]
fn the_history_in_a_folder_of_jepsen_is_checked() {
    let store = Folder::with(&[("20260101T000000.000Z/jepsen.log", "")]);
    std::os::unix::fs::symlink(store.path("20260101T000000.000Z"), store.path("latest")).unwrap();
    store.call("check . --model register").exits(2).logs("without a history");
    store.write("latest/history.edn", edn(":write 1 1, :read nil 1"));
    store.call("check . --model register").exits(0);
}

#[test]
fn the_help_of_check_fits_on_a_screen() {
    let help = Printed::of(ordeal(&["check", "--help"]).env("COLUMNS", "100")).exits(0);
    assert!(help.stdout.lines().count() <= 40, "{help}");
}

#[test]
fn stored_histories_get_the_right_verdict_from_a_file_and_from_standard_input() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories");
    assert_eq!(folder.read_dir().unwrap().count(), FILES.len());
    for (file, options, exit, says) in FILES {
        for path in [file, "-"] {
            let mut check = ordeal(&["check", path]);
            check.args(words(options)).current_dir(&folder).stdin(File::open(folder.join(file)).unwrap());
            Printed::of(&mut check).exits(*exit).says(says);
        }
    }
}

#[test]
fn every_workload_of_maelstrom_has_a_checker() {
    for workload in ordeal_targets::maelstrom::WORKLOADS {
        call(&format!("check /dev/null --workload {}", workload.name)).begins("VACUOUS");
    }
}
