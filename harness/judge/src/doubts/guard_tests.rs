//! Tests each condition under which a doubt arises, matters and covers a finding.

use ordeal_core::{Event, HarnessEvent, Phase};
use serde_json::{Value, json};

use super::detect::{self, Stage};
use super::tests::word;
use super::*;

fn finding(verdict: Verdict) -> Finding {
    let mut finding = Finding::new("checker", verdict, "");
    if verdict == Invalid {
        finding.anomalies.push(Anomaly::new("lost", "It is lost.".to_owned(), Vec::new()));
    }
    finding
}

/// The verdicts that a doubt leaves of one finding, followed by that of its own.
fn applied(doubt: &Doubt, subject: Subject, verdict: Verdict) -> Vec<Verdict> {
    let mut findings = vec![(subject, finding(verdict))];
    doubt.apply(&mut findings, &History::default(), &|_| None);
    findings.iter().map(|(_, finding)| finding.verdict).collect()
}

fn event(f: &str, value: Value) -> Event {
    Event { f: f.to_owned().into(), value, ..HarnessEvent::Interrupted.at(0) }
}

#[test]
fn a_row_covers_only_its_subjects_and_verdicts() {
    let surplus = Doubt::SurplusAnswer { node: String::new(), answer: String::new() };
    for (doubt, subject, verdict, expected) in [
        (&Doubt::Session, Load, Invalid, &[][..]),
        (&Doubt::Session, Answers, Invalid, &[Invalid]),
        (&Doubt::NoFinalReads, Recovery, Valid, &[]),
        (&Doubt::NoFinalReads, Recovery, Invalid, &[Invalid]),
        (&Doubt::NoFinalReads, Answers, Valid, &[Valid]),
        (&Doubt::Machine, Crashes, Invalid, &[Unknown]),
        (&Doubt::Machine, Crashes, Valid, &[Valid]),
        (&Doubt::Machine, Answers, Invalid, &[Invalid]),
        (&Doubt::Speed, Answers, Invalid, &[Invalid]),
        (&Doubt::Speed, Deadline, Invalid, &[Unknown]),
        (&Doubt::CrashTest, Answers, Vacuous, &[]),
        (&Doubt::CrashTest, Answers, Valid, &[Valid]),
        (&surplus, Answers, Invalid, &[Unknown, Unknown]),
        (&surplus, Crashes, Invalid, &[Invalid, Unknown]),
    ] {
        assert_eq!(applied(doubt, subject, verdict), expected, "{doubt:?} {subject:?} {verdict:?}");
    }
}

#[test]
fn some_doubts_matter_only_beside_some_verdicts() {
    for (doubt, expected) in [
        (Doubt::Caveat { why: String::new() }, [false, false, true]),
        (Doubt::Unconfirmed { anomaly: String::new() }, [true, true, false]),
        (Doubt::Unreadable(Unreadable::LastLine), [true, false, false]),
        (Doubt::Unreadable(Unreadable::SavedResult { check: String::new() }), [true; 3]),
        (Doubt::Unfinished(Unfinished::Interrupted), [true; 3]),
    ] {
        let has_own_finding = |verdict| applied(&doubt, Answers, verdict).len() == 2;
        assert_eq!([Valid, Unknown, Invalid].map(has_own_finding), expected, "{doubt:?}");
    }
}

#[test]
fn the_end_of_a_run_decides_its_doubts() {
    let [load, reads, stop] =
        [Phase::Load, Phase::FinalReads, Phase::Stop].map(|it| HarnessEvent::Phase(it).at(0));
    let interrupted = HarnessEvent::Interrupted.at(0);
    let failed = HarnessEvent::Failed("no memory".to_owned()).at(0);
    let stopped = HarnessEvent::StoppedAtViolation { anomaly: "lost".to_owned() }.at(0);
    let exit = |is_full: bool| event("node-exited", json!({ "node": "n1", "disk_full": is_full }));
    for (events, stage, expected) in [
        (vec![&load], Stage::InProgress, ""),
        (vec![&load], Stage::Ended, "machine, no final reads, cut short"),
        (vec![&reads], Stage::Ended, "machine, cut short"),
        (vec![&reads, &stop, &load], Stage::Ended, ""),
        (vec![&load, &failed, &stop], Stage::Ended, "machine, no final reads, failed"),
        (vec![&load, &interrupted, &reads, &failed], Stage::Ended, "no final reads, interrupted"),
        (vec![&stopped, &reads, &interrupted], Stage::Ended, "stopped"),
        (vec![&stopped, &reads, &stop], Stage::Ended, "unconfirmed"),
        (vec![&exit(false), &reads, &stop], Stage::Ended, ""),
        (vec![&exit(true), &exit(false), &reads, &stop], Stage::Ended, "machine"),
    ] {
        let events = Vec::from_iter(events.into_iter().cloned());
        let name = |doubt: &Doubt| if let Doubt::Unfinished(how) = doubt { word(how) } else { word(doubt) };
        assert_eq!(Vec::from_iter(detect::of_end(&events, stage).iter().map(name)).join(", "), expected);
    }
}

#[test]
fn only_garbled_evidence_is_unreadable() {
    for (event, expected) in [
        (HarnessEvent::Phase(Phase::Load).at(0), false),
        (event("phase", json!(7)), true),
        (event("own-fault", json!(7)), false),
        (event("assertion", json!({})), true),
        (event("assertion", json!({ "result": null })), false),
        (event("assertion", json!(7)), false),
    ] {
        let history = History { events: vec![event], truncated: None };
        assert_eq!(detect::unreadable(&history, &Vec::new()).is_some(), expected, "{:?}", history.events);
    }
}

#[test]
fn only_a_saved_pass_with_anomalies_contradicts_itself() {
    let with_anomaly = |verdict| Finding { verdict, ..finding(Invalid) };
    for (subject, finding, expected) in [
        (Check, with_anomaly(Valid), true),
        (Check, with_anomaly(Unknown), false),
        (Check, with_anomaly(Invalid), false),
        (Check, finding(Valid), false),
        (Answers, with_anomaly(Valid), false),
    ] {
        let findings = vec![(subject, finding)];
        assert_eq!(detect::unreadable(&History::default(), &findings).is_some(), expected, "{findings:?}");
    }
}
