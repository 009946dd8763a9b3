//! Every model of `--model`, in Ordeal's format and in Jepsen's, with every flag that changes the meaning of a history.
//!
//! [`rows`] has a few small histories for each model. The cells are derived from them, and checked as files.

mod files;
mod rows;

use std::path::Path;

use ordeal_checkers::{JUDGES, Level, MODELS};
use ordeal_core::Verdict;
use ordeal_engine::error::Error;
use ordeal_engine::event::Events;
use ordeal_formats::Format;

use super::{CheckRequest, Isolation, check};
use files::{Op, Syntax, keyed, operations};
use rows::{ROWS, Row};

/// The flags that only some models take, each with a value. A model must refuse those that its row does not test.
const FLAGS: &[&str] = &[
    "--initial 3",
    "--level serializable",
    "--promise reads=after-write",
    "--strict",
    "--overdraft",
    "--max-versions 1",
    "--max-staleness 1",
    "--lease 1",
];

/// What `ordeal check` answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Valid,
    Invalid,
    Undecided,
    Refused,
}
use Answer::{Invalid, Refused, Undecided, Valid};

/// The request for these flags. Durations are in milliseconds.
fn request(path: &Path, model: &str, flags: &str) -> CheckRequest {
    // No field is left to its default, so that a new flag must be given a place in this test.
    let mut request = CheckRequest {
        path: path.to_owned(),
        model: Some(model.to_owned()),
        workload: None,
        renamed: Vec::new(),
        format: None,
        initial: None,
        independent: false,
        limits: ordeal_core::Limits::default(),
        shrink_limit_ms: None,
        level: None,
        promise: Vec::new(),
        strict: false,
        overdraft: false,
        max_versions: None,
        max_staleness_ms: None,
        lease_ms: None,
        order: None,
        report: None,
    };
    for flag in flags.split("--").skip(1).map(str::trim) {
        let (name, value) = flag.split_once(' ').unwrap_or((flag, ""));
        match name {
            "workload" => {
                request.model = None;
                request.workload = Some(value.to_owned());
            }
            "as" => request.renamed.push(value.to_owned()),
            "format" => request.format = Some(Format::named(value).unwrap()),
            "initial" => request.initial = Some(value.parse().unwrap()),
            "independent" => request.independent = true,
            "level" if value == "cursor-stability" => {
                request.level = Some(Isolation { level: Level::ReadCommitted, has_stable_cursors: true });
            }
            "level" => {
                request.level =
                    Some(Isolation { level: Level::named(value).unwrap(), has_stable_cursors: false });
            }
            "promise" => request.promise.push(value.to_owned()),
            "strict" => request.strict = true,
            "overdraft" => request.overdraft = true,
            "max-versions" => request.max_versions = Some(value.parse().unwrap()),
            "max-staleness" => request.max_staleness_ms = Some(value.parse().unwrap()),
            "lease" => request.lease_ms = Some(value.parse().unwrap()),
            other => panic!("there is no flag --{other}"),
        }
    }
    request
}

/// Checks cells, and collects those with a wrong answer.
struct Cells {
    dir: tempfile::TempDir,
    wrong: Vec<String>,
}

impl Cells {
    fn new() -> Self {
        Cells { dir: tempfile::tempdir().unwrap(), wrong: Vec::new() }
    }

    fn expect_of_text(&mut self, model: &str, text: &str, flags: &str, allowed: &[Answer]) {
        let path = self.dir.path().join("history");
        std::fs::write(&path, text).unwrap();
        let (answer, why) = match check(&request(&path, model, flags), &Events::new(|_| {}), &|_, _| {}) {
            Ok(judgement) => {
                let answer = match judgement.verdict {
                    Verdict::Valid => Valid,
                    Verdict::Invalid => Invalid,
                    Verdict::Unknown | Verdict::Vacuous => Undecided,
                };
                (answer, Vec::from_iter(judgement.findings.into_iter().map(|it| it.summary)).join("; "))
            }
            Err(Error::Usage(why)) => (Refused, why),
            Err(other) => panic!("{model} {flags}: {other}"),
        };
        // A file that cannot be read is refused too, but then no flag is named.
        let names_flag = flags.split(' ').any(|word| word.starts_with("--") && why.contains(word));
        if !allowed.contains(&answer) || (answer == Refused && !names_flag && !why.contains("starts with")) {
            self.wrong.push(format!("--model {model} {flags}: {answer:?}, not {allowed:?}: {why}\n{text}"));
        }
    }

    fn expect(&mut self, (model, syntax): (&str, Syntax), ops: &[Op], flags: &str, answer: Answer) {
        self.expect_of_text(model, &syntax.text(ops, false), flags, &[answer]);
    }

