//! Repeats a result of faster runs at normal speed.

use std::path::{Path, PathBuf};

use ordeal_campaign::Share;

use super::{Campaign, Job, Next, Ran, carry_out, discard, log};

/// The number of runs. They mostly wait, so they run at the same time.
const RUNS: u32 = 4;

/// How a plan did at normal speed.
pub(crate) struct Confirmed {
    pub(crate) share: Share,
    /// The directory of a failing run.
    pub(crate) run: Option<PathBuf>,
    pub(crate) interrupted: bool,
}

impl Confirmed {
    /// The result in words.
    pub(crate) fn words(&self) -> String {
        match self.share {
            Share { runs: 0, .. } => "not confirmed at normal speed: no run came to a verdict".to_owned(),
            Share { hits: 0, runs } => format!(
                "not reproduced in {runs} runs at normal speed; the violation is real, but may need a slower machine"
            ),
            share => format!("at normal speed, {share} runs fail"),
        }
    }
}

/// Runs the plan in this file at normal speed, in directories whose paths begin with `prefix`. `jobs`: the most parallel
/// runs.
pub(crate) fn confirm(
    plan: &Path,
    anomaly: &str,
    prefix: &Path,
    jobs: Option<u16>,
) -> anyhow::Result<Confirmed> {
    let confirmed = Confirmed { share: Share { hits: 0, runs: 0 }, run: None, interrupted: false };
    let mut campaign = Confirmation { plan, anomaly, prefix, begun: 0, confirmed };
    let interrupted = carry_out(&mut campaign, jobs.or(Some(RUNS as u16)))?;
    Ok(Confirmed { interrupted, ..campaign.confirmed })
}

struct Confirmation<'a> {
    plan: &'a Path,
    anomaly: &'a str,
    prefix: &'a Path,
    begun: u32,
    confirmed: Confirmed,
}

impl Campaign for Confirmation<'_> {
    type Id = ();

    fn next(&mut self) -> anyhow::Result<Next<()>> {
        if self.begun == RUNS {
            return Ok(Next::Done);
        }
        self.begun += 1;
        let mut out = self.prefix.as_os_str().to_owned();
        out.push(format!("-normal-{}", self.begun));
        // It may be left from a campaign that was killed.
        discard(out.as_ref());
        let arguments =
            vec!["--plan".into(), self.plan.into(), format!("--stop-at-violation={}", self.anomaly).into()];
        Ok(Next::Run(Job { id: (), arguments, out: out.into() }))
    }

    fn speed(&self, (): &()) -> Option<u32> {
        Some(1)
    }

    fn ended(&mut self, (): (), out: &Path, interrupted: bool) -> anyhow::Result<()> {
        let Confirmed { share, run, .. } = &mut self.confirmed;
        let fails = Ran::read(out).map(|ran| ran.anomalies.iter().any(|anomaly| anomaly == self.anomaly));
        share.hits += u32::from(fails == Some(true));
        share.runs += u32::from(fails.is_some_and(|fails| fails || !interrupted));
        if fails == Some(true) && run.is_none() {
            let _ = std::fs::remove_file(log(out));
            *run = Some(out.to_owned());
        } else {
            discard(out);
        }
        Ok(())
    }
}
