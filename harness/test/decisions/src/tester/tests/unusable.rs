//! A suite that cannot be repeated.

use super::*;

#[test]
fn a_suite_that_needs_an_empty_database_is_told_where_to_empty_it() {
    for suite_setup in [None, Some("./migrate".to_owned())] {
        let mut plan = plan(None);
        plan.settings.suite_setup = suite_setup;
        let mut baselines = 0;
        let tested = run_plan(&plan, api_and_store(), |script, _| {
            baselines += u32::from(script.purpose == Purpose::Baseline);
            if baselines == 2 { WRONG } else { PASSES }
        });
        let summary = tested.finding.summary;
        assert_eq!(tested.verdict, Verdict::Unknown);
        assert!(summary.contains("begin their command with one that empties it"), "{summary}");
        assert!(summary.contains("`--setup` cannot do that"), "{summary}");
    }
}
