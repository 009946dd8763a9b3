//! A further stack's connection to the own stack, and the files of the repetitions that go over it.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use ordeal_core::internal::suite::{OUTPUT, Repetition, TRAFFIC, repetition_file};
use ordeal_engine::stored::folder::STATE_BYTES_MAX;
use ordeal_os::beneath;
use ordeal_test_decisions::sharing::{Answer, FurtherRepetition, Link, Report};

use crate::channel::{self, Receiver, Sender};

/// The endings of the files of a repetition. Their secrets were masked when they were written.
const ENDINGS: [&str; 2] = [OUTPUT, TRAFFIC];

pub(crate) struct SocketLink {
    sender: Sender,
    receiver: Receiver,
    run: PathBuf,
}

impl SocketLink {
    /// Must be called in the runtime of the run.
    pub(crate) fn open(socket: UnixStream, run: &Path) -> io::Result<Self> {
        let (sender, receiver) = channel::open(socket)?;
        Ok(SocketLink { sender, receiver, run: run.to_owned() })
    }
}

impl Link for SocketLink {
    async fn send(&mut self, report: Report) {
        self.sender.send(&report).await;
    }

    async fn receive(&mut self) -> Option<Answer> {
        self.receiver.receive().await
    }

    fn files(&self, repetition: u32) -> BTreeMap<String, String> {
        let read = |ending: &str| {
            let path = self.run.join(repetition_file(repetition, ending));
            Some((ending.to_owned(), beneath::read_to_string(&self.run, &path, STATE_BYTES_MAX).ok()?))
        };
        ENDINGS.into_iter().filter_map(read).collect()
    }
}

/// Writes the files of a further stack's repetition into this run, in whose history it ends at `now_ns`.
pub(super) fn adopt(run: &Path, repetition: FurtherRepetition, now_ns: u64) -> io::Result<Repetition> {
    let FurtherRepetition { record, took_ms, files } = repetition;
    for ending in ENDINGS {
        let text = files.get(ending).map_or("", String::as_str);
        beneath::replace(run, &run.join(repetition_file(record.number, ending)), text.as_bytes())?;
    }
    let began_ns = now_ns.saturating_sub(took_ms * 1_000_000);
    Ok(Repetition { began_ns, output: repetition_file(record.number, OUTPUT), ..record })
}