    /// Checks a history as it is, with other names of its functions, and twice under two keys.
    fn expect_in_every_form(
        &mut self,
        row: &Row,
        syntax: Syntax,
        history: &str,
        flags: &str,
        answer: Answer,
    ) {
        let ops = operations(history);
        self.expect((row.model, syntax), &ops, flags, answer);

        let renamed = Vec::from_iter(ops.iter().map(|op| Op { f: format!("my-{}", op.f), ..op.clone() }));
        let names = String::from_iter(ops.iter().map(|op| format!(" --as my-{0}={0}", op.f)));
        self.expect((row.model, syntax), &renamed, &format!("{flags}{names}"), answer);

        let pairs = syntax.text(&keyed(&[&ops, &ops]), true);
        let answer = if row.has_keys { answer } else { Refused };
        self.expect_of_text(row.model, &pairs, &format!("{flags} --independent"), &[answer]);
    }

    fn check_row(&mut self, row: &Row, syntax: Syntax) {
        self.expect_in_every_form(row, syntax, row.valid, "", Valid);
        self.expect_in_every_form(row, syntax, row.invalid, "", row.worst);
        self.check_keys(row, syntax);
        for &(flag, decided, opposite) in row.flags {
            for (history, answer) in [decided, opposite] {
                self.expect_in_every_form(row, syntax, history, flag, answer);
            }
            // The flag must decide the first history.
            let others =
                Vec::from_iter([Valid, Invalid, Undecided].into_iter().filter(|it| *it != decided.1));
            self.expect_of_text(row.model, &syntax.text(&operations(decided.0), false), "", &others);
        }
        for flag in FLAGS {
            let name = flag.split(' ').next().unwrap();
            if !row.flags.iter().any(|(tested, ..)| tested.starts_with(name)) {
                self.expect((row.model, syntax), &operations(row.valid), flag, Refused);
            }
        }
    }

    /// Keys must be kept apart, whether they are fields or parts of the values.
    fn check_keys(&mut self, row: &Row, syntax: Syntax) {
        if !row.has_keys {
            return;
        }
        let valid = operations(row.valid);
        let invalid = operations(row.invalid);
        let other = operations(row.other_key);
        for (second, answer) in [(&other, Valid), (&invalid, row.worst)] {
            // `stats` counts the operations of all keys together.
            if row.worst == Invalid || answer == Valid {
                let ops = keyed(&[&valid, second]);
                self.expect((row.model, syntax), &ops, "", answer);
                self.expect_of_text(row.model, &syntax.text(&ops, true), "--independent", &[answer]);
            }
        }
        if !row.can_merge {
            let merged = syntax.text(&[valid, other].concat(), false);
            self.expect_of_text(row.model, &merged, "", &[Invalid, Undecided]);
        }
    }

    fn assert_right(self) {
        assert!(self.wrong.is_empty(), "{} cells are wrong:\n{}", self.wrong.len(), self.wrong.join("\n"));
    }
}

#[test]
fn every_model_honours_or_refuses_every_flag_in_both_formats() {
    let registered = Vec::from_iter(MODELS.iter().chain(JUDGES).map(|entry| entry.about.name));
    assert_eq!(Vec::from_iter(ROWS.iter().map(|row| row.model)), registered, "each model needs a row");
    let mut cells = Cells::new();
    for row in ROWS {
        for syntax in [Syntax::Ordeal, Syntax::Jepsen] {
            cells.check_row(row, syntax);
        }
    }
    cells.assert_right();
}

#[test]
fn every_workload_honours_or_refuses_every_flag_in_both_formats() {
    let mut cells = Cells::new();
    for syntax in [Syntax::Ordeal, Syntax::Jepsen] {
        let any = syntax.text(&operations("write 4; read null 4"), false);
        for workload in ordeal_workloads::WORKLOADS {
            for flag in FLAGS.iter().filter(|flag| !flag.starts_with("--promise")) {
                cells.expect_of_text("", &any, &format!("--workload {} {flag}", workload.name), &[Refused]);
            }
        }
        let late = "add 1; 1 read null []; final read null [1]; 1 final read null [1]";
        for (flags, history, answer) in [
            ("register", "write 4; write 5; read null 5", Valid),
            ("register", "write 4; write 5; read null 4", Invalid),
            ("set", "add 1; final read null [1]", Valid),
            ("set", "add 1; add 2; final read null [1]", Invalid),
            ("set --promise reads=stale", late, Valid),
            ("set --promise reads=linearizable", late, Invalid),
            ("lin-kv", "write [1,4] [1,4]; read [1,null] [1,4]; read [2,null] [2,null]", Valid),
            ("lin-kv", "write [1,4] [1,4]; read [1,null] [1,4]; read [2,null] [2,4]", Invalid),
        ] {
            let flags = format!("--workload {flags}");
            let ops = operations(history);
            if flags.ends_with("lin-kv") {
                cells.expect(("", syntax), &ops, &flags, answer);
            } else {
                let keyed = keyed(&[&ops, &ops]);
                cells.expect(("", syntax), &keyed, &flags, answer);
                let pairs = Syntax::Jepsen.text(&keyed, true);
                cells.expect_of_text("", &pairs, &format!("{flags} --independent"), &[answer]);
            }
        }
    }
    cells.assert_right();
}

