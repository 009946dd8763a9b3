use ordeal_os::secrets::{self, NamedValue};
use ordeal_report::Style;

use super::*;

fn report(symptoms: &[&str]) -> Report {
    let finding = |symptom: &&str| Finding {
        section: Section { title: (*symptom).to_owned(), ..Section::default() },
        signatures: vec![Signature {
            symptom: Symptom {
                anomaly: symptom.split(": ").next().unwrap().to_owned(),
                fatal_line: symptom.split_once(": ").map(|(_, line)| line.to_owned()),
            },
            impacts: [Impact::UnsyncedLost].into(),
        }],
        rule: None,
        cases: 2,
    };
    Report {
        rules: Some(Vec::new()),
        findings: symptoms.iter().map(finding).collect(),
        ..Report::new("9 runs".to_owned(), "Some fail.".to_owned(), Exit::Valid)
    }
}

fn with_rules(symptoms: &[&str]) -> Report {
    let result = |rule: &str, outcome| RuleResult { rule: rule.to_owned(), outcome };
    let broken = |name: &str| RuleOutcome::Broken {
        anomalies: vec![name.to_owned()],
        count: 3,
        cause: Default::default(),
    };
    let rules = vec![
        result("Locks expire", RuleOutcome::NotTested { reason: "no lease".to_owned() }),
        result("Reads are fresh", RuleOutcome::Held { evidence: "in 9 runs".to_owned() }),
        result("Nothing is lost", broken("lost")),
        result("Nodes stay up", broken("crash")),
    ];
    Report { rules: Some(rules), ..report(symptoms) }
}

#[test]
fn each_rule_stands_once_with_its_causes_between_two_lines_with_the_verdict() {
    let conclusion = with_rules(&["crash: a", "crash: b"]).conclude(&BTreeSet::new(), true);
    let expected = "\
INVALID  Tried 9 runs.

  result      Some fail.

  ✗ Nodes stay up  crash × 4
      crash: a
      to accept: --known 'crash: a'

      crash: b
      to accept: --known 'crash: b'

  ✗ Nothing is lost  lost × 3
      The runs that broke it also broke a rule above.

  ✓ Reads are fresh  in 9 runs
  ? Locks expire
      Not tested: no lease

INVALID  Tried 9 runs.
";
    // Where the notes stand is the business of the list.
    let words = |text: &str| Vec::from_iter(text.lines().map(|line| line.replace(' ', "")));
    assert_eq!(words(&conclusion.text(Style::default())), words(expected));
}

#[test]
fn the_last_line_agrees_with_the_exit_code_and_known_violations_stay_broken() {
    let known = BTreeSet::from(["crash".parse().unwrap()]);
    for (is_finished, exit, word) in [(true, Exit::Valid, "VALID"), (false, Exit::Undecided, "UNKNOWN")] {
        let conclusion = with_rules(&["crash: a"]).conclude(&known, is_finished);
        let text = conclusion.text(Style { colours: false, width: Some(80) });
        assert_eq!(conclusion.exit, exit);
        assert!(text.ends_with(&format!("\n{word}  Tried 9 runs. Accepted 1 known violation.\n")), "{text}");
        assert!(
            text.contains("✗ Nodes stay up (known)") && text.contains("✗ Nothing is lost (known)"),
            "{text}"
        );
    }
}

#[test]
fn the_printed_flag_makes_exactly_that_failure_known() {
    for (symptom, flag, other) in [
        ("crash: fatal error: fault", "crash: fatal error: fault", "crash: out of range"),
        ("lost-element", "lost-element after unsynced-lost", "lost-element after link-cut"),
        ("exit code 1: …", "exit code 1 after unsynced-lost", "exit code 2"),
        ("crash: e2big 12", "crash after unsynced-lost", "crash after link-cut"),
    ] {
        let text = report(&[symptom]).conclude(&BTreeSet::new(), true).text(Style::default());
        assert!(text.contains(&format!("to accept: --known '{flag}'\n")), "{text}");
        let known = |text: &str| BTreeSet::from([text.parse().unwrap()]);
        assert_eq!(report(&[symptom]).exit(&known(flag), true), Exit::Valid);
        assert_eq!(report(&[symptom]).exit(&known(flag), false), Exit::Undecided);
        assert_eq!(report(&[symptom]).exit(&known(other), false), Exit::Violation);
        assert_eq!(report(&[symptom, "hang"]).exit(&known(flag), true), Exit::Violation);
    }
}

