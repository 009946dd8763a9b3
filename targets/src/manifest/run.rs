//! Commands that the harness runs for a manifest, other than clients.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use ordeal_os::tail::Tail;

use super::client::Program;
use crate::programs;

/// How much of a failed command's output is quoted, in characters.
const QUOTE_CHARS_MAX: usize = 500;
/// How much of the end of each output stream is kept, in bytes.
const TAIL_BYTES: usize = 4096;
/// The timeout for a command whose caller limits its time.
pub(super) const NO_TIMEOUT: Duration = Duration::MAX;

impl Program {
    /// The program of a command, to be started in this folder.
    ///
    /// # Errors
    /// If the program is missing.
    pub fn found(command: &[String], folder: &Path) -> Result<Program, String> {
        let (name, args) = command.split_first().ok_or("a command needs at least one word")?;
        let path = programs::find(name, folder).ok_or_else(|| {
            format!("there is no program {name}, neither in {} nor in PATH", folder.display())
        })?;
        let (args, folder) = (args.to_vec(), folder.to_path_buf());
        Ok(Program { path, args, env: Vec::new(), folder, complaints: None })
    }

    /// Runs the program to its end.
    ///
    /// # Errors
    /// How it failed, with its last output.
    pub(super) async fn run(&self, timeout: Duration) -> Result<(), String> {
        let name = self.name();
        let cannot = |e: std::io::Error| format!("cannot start {name}: {e}");
        let mut child = self.spawn(Stdio::null(), Stdio::piped()).map_err(cannot)?;
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        // Outside the future, so that the output is still available after a timeout.
        let mut out = Tail::new(TAIL_BYTES);
        let mut err = Tail::new(TAIL_BYTES);
        let running = async { tokio::join!(child.wait(), out.read(stdout), err.read(stderr)).0 };
        let how = match tokio::time::timeout(timeout, running).await {
            Ok(ended) => match ended.map_err(cannot)? {
                status if status.success() => return Ok(()),
                status => format!("failed ({status})"),
            },
            Err(_) => format!("did not end within {} ms", timeout.as_millis()),
        };
        let output = [err, out].map(|tail| tail.text().trim().to_owned());
        let output =
            output.into_iter().find(|text| !text.is_empty()).unwrap_or_else(|| "it said nothing".to_owned());
        let from = output.char_indices().rev().nth(QUOTE_CHARS_MAX).map_or(0, |(at, _)| at);
        Err(format!("{name} {how}: {}", &output[from..]))
    }
}
