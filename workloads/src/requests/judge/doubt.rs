//! Why a run without a violation is not valid, and what to change.

use ordeal_core::Share;
use ordeal_core::text::{count, listed};

use super::ambiguity::Ambiguity;
use super::analysis::Analysis;
use super::breakdown::Breakdown;
use super::commits::Damage;
use super::masks::{Field, Hidden};
use super::pairs::{Outcome, Pairs};
use super::spec::{Moment, Specification};
use super::suspect::{Suspect, Symptom};
use super::words;
use crate::requests::file::template::written_path;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::terms::RACES_MIN;
use crate::requests::trial::{Exchange, Purpose, Silence, Trial};

/// A number is the place of a request in its file.
pub(super) enum Doubt<'a, 't> {
    NotBegun,
    NotAnswering(&'a Silence),
    Unrecovered(&'a Breakdown<'t>),
    Unsteady(Unsteady),
    Disturbed(&'a Field),
    InvisibleWrite(usize),
    ResetNumber(&'a Field),
    /// The first of so many.
    Unconfirmed(&'a Suspect<'t>, usize),
    /// A fault at a commit has left this key locked or half created.
    Damaged(Damage<'t>),
    Unread(&'a Trial),
    Unreplayed,
    FailingControls(Share),
    FewRaces(String),
}

/// How a service differs from itself, even with one request at a time.
pub(in crate::requests) enum Unsteady {
    Status {
        request: usize,
        statuses: [u16; 2],
    },
    /// Nothing of this read is compared, so that some write has no visible effect.
    Read(usize),
}

impl Unsteady {
    pub(in crate::requests) fn find(spec: &Specification<'_>) -> Option<Self> {
        if let Some((&request, &statuses)) = spec.unstable.first_key_value() {
            return Some(Unsteady::Status { request, statuses });
        }
        invisible_writes(spec).next()?;
        let is_hidden = |read: &usize| spec.hidden(Moment::Early, *read).get(&[][..]) > Some(&Hidden::Words);
        spec.reads().into_iter().find(is_hidden).map(Unsteady::Read)
    }

    /// In words, with its remedy.
    pub(in crate::requests) fn describe(self, file: &RequestFile) -> String {
        match self {
            Unsteady::Status { request, statuses: [one, other] } => format!(
                "`{}` gets {one} or {other} after the same requests, so the service is no specification of itself; turn off \
                 what keys share or what expires, such as a quota, or add `# @settle`",
                file.requests[request].name
            ),
            Unsteady::Read(read) => format!(
                "`{}` answers differently after the same requests, even one at a time, so nothing of it is compared. \
                 Writes may be answered before they are stored; if that is intended, add `# @settle`",
                file.requests[read].name
            ),
        }
    }
}

fn invisible_writes(spec: &Specification<'_>) -> impl Iterator<Item = usize> {
    spec.file.of_kind(Kind::Write).into_iter().filter(|&write| !spec.is_visible(write))
}

/// The names of the writes of a draft that have had no effect. They are left out.
pub(super) fn invisible_drafts(Analysis { spec, terms, .. }: &Analysis<'_>) -> Vec<String> {
    invisible_writes(spec).filter(|_| terms.is_draft).map(|write| spec.file.quoted(write)).collect()
}

/// Why a draft is left out, if it is. Once it has raced, it counts like a file of the user, because its races or the
/// faults may have caused what it shows.
pub(super) fn failure_of_draft(Analysis { spec, trials, terms, .. }: &Analysis<'_>) -> Option<String> {
    let is_untried = trials.all.is_empty() || trials.silence().is_some();
    if !terms.is_draft || is_untried || trials.of_purpose(Purpose::Load).next().is_some() {
        return None;
    }
    let unsteady = Unsteady::find(spec).map(|it| it.describe(spec.file));
    unsteady.or_else(|| spec.dead_read().map(|read| words::dead_read(spec.file, read))).or_else(|| {
        let has_effect = spec.effects.iter().any(|(write, _)| spec.file.requests[*write].kind == Kind::Write);
        let why =
            "no write had an effect on a fresh key; `ordeal target check` with this file shows the answers";
        (!has_effect).then(|| why.to_owned())
    })
}

impl<'a, 't> Doubt<'a, 't> {
    pub(super) fn first(
        analysis: &'a Analysis<'t>,
        unconfirmed: &[&'a Suspect<'t>],
        pairs: &Pairs,
    ) -> Option<Self> {
        let Analysis { spec, unread, unreplayed, trials, terms, .. } = analysis;
        if trials.all.is_empty() {
            return Some(Doubt::NotBegun);
        }
        // Nothing heals a service that Ordeal has not started.
        if let Some(silence) = trials.silence().filter(|_| terms.url.is_some()) {
            return Some(Doubt::NotAnswering(silence));
        }
        if let Some(breakdown) = analysis.breakdown.as_ref().filter(|it| it.lack(terms.patience).is_some()) {
            return Some(Doubt::Unrecovered(breakdown));
        }
        if let Some(unsteady) = Unsteady::find(spec) {
            return Some(Doubt::Unsteady(unsteady));
        }
        if let Some(disturbance) = &spec.disturbance {
            return Some(Doubt::Disturbed(&disturbance.field));
        }
        if let Some(write) = invisible_writes(spec).next().filter(|_| !terms.is_draft) {
            return Some(Doubt::InvisibleWrite(write));
        }
        if let Some(field) = spec.resets.first() {
            return Some(Doubt::ResetNumber(field));
        }
        if let Some(suspect) = unconfirmed.first() {
            return Some(Doubt::Unconfirmed(suspect, unconfirmed.len()));
        }
        if let Some(damage) = Damage::repeated(&Damage::all(analysis)) {
            return Some(Doubt::Damaged(damage));
        }
        if let Some(trial) = unread.first() {
            return Some(Doubt::Unread(trial));
        }
        if !unreplayed.is_empty() {
            return Some(Doubt::Unreplayed);
        }
        let [controls, replays]: [Share; 2] = [Purpose::Control, Purpose::Replay]
            .map(|it| trials.of_purpose(it).map(|it| it.failure.is_some()).collect());
        if replays.hits == 0 && controls.exceeds(replays) {
            return Some(Doubt::FailingControls(controls));
        }
        pairs.named(Outcome::FewRaces).map(Doubt::FewRaces)
    }

    /// The doubt in words, with its remedy.
    pub(super) fn describe(self, analysis: &Analysis<'t>) -> String {
        let Analysis { spec, unread, unreplayed, terms, .. } = analysis;
        let file = spec.file;
        match self {
            Doubt::NotAnswering(Silence { request, attempts, error, .. }) => format!(
                "the service has stopped answering: `{}` failed {attempts} times in a row ({error}). See its log",
                file.requests[*request].name
            ),
            Doubt::Unrecovered(breakdown) => {
                format!("{}; the run ended before it had to recover", words::breakdown(file, breakdown))
            }
            Doubt::NotBegun => "the run ended before its first request".to_owned(),
            Doubt::Unsteady(unsteady) => unsteady.describe(file),
            Doubt::InvisibleWrite(write) => format!(
                "`{}` had no effect that is compared; add a read that shows it, a `# @setup` that it needs, or `# @settle` \
                 if it comes late. If it changes nothing, mark it `# @read`, and if it only works while a job is pending, `# @disabled`",
                file.requests[write].name
            ),
            Doubt::ResetNumber((read, path)) => format!(
                "in `{}`, the number {path} has gone back on many keys. If it only counts until a restart, add \
                 `# @ignore {path}`; otherwise the service loses it",
                file.requests[*read].name,
                path = written_path(path)
            ),
            Doubt::Unconfirmed(suspect, keys) => describe_unconfirmed(analysis, suspect, keys),
            Doubt::Damaged(damage) => damage.describe(file),
            Doubt::Unread(trial) if trial.late.is_empty() => {
                format!("the run ended before {} had been read again", count(unread.len(), "key"))
            }
            Doubt::Unread(trial) => {
                let answer = trial
                    .late
                    .last()
                    .and_then(Exchange::status)
                    .map_or("no answer".to_owned(), |it| format!("the status {it}"));
                let keys = count(unread.len(), "key");
                format!(
                    "{keys} could not be read after the load; key {} got {answer}. See the service's log",
                    trial.key
                )
            }
            Doubt::Unreplayed => format!(
                "the replays for {} have failed, or the time for them ran out; see the service's log, or use a shorter `--for`",
                count(unreplayed.len(), "key")
            ),
            Doubt::Disturbed((read, path)) => format!(
                "in `{}`, {path} varies after the same requests, but only while other keys are busy. Requests on different \
                 keys may disturb each other; if the value may depend on the load, add `# @ignore {path}`, and if it may lag, `# @settle`",
                file.requests[*read].name,
                path = written_path(path)
            ),
            Doubt::FailingControls(controls) => format!(
                "requests failed on {controls} keys that did not race, but only while other keys were busy; see the service's \
                 log, or lower `--concurrency` if it is only overloaded"
            ),
            Doubt::FewRaces(pairs) => {
                let flags = if terms.url.is_some() { "`--keys` and `--for`" } else { "`--for`" };
                let remedy = words::downtime(analysis.trials).unwrap_or_else(|| {
                    format!("raise {flags}, or `--op-timeout` if many requests got no answer")
                });
                if terms.is_again() {
                    return format!(
                        "{pairs} raced too seldom, or without a hold, to show that the race is gone; {remedy}"
                    );
                }
                format!("{pairs} raced fewer than {RACES_MIN} times, which would miss most bugs; {remedy}")
            }
        }
    }
}

fn describe_unconfirmed<'t>(analysis: &Analysis<'t>, suspect: &Suspect<'t>, keys: usize) -> String {
    let Suspect { case, is_late, symptom, ambiguity, .. } = suspect;
    let spec = analysis.spec;
    let fields = case.differences(spec).into_iter().min_by_key(Vec::len).unwrap_or_default();
    let paths =
        Vec::from_iter(fields.iter().chain(&case.reordered_list(spec)).map(|(_, path)| written_path(path)));
    let what = match symptom {
        Symptom::Failure(failed) => format!("has a request that got {}", words::status_of(failed.status())),
        Symptom::Repeat(repeat) => format!("repeats a value in {}", written_path(&repeat.field.1)),
        Symptom::NoOrder if paths.is_empty() => "differs in its answers".to_owned(),
        Symptom::NoOrder => format!("differs in {}", listed(&paths, 3, ", ")),
    };
    let may_need_fault = analysis.terms.has_faults && suspect.fits_no_order();
    let remedy = if let Some(ambiguity) = ambiguity {
        let way_to_accept = match ambiguity {
            Ambiguity::Merged => {
                "The requests were equal. If the service may merge them, give `--known`".to_owned()
            }
            Ambiguity::NewWord(word) => {
                format!("No replay has shown `{word}`. If requests at once may leave that, give `--known`")
            }
            Ambiguity::Recorded => {
                "A write was interrupted. If the service records or reverses such writes, `@ignore` that record".to_owned()
            }
            Ambiguity::Interleaved => {
                "If the items of two requests may alternate, add `# @unordered` for that list".to_owned()
            }
            Ambiguity::Skipped => {
                "One request was refused. If it may leave a gap among places or numbers, add `# @unordered` or `# @ignore` for those"
                    .to_owned()
            }
        };
        &format!("{way_to_accept}, and otherwise add `# @strict`")
    } else if analysis.lacks.iter().any(|lack| lack.sequence.pair() == case.pair()) {
        "The run ended before it had enough tries and replays for that; let it finish"
    } else if may_need_fault && !case.trial.writes.iter().all(Exchange::is_decided) {
        "A write was interrupted, and may be half applied; to see that again, give `--faults kill --for 2m`"
    } else if may_need_fault && *is_late {
        "It was only wrong after the faults; to see that again, give `--faults kill --for 2m`"
    } else {
        "Run longer, or add `# @ignore` if that varies by itself"
    };
    format!(
        "no order explains {}, but that was not confirmed; key {} ({}) {what}. {remedy}",
        count(keys, "key"),
        case.trial.key,
        spec.file.pair_name(case.pair())
    )
}
