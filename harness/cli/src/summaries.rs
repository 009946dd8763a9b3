//! The verdict as JSON, and as files for CI systems.

use std::fs::OpenOptions;
use std::io::Write;

use ordeal_core::Verdict;
use ordeal_engine::quote::code_block;
use ordeal_report::{Case, Judged, Length, RuleList, brief, junit_suite, plain_json};
use serde_json::{Value, json};

use crate::args::{Command, Expect, Summaries};
use crate::terminal::{is_quiet, is_verbose, style, warn};

/// The most characters of an error in the summary files.
const ERROR_CHARS: usize = 8_000;

/// The judgement as JSON.
pub(crate) fn json(judged: &Judged<'_>) -> Value {
    let mut judgement = json!(judged.judgement);
    judgement["rules"] = json!(RuleList::of(judged).rules);
    judgement["not_tested"] = json!(ordeal_report::not_tested(judged));
    if let Some(cut) = &judged.history.truncated {
        judgement["cut_off"] = json!(cut);
    }
    if let Some(why) = ordeal_report::headline(judged.judgement) {
        judgement["headline"] = json!(why);
    }
    judgement
}

/// The verdict as text or JSON, for standard output.
pub(crate) fn printed(judged: &Judged<'_>, as_json: bool) -> String {
    in_length(judged, as_json, Length::Full)
}

/// The same at the end of a run, where the text is short.
pub(crate) fn after_run(judged: &Judged<'_>, as_json: bool) -> String {
    in_length(judged, as_json, Length::Short)
}

fn in_length(judged: &Judged<'_>, as_json: bool, length: Length) -> String {
    if as_json {
        plain_json(&format!("{:#}", json(judged))).into_owned() + "\n"
    } else if is_quiet() {
        ordeal_report::verdict_line(judged.judgement)
    } else if is_verbose() {
        ordeal_report::text(judged, style())
    } else {
        let below = judged.dir.and_then(|dir| dir.strip_prefix(std::env::current_dir().ok()?).ok());
        // A command would take `-run` for an option.
        let below = below.filter(|dir| dir.to_string_lossy().starts_with(|first| first != '-'));
        brief(&Judged { dir: below.or(judged.dir), ..*judged }, length, style())
    }
}

/// Writes the summary files. If a violation is expected, that is the only test, so that it agrees with the exit code.
pub(crate) fn write(summaries: &Summaries, judged: &Judged<'_>, expect: Expect) {
    if expect != Expect::Invalid {
        return write_files(summaries, || ordeal_report::junit(judged), || ordeal_report::markdown(judged));
    }
    let verdict = match judged.judgement.verdict {
        Verdict::Invalid => Verdict::Valid,
        Verdict::Valid => Verdict::Invalid,
        undecided @ (Verdict::Unknown | Verdict::Vacuous) => undecided,
    };
    let case = Case {
        name: "a violation is found".to_owned(),
        verdict,
        summary: format!("expected a violation, but the verdict is {}", judged.judgement.verdict.as_str()),
        details: ordeal_report::headline(judged.judgement).unwrap_or_default(),
    };
    let junit = || junit_suite("ordeal --expect invalid", None, &[case]);
    write_files(summaries, junit, || ordeal_report::markdown(judged) + "\nA violation was expected.\n");
}

/// Writes the summary files of a command that ended without a verdict.
pub(crate) fn write_error(command: &Command, error: &anyhow::Error) {
    let Some(summaries) = command.summaries() else { return };
    let details: String = ordeal_os::secrets::mask(&format!("{error:#}")).chars().take(ERROR_CHARS).collect();
    if let Some(file) = &summaries.error_file {
        // Without it, the campaign quotes the output.
        let _ = std::fs::write(file, &*ordeal_report::plain(&details));
    }
    let page = format!("## No verdict\n\n{}", code_block(&details));
    let summary = details.lines().next().unwrap_or_default().to_owned();
    let case = Case { name: "a verdict is reached".to_owned(), verdict: Verdict::Unknown, summary, details };
    write_files(summaries, || junit_suite("ordeal", None, &[case]), || page);
}

/// Writes the summary files. A failure does not change the verdict, so it is only a warning.
pub(crate) fn write_files(
    summaries: &Summaries,
    junit: impl FnOnce() -> String,
    markdown: impl FnOnce() -> String,
) {
    let junit = summaries.junit.as_ref().map(|file| (file, std::fs::write(file, junit())));
    let markdown = summaries.markdown.as_ref().map(|file| {
        // Several runs of a CI job may share this file.
        let opened = OpenOptions::new().create(true).append(true).open(file);
        (file, opened.and_then(|mut page| page.write_all(markdown().as_bytes())))
    });
    for (file, written) in junit.into_iter().chain(markdown) {
        if let Err(error) = written {
            warn(&format!("ordeal: cannot write {}: {error}", file.display()));
        }
    }
}
