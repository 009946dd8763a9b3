//! Speed measurements. Run with `cargo test --release -p ordeal-nemesis --lib speed -- --include-ignored --nocapture --test-threads 1`.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use ordeal_core::DiskModel;

use super::{Home, sandboxed, say};

/// An operation that takes as long as this many round trips is too slow on any machine.
const ROUND_TRIPS_MAX: f64 = 1_000.0;

/// Repeats an operation for 250 ms, and returns the number of operations per second.
fn rate(mut act: impl FnMut(u64)) -> f64 {
    let (start, mut n) = (Instant::now(), 0);
    while start.elapsed() < Duration::from_millis(250) {
        act(n);
        n += 1;
    }
    n as f64 / start.elapsed().as_secs_f64()
}

/// Round trips to another thread per second. Each request to the disk needs at least one.
fn round_trips() -> f64 {
    let (mut near, mut far) = UnixStream::pair().unwrap();
    std::thread::spawn(move || while far.read_exact(&mut [0]).is_ok() && far.write_all(&[0]).is_ok() {});
    rate(|_| {
        near.write_all(&[0]).unwrap();
        near.read_exact(&mut [0]).unwrap();
    })
}

#[test]
#[ignore = "long"]
fn figures() {
    sandboxed(|| {
        let start = Instant::now();
        let home = Home::new();
        say(&format!("  mount {:.1?}", start.elapsed()));
        let (page, chunk) = (vec![1; 4096], vec![1; 128 * 1024]);
        let mut log = File::options().create(true).append(true).open(home.path("log")).unwrap();
        let appends = rate(|_| {
            log.write_all(&page).unwrap();
            log.sync_data().unwrap();
        });
        say(&format!("  4k append + fdatasync {appends:.0}/s"));
        let mut file = File::create(home.path("big")).unwrap();
        let writes = rate(|_| file.write_all(&chunk).unwrap());
        say(&format!("  sequential 128k write {:.0} MB/s", writes * chunk.len() as f64 / 1e6));
        let start = Instant::now();
        let lost = home.disk.crash(0.0, 1).unwrap();
        say(&format!("  crash and remount {:.1?}, {lost:?}", start.elapsed()));
        fs::write(home.path("file"), vec![1; 64 << 20]).unwrap();
        let file = File::options().read(true).write(true).open(home.path("file")).unwrap();
        file.sync_all().unwrap();
        let at = |n: u64| n.wrapping_mul(0x9E37_79B9_7F4A_7C15) % (16 << 10) * 4096;
        let writes = rate(|n| file.write_all_at(&page, at(n)).unwrap());
        say(&format!("  random 4k overwrite {writes:.0}/s"));
        let start = Instant::now();
        let lost = home.disk.crash(0.0, 1).unwrap();
        say(&format!("  crash and remount {:.1?}, {lost:?}", start.elapsed()));
        let mut bytes = vec![0; 4096];
        let mut direct = File::options();
        std::os::unix::fs::OpenOptionsExt::custom_flags(&mut direct, nix::libc::O_SYNC);
        let file = direct.read(true).open(home.path("file")).unwrap();
        let cold = rate(|n| file.read_exact_at(&mut bytes, at(n)).unwrap());
        let mut all = Vec::new();
        File::open(home.path("file")).unwrap().read_to_end(&mut all).unwrap();
        let warm = rate(|n| file.read_exact_at(&mut bytes, at(n)).unwrap());
        say(&format!("  random 4k read {cold:.0}/s at first, {warm:.0}/s when the kernel has it"));
        let creates = rate(|n| drop(File::create(home.path(&format!("f{n}"))).unwrap()));
        say(&format!("  create {creates:.0}/s"));
        let start = Instant::now();
        let lost = home.disk.crash(0.0, 1).unwrap();
        say(&format!("  crash and remount {:.1?}, {lost:?}", start.elapsed()));
        let round_trips = round_trips();
        say(&format!("  round trip to another thread {round_trips:.0}/s"));
        let slowest = appends.min(writes).min(warm).min(creates);
        assert!(slowest * ROUND_TRIPS_MAX > round_trips, "{slowest:.0}/s");
    });
}

/// Prints the rates of some common ways to write in this folder.
fn print_row(name: &str, folder: &Path) {
    let page = [1; 4096];
    let mut log = File::create(folder.join("log")).unwrap();
    let synced = rate(|_| log.write_all(&page).and_then(|()| log.sync_data()).unwrap());
    let appends = rate(|_| log.write_all(&page).unwrap());
    let overwrites = rate(|n| log.write_all_at(&page, n % 16 * 4096).unwrap());
    let replacements = rate(|_| {
        let mut new = File::create(folder.join("new")).unwrap();
        new.write_all(&page).and_then(|()| new.sync_all()).unwrap();
        fs::rename(folder.join("new"), folder.join("current")).unwrap();
        File::open(folder).unwrap().sync_all().unwrap();
    });
    say(&format!("| {name} | {appends:.0} | {overwrites:.0} | {synced:.0} | {replacements:.0} |"));
}

#[test]
#[ignore = "a benchmark"]
fn beside_a_plain_directory() {
    sandboxed(|| {
        say("\n| 4 KiB, per second | append | overwrite | append and `fdatasync` | replace a file durably |");
        print_row("plain directory", tempfile::tempdir().unwrap().path());
        for model in [DiskModel::Ext4, DiskModel::Strict] {
            print_row(model.name(), &Home::with(Some(model), None, |_| {}).path(""));
        }
        let recorder = super::Recorder::new(u64::MAX, || 0);
        print_row("while recording", &Home::with(None, Some(&recorder), |_| {}).path(""));
    });
}
