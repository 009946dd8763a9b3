//! A system with a manifest.

use std::path::Path;

use ordeal_core::Plan;

use super::system::{Outcome, Recorded, System, Trial};
use crate::error::{Result, usage};
use crate::event::Events;
use crate::runs::RunCommand;

const UNSUPPORTED: &str = "this build only tests commands: use --load and --check";

pub(super) fn plan(_: &RunCommand, _: u64, _: &Events) -> Result<Plan> {
    usage(UNSUPPORTED)
}

pub(super) struct Target;

impl Target {
    pub(super) fn new(_: Plan) -> Self {
        Target
    }
}

impl System for Target {
    fn record(&self, _: &Path, _: &Events) -> Result<Option<Recorded>> {
        usage(UNSUPPORTED)
    }

    fn try_state(&self, _: &Trial<'_>, _: &Events) -> Result<Option<Outcome>> {
        usage(UNSUPPORTED)
    }
}
