//! A new way to choose cases is one file like this. The engine does the rest.

use std::sync::Arc;

use nix::sys::signal::{Signal, raise};
use ordeal_campaign::Shard;
use ordeal_engine::backend::Outcome;
use ordeal_engine::strategy::{self, Case, Scope, Strategy, Threshold};
use ordeal_engine::{Conclusion, Engine, Event, Events, Exit, Options, Run};
use ordeal_planner::RunRequest;

use crate::common::{Folder, words};

const BUGS: [&str; 4] = ["none", "none", "stale-read", "none"];

/// Tries a register with each of these bugs.
struct EachBug(usize);

impl Strategy for EachBug {
    const NAME: &'static str = "each-bug";
    const CONFIRMATION: Threshold = Threshold { failures: 2, attempts: 3 };

    fn scope(&self) -> Scope {
        Scope::new("variant", Some(BUGS.len() as u64))
    }

    fn next(&mut self) -> Option<Case> {
        let line = format!("{} --bug {}", super::RUN, BUGS.get(self.0)?);
        self.0 += 1;
        Some(Case { number: self.0 as u64, backend: Arc::new(Run::of_arguments(&words(&line)[1..])) })
    }
}

/// Runs one of two parts, and interrupts it if the first case passes.
fn run_part(dir: &Folder, part: u32) -> Conclusion {
    let events = Events::new(|event| {
        if let Event::CaseEnded { number: 1, outcome: Outcome::Passed, .. } = event {
            raise(Signal::SIGINT).unwrap();
        }
    });
    let engine = Engine { program: env!("CARGO_BIN_EXE_ordeal").into(), jobs: Some(1), events };
    let mut target = RunRequest::default();
    target.target = Some("memory".to_owned());
    let out = Some(dir.path(&part.to_string()));
    let options = Options { out, shard: Some(Shard { part, parts: 2 }), ..Options::default() };
    strategy::run(&engine, &options, "register".to_owned(), target, EachBug(0)).unwrap()
}

#[test]
fn it_is_interrupted_resumed_sharded_merged_and_reported() {
    ordeal_testing::in_own_process(|| {
        let dir = Folder::new();
        for (part, exit, tried) in [(2, Exit::Valid, 2), (1, Exit::Undecided, 1), (1, Exit::Violation, 2)] {
            let result = run_part(&dir, part);
            let text = result.text(Default::default());
            assert_eq!(result.exit, exit, "{text}");
            assert!(text.ends_with(&format!("  Tried {tried} of 2 variants.\n")), "{text}");
        }
        assert_eq!(dir.json_lines("1/runs.jsonl").len(), 2);
        assert!(dir.read("1/report.html").contains("./3/report.html") && !dir.path("1/1").exists());
        dir.call("merge 2").exits(3);
        let merged =
            dir.call("merge 1 2 --junit junit.xml").exits(1).begins("INVALID  Tried 4 of 4 variants.");
        merged.concludes("1 of 4 variants fail.").prints("`nonlinearizable` in 1 variant, such as 1/3");
        assert!(dir.read("junit.xml").contains("<failure"));
    });
}