#[test]
fn the_printed_flag_matches_whatever_a_node_has_printed() {
    let secret = NamedValue { value: "flag-password".to_owned(), is_secret: true };
    secrets::add([("FLAG_PASSWORD".to_owned(), secret)].into());
    let long = format!("crash: {}", "a long line ".repeat(30));
    for symptom in [
        "crash: \u{1b}[31mfile is empty\u{1b}[0m",
        "crash: two\n::lines\twith  gaps ",
        "crash: \u{202e}it's ##[group] a \\u{1b} \"text\" für \u{200b}you",
        "crash: cannot log in with flag-password",
        "lost after restart",
        "gone:",
        "\u{7}flag-password",
        &long,
    ] {
        let style = Style { colours: false, width: Some(80) };
        let text = report(&[symptom]).conclude(&BTreeSet::new(), true).text(style);
        let flag = text.lines().find_map(|line| line.trim().strip_prefix("to accept: ")).unwrap();
        let words = shlex::split(flag).unwrap_or_else(|| panic!("{text}"));
        let known = BTreeSet::from([words[1].parse().unwrap()]);
        assert_eq!(report(&[symptom]).exit(&known, true), Exit::Valid, "{text}");
        assert_eq!(report(&["crash: out of range"]).exit(&known, true), Exit::Violation, "{text}");
    }
}

#[test]
fn a_known_cause_that_matches_no_violation_is_named() {
    let known = ["lost-element", "lost-elemnt"].map(|text| text.parse().unwrap()).into();
    let conclusion = report(&["lost-element"]).conclude_with(&known, true, |page| {
        assert_eq!(page.remarks, ["No violation matches --known lost-elemnt."]);
    });
    assert_eq!(conclusion.exit, Exit::Valid);
}

#[test]
fn a_known_cause_that_matches_several_violations_is_named_with_their_flags() {
    let known = ["crash", "hang"].map(|text| text.parse().unwrap()).into();
    report(&["crash: no log", "crash: no key", "hang"]).conclude_with(&known, true, |page| {
        let expected = "--known crash matches 2 distinct violations, so it may hide a new one. Their own flags are: \
                        --known 'crash: no key' --known 'crash: no log'";
        assert_eq!(page.remarks, [expected]);
    });
}

#[test]
fn a_rule_that_no_run_has_tested_is_a_skipped_test() {
    let xml = with_rules(&["crash"]).conclude(&BTreeSet::new(), true).junit("ordeal repeat");
    assert!(xml.contains(r#"tests="2" failures="1" errors="0" skipped="1""#), "{xml}");
    assert!(xml.contains(r#"name="not tested: Locks expire"><skipped message="no lease">"#), "{xml}");
}

#[test]
fn no_form_of_the_result_has_a_secret() {
    let secret = "report<password";
    secrets::add([("PASSWORD".to_owned(), NamedValue { value: secret.to_owned(), is_secret: true })].into());
    let mut report = report(&[secret]);
    report.summary = format!("{secret}\n{secret}");
    report.remarks.push(secret.to_owned());
    report.left_out.insert(secret.to_owned());
    let mut html = String::new();
    let conclusion =
        report.conclude_with(&BTreeSet::new(), true, |page| html = page.html(Path::new(""), "repeat", ""));
    for form in [conclusion.junit("ordeal"), html, conclusion.text(Style::default())] {
        assert!(form.contains("****") && !form.contains("password"), "{form}");
    }
}
