//! Packet capture: writes every packet that enters the switch, once, to a file for `tcpdump -r` and Wireshark.
//!
//! The format is classic pcap with nanoseconds (draft-ietf-opsawg-pcap). A separate thread writes the file, so that the
//! switch never waits for a disk. Packets that this thread cannot keep up with are left out, counted, and reported in
//! the log.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, SystemTime};

use super::frame::{OFFLOAD_BYTES, complete};

/// The maximum number of packets that wait to be written.
const WAITING_MAX: usize = 8_192;
const MAGIC_NANOSECONDS: u32 = 0xa1b2_3c4d;
const VERSION: [u16; 2] = [2, 4];
/// The maximum length of a packet, which none reaches.
const SNAP_BYTES: u32 = 256 * 1024;
const LINKTYPE_ETHERNET: u32 = 1;

/// A captured packet that waits to be written.
#[derive(Debug)]
struct Captured {
    since_1970: Duration,
    frame: Vec<u8>,
}

/// A running capture. The file is complete after this is dropped.
#[derive(Debug)]
pub(super) struct Capture {
    path: PathBuf,
    /// `None` only while this is being dropped.
    packets: Option<SyncSender<Captured>>,
    left_out: u64,
    writer: Option<JoinHandle<()>>,
}

impl Capture {
    /// Creates the file and starts the thread that writes it.
    ///
    /// # Errors
    /// The file system's error.
    pub(super) fn create(path: &Path) -> std::io::Result<Self> {
        let mut file = BufWriter::new(File::create_new(path)?);
        file.write_all(&file_header())?;
        file.flush()?;
        let (packets, waiting) = sync_channel(WAITING_MAX);
        let named = path.to_owned();
        let work = move || match write_all(file, &waiting) {
            Ok(written) => tracing::info!(packets = written, capture = %named.display(), "captured"),
            Err(error) => tracing::warn!(%error, capture = %named.display(), "the capture ends early"),
        };
        let writer = std::thread::Builder::new().name("ordeal-capture".to_owned()).spawn(work)?;
        Ok(Capture { path: path.to_owned(), packets: Some(packets), left_out: 0, writer: Some(writer) })
    }

    /// Captures a frame. Never waits.
    pub(super) fn take(&mut self, frame: &[u8]) {
        let Some(packets) = &self.packets else {
            return;
        };
        let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        if packets.try_send(Captured { since_1970, frame: frame.to_vec() }).is_err() {
            self.left_out += 1;
        }
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        // The thread writes the remaining packets, and ends.
        self.packets = None;
        if let Some(writer) = self.writer.take() {
            let _ = writer.join();
        }
        if self.left_out > 0 {
            let (packets, capture) = (self.left_out, self.path.display());
            tracing::warn!(packets, %capture, "packets are missing from the capture: the disk was too slow");
        }
    }
}

/// Writes packets until the capture ends. Returns their number.
fn write_all(mut file: BufWriter<File>, packets: &Receiver<Captured>) -> std::io::Result<u64> {
    let mut written = 0;
    while let Ok(first) = packets.recv() {
        for packet in std::iter::once(first).chain(packets.try_iter()) {
            write_packet(&mut file, packet)?;
            written += 1;
        }
        // Flushed whenever no packet waits, so that the file has them even if the harness is killed.
        file.flush()?;
    }
    Ok(written)
}

/// In the machine's byte order, which readers recognise by the magic number.
fn file_header() -> Vec<u8> {
    let mut header = MAGIC_NANOSECONDS.to_ne_bytes().to_vec();
    VERSION.iter().for_each(|number| header.extend(number.to_ne_bytes()));
    // Two unused fields, the maximum length of a packet, and the link type.
    [0, 0, SNAP_BYTES, LINKTYPE_ETHERNET].iter().for_each(|field| header.extend(field.to_ne_bytes()));
    header
}

fn write_packet(file: &mut impl Write, packet: Captured) -> std::io::Result<()> {
    let Captured { since_1970, mut frame } = packet;
    complete(&mut frame);
    let bytes = frame.get(OFFLOAD_BYTES..).unwrap_or_default();
    let length = bytes.len() as u32;
    for field in [since_1970.as_secs() as u32, since_1970.subsec_nanos(), length, length] {
        file.write_all(&field.to_ne_bytes())?;
    }
    file.write_all(bytes)
}

#[cfg(test)]
mod tests {
    use super::super::frame::tests::frame;
    use super::*;

    #[test]
    fn the_file_has_every_packet_in_order_without_offload_headers() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("packets.pcap");
        let frames: Vec<Vec<u8>> =
            (0..50_u8).map(|i| frame(i % 2 == 0, &vec![i; 1 + usize::from(i)])).collect();
        let mut capture = Capture::create(&path).expect("a file");
        frames.iter().for_each(|frame| capture.take(frame));
        drop(capture);
        let bytes = std::fs::read(&path).expect("the file");
        let field =
            |at: usize| u32::from_ne_bytes(bytes[at..at + 4].try_into().expect("four bytes")) as usize;
        assert_eq!((field(0), field(20)), (MAGIC_NANOSECONDS as usize, 1));
        let (mut at, mut found) = (24, Vec::new());
        while at < bytes.len() {
            assert!(field(at + 4) < 1_000_000_000 && field(at + 8) == field(at + 12));
            found.push(bytes[at + 16..at + 16 + field(at + 8)].to_vec());
            at += 16 + field(at + 8);
        }
        let expected: Vec<Vec<u8>> = frames.iter().map(|frame| frame[OFFLOAD_BYTES..].to_vec()).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn a_file_that_cannot_be_created_is_an_error() {
        assert!(Capture::create(Path::new("/nonexistent/packets.pcap")).is_err());
    }
}
