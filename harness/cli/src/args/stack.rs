//! Arguments for Compose files, which several commands share.

use ordeal_planner::RunRequest;

const HEADING: &str = "Compose";

#[derive(Debug, clap::Args)]
pub(crate) struct StackArgs {
    #[command(flatten)]
    pub(crate) without: Without,
    /// Build the images first, with docker or podman
    #[arg(long, help_heading = HEADING)]
    pub(crate) build: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Without {
    /// Leave out these services, and the dependencies on them
    #[arg(long = "without", value_name = "SERVICE,…", value_delimiter = ',', help_heading = HEADING)]
    pub(crate) services: Vec<String>,
}

impl StackArgs {
    /// A request for the system that these values of `--target` name.
    pub(super) fn request(&self, targets: &[String]) -> RunRequest {
        RunRequest {
            target: targets.first().cloned(),
            more_files: targets.iter().skip(1).cloned().collect(),
            without: self.without.services.clone(),
            ..RunRequest::default()
        }
    }
}
