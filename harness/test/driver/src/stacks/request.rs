//! What a user asks of `ordeal test`, and what its parts and continuations must have in common.

use ordeal_engine::campaign::Options;
use ordeal_engine::campaign::results::Format;
use ordeal_engine::campaign::tested::Subject;
use ordeal_engine::error::Result;
use ordeal_engine::pool::Engine;
use ordeal_engine::run::RunOptions;
use ordeal_planner::RunRequest;

use super::results::Stacks;
use super::settings;

pub struct TestRequest {
    pub run: RunRequest,
    pub run_options: RunOptions,
    pub options: Options,
}

impl TestRequest {
    /// Whether its result is more than the verdict of one run.
    pub fn is_campaign(&self, engine: &Engine) -> bool {
        let is_continuation = self.options.out.as_deref().is_some_and(|out| Stacks::KIND.is_in(out));
        is_continuation || self.has_campaign_options(engine)
    }

    pub(super) fn has_campaign_options(&self, engine: &Engine) -> bool {
        let has_several_jobs = engine.jobs.is_some_and(|jobs| jobs > 1);
        has_several_jobs || self.options.shard.is_some() || !self.options.known.is_empty()
    }

    /// What is tested: the target with its files, and every setting that changes what a run means.
    pub(super) fn subject(&self, engine: &Engine) -> Result<Box<Subject>> {
        let mut run = self.run.clone();
        // The digests and the settings need the same plan each time.
        run.seed = Some(0);
        let settings = settings::of_plan(&ordeal_planner::resolve(&run)?.plan)?;
        Ok(Box::new(Subject { settings, ..Subject::of(run, &engine.program) }))
    }

    /// The main arguments, which name the test in its results.
    ///
    /// A further flag needs no place here, because [`TestRequest::subject`] compares the whole plan.
    pub(super) fn main_arguments(&self) -> String {
        let run = &self.run;
        let flags = [
            ("--faults", run.faults.as_slice()),
            ("--in", run.suite_in.as_slice()),
            ("--setup", run.suite_setup.as_slice()),
            ("--refusal", &run.suite_refusals),
            ("--promise", &run.promise),
            ("--option", &run.options),
            ("--services", &run.services),
            ("--without", &run.without),
            ("--", run.load.as_slice()),
        ];
        let mut arguments = Vec::new();
        for (flag, values) in flags {
            arguments.extend(values.iter().map(|value| format!("{flag} {value}")));
        }
        ordeal_os::secrets::conceal(&arguments.join(" "))
    }
}