#[test]
fn nil_and_repeated_arguments_mean_what_the_format_says() {
    let half = r#"txn [["w",1,4],["w",2,7]]; txn [["r",1,null],["r",2,null]] [["r",1,4],["r",2,null]]"#;
    let early = r#"txn [["r",1,null]] [["r",1,null]]; txn [["w",1,4]]; txn [["r",1,null]] [["r",1,4]]"#;
    let mut cells = Cells::new();
    for (model, history, flags, in_ordeals, in_jepsens) in [
        ("register", "write 4; read null 4; read null null", "", Invalid, Undecided),
        ("register", "write 4; read null 4; read null null", "--initial null", Invalid, Invalid),
        ("multi-register", half, "", Invalid, Undecided),
        ("multi-register", half, "--initial null", Invalid, Invalid),
        ("multi-register", early, "", Valid, Valid),
        ("multi-register", early, r#"--initial {"1":0}"#, Invalid, Valid),
        ("list", "append 7 7; read null [7]", "", Invalid, Valid),
        ("list", "append 7 0; read null [7]", "", Valid, Valid),
        ("list", "append 7 3; read null [7]", "", Invalid, Invalid),
        ("versioned-register", "write 5; cas [5,6] [5,6]; read [2,6] [2,6]", "", Invalid, Valid),
        ("lock-exclusivity", "acquire 5 5; release 5; acquire 5 5; 1 failed acquire", "", Invalid, Valid),
    ] {
        cells.expect((model, Syntax::Ordeal), &operations(history), flags, in_ordeals);
        cells.expect((model, Syntax::Jepsen), &operations(history), flags, in_jepsens);
    }
    cells.assert_right();
}

#[test]
fn transactions_of_different_keys_share_no_registers() {
    let write = r#"txn [["w","x",4]]"#;
    let reads = |value: &str| format!(r#"txn [["r","x",null]] [["r","x",{value}]]"#);
    let both = |first: &str, second: &str| format!("{first}; {second}");
    let mut cells = Cells::new();
    for (model, first, second, answer) in [
        ("rw-register", both(write, &reads("4")), reads("null"), Valid),
        ("rw-register", write.to_owned(), reads("4"), Invalid),
        ("list-append", r#"txn [["append","x",4]]"#.to_owned(), reads("[4]"), Invalid),
        // An initial value may explain these.
        ("rw-register", write.to_owned(), reads("0"), Undecided),
        ("multi-register", write.to_owned(), reads("0"), Undecided),
        ("multi-register", reads("1"), reads("2"), Undecided),
    ] {
        let ops = keyed(&[&operations(&first), &operations(&second)]);
        cells.expect_of_text(model, &Syntax::Jepsen.text(&ops, true), "--independent", &[answer]);
    }
    cells.assert_right();
}

#[test]
fn flags_that_a_file_gives_no_meaning_are_not_ignored() {
    let register = Syntax::Ordeal.text(&operations("write [1,4] [1,4]; read [1,null] [1,4]"), false);
    let lists = Syntax::Jepsen.text(&operations(rows::LISTS), false);
    let bank = Syntax::Jepsen.text(&operations(r#"read null {"a":1}"#), false);
    let mut cells = Cells::new();
    for (model, text, flags, answer) in [
        ("register", &*register, "--independent", Valid),
        ("register", &register, "--independent --format ordeal", Refused),
        ("register", "INFO  jepsen.util - 3 :invoke :write 1\n", "--independent", Refused),
        ("queue", "# queue\nenq 7 1 2\n", "--independent", Refused),
        ("causal", "w 1 1\n", "--independent", Refused),
        ("causal", "w(1,1,1,1)\n", "--independent", Refused),
        ("causal", &lists, "--initial []", Valid),
        ("causal", &lists, "--initial [3]", Undecided),
        ("lost-update", &lists, "--initial [3]", Undecided),
        ("bank", &bank, r#"--initial "ten""#, Refused),
    ] {
        cells.expect_of_text(model, text, flags, &[answer]);
    }
    cells.assert_right();
}
