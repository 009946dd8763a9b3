//! The run or plan that a campaign starts from.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use ordeal_core::Plan;

use super::Ran;
use crate::args::{RunArgs, run_arguments};
use crate::exit::usage;
use crate::resolve::{read_plan, resolve};

/// A plan, and its run if there was one.
pub(crate) struct Source {
    /// The plan's file.
    pub(crate) file: PathBuf,
    pub(crate) plan: Plan,
    pub(crate) ran: Option<Ran>,
}

impl Source {
    /// Reads the directory of a run, or its `plan.json`.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Source> {
        let file = if path.is_dir() { path.join("plan.json") } else { path.to_owned() };
        if path.is_dir() && !file.exists() {
            let latest = path.join("latest");
            let hint = match latest.exists() {
                true => format!("; name one of the runs in it, such as {}", latest.display()),
                false => "; name the directory of a run, or a plan".to_owned(),
            };
            return usage(format!("{} has no plan.json{hint}", path.display()));
        }
        let plan = read_plan(&file)?;
        let ran = file.parent().filter(|_| file.ends_with("plan.json")).and_then(Ran::read);
        Ok(Source { file, plan, ran })
    }

    /// The anomaly named, else those of the run.
    pub(crate) fn anomalies(&self, named: Option<&String>) -> Vec<String> {
        match (named, &self.ran) {
            (Some(named), _) => vec![named.clone()],
            (None, Some(ran)) => ran.anomalies.clone(),
            (None, None) => Vec::new(),
        }
    }

    /// The arguments of `ordeal run` that repeat the plan with these changes, and the changed plan, which has this speed.
    /// So an impossible plan fails before anything is started.
    pub(crate) fn repeated(
        &self,
        changes: &[String],
        speed: Option<u32>,
    ) -> anyhow::Result<(Vec<OsString>, RunArgs, Plan)> {
        let mut arguments = vec!["--plan".into(), self.file.clone().into_os_string()];
        arguments.extend(changes.iter().map(OsString::from));
        let run = run_arguments(arguments.clone())?;
        if run.cluster.out.is_some() || run.dry_run {
            return usage("arguments after `--` change the plan: leave out --out and --dry-run");
        }
        if run.speed.is_some() {
            return usage("--speed belongs before `--`");
        }
        let mut request = run.request();
        request.speed = speed;
        let plan = resolve(&request)?.plan;
        Ok((arguments, run, plan))
    }
}
