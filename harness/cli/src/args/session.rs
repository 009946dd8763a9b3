//! Arguments of `ordeal up`, and of the commands inside it.

use std::ffi::OsString;
use std::path::PathBuf;

use ordeal_planner::RunRequest;

use super::run::ClusterArgs;

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  ordeal up --build                       the Compose files of this folder, with a shell
  ordeal up --without proxy -- ./try.sh   the same without one service, with a script
  ordeal up --target etcd --nodes 3")]
pub(crate) struct UpArgs {
    /// The workload of `ordeal load` and `ordeal invoke` [default: the target's usual workload]
    pub(crate) workload: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// For libraries: start no shell, print the control socket as a line of JSON, and end when standard input is closed
    #[arg(long, conflicts_with = "command")]
    pub(crate) serve: bool,
    /// Run this instead of a shell
    #[arg(last = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

impl UpArgs {
    pub(crate) fn request(&self) -> RunRequest {
        let mut request = self.cluster.request();
        (request.workload, request.is_session) = (self.workload.clone(), true);
        request
    }
}

/// The commands that work inside `ordeal up` and in the command of `ordeal run --load`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum SessionCommand {
    /// Inside a cluster: inject a fault, and wait until it takes effect
    Inject {
        /// One fault as for `--faults`, without a time, e.g. `partition(primary)` or `kill(one, api)`
        fault: String,
    },
    /// Inside a cluster: heal faults, and wait until they are gone
    Heal {
        /// The number that `inject` printed [default: all faults that it injected]
        id: Option<u64>,
        /// Also wait until the nodes are ready again
        #[arg(long)]
        wait: bool,
    },
    /// Inside a cluster: show its nodes, its primary and the active faults
    Status {
        /// Print them as JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the end of a node's logs, inside a cluster or after a run
    #[command(allow_missing_positional = true)]
    Logs {
        /// A finished run [default: the cluster that this command runs in, or else the newest run]
        run: Option<PathBuf>,
        /// The node, e.g. `n1` or `db-1`
        node: String,
        /// The number of lines of each log
        #[arg(long, short = 'n', default_value = "100")]
        lines: usize,
    },
    /// Inside a cluster: run a command on a node, and exit with its code
    Exec {
        /// The node, e.g. `n1` or `db-1`
        node: String,
        /// The command; it runs in the node's data directory
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<OsString>,
    },
    /// Inside `ordeal up`: run one operation of the workload, and record it
    Invoke {
        /// The node, e.g. `n1` or `api-1`
        node: String,
        /// The operation, e.g. `read` or `write`
        f: String,
        /// Its argument, as JSON
        #[arg(value_parser = super::values::json, allow_negative_numbers = true)]
        value: Option<serde_json::Value>,
        /// The object that it works on
        #[arg(long)]
        key: Option<String>,
    },
    /// Inside `ordeal up`: start or stop the workload's clients in the background
    Load {
        /// What to do
        #[arg(value_enum)]
        action: LoadAction,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum LoadAction {
    Start,
    Stop,
}
