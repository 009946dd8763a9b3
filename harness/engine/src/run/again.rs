//! `--again`: a run that asks whether the races of an earlier one still go wrong.

use std::path::Path;
use std::time::Duration;

use ordeal_core::{Anomaly, BrokenPair, Share};
use ordeal_planner::RunRequest;
use ordeal_runner::RunDir;

use crate::error::{Result, usage};
use crate::files::saved::read_verdict;
use crate::quote::argument;

const TRIES_MIN: u32 = 20;
/// The run adds the races that its load lacks, so that can be short.
const LOAD: Duration = Duration::from_secs(1);

/// Completes a request, so that it races only the broken pairs of this run.
pub fn request(run: &Path, request: RunRequest) -> Result<RunRequest> {
    let dir = RunDir::open(run);
    let verdict = read_verdict(&dir)?;
    let anomalies = verdict.judgement.findings.iter().flat_map(|finding| &finding.anomalies);
    let pairs: Option<Vec<_>> = anomalies.map(broken_pair).collect();
    let Some(pairs) = pairs.filter(|pairs| !pairs.is_empty()) else {
        return usage(format!(
            "--again needs a run whose violations are all races of a file of requests; repeat this one with `--plan {}`",
            argument(dir.plan())
        ));
    };
    Ok(RunRequest {
        plan: Some(dir.plan()),
        again: Some(pairs),
        faults: Some("none".to_owned()),
        duration: request.duration.or(Some(LOAD)),
        ..request
    })
}

fn broken_pair(anomaly: &Anomaly) -> Option<BrokenPair> {
    let (pair, earlier) = anomaly.recurring_pair()?;
    Some(BrokenPair { pair: pair.to_owned(), tries: tries(earlier)?, is_steered: anomaly.race.is_some() })
}

/// So many tries without a recurrence exclude the lowest rate that the earlier ones allow.
fn tries(earlier: Share) -> Option<u32> {
    let (lowest, _) = earlier.interval();
    (TRIES_MIN..=u16::MAX.into()).find(|&runs| Share { hits: 0, runs }.interval().1 < lowest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rare_race_needs_more_tries() {
        let of = |hits, runs| tries(Share { hits, runs });
        assert_eq!([of(6, 6), of(2, 36), of(0, 0)], [Some(TRIES_MIN), Some(194), None]);
    }
}
