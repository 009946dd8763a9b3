//! The control page of a node's clocks: a file that is mapped by the harness and by every process of the node.
//!
//! It has eight 64-bit words: a sequence number, which is never 0, and odd while the other words are being written; flags (1: the
//! real time is skewed, 2: the monotonic time is); then anchor, offset and rate of each clock. A skewed clock shows
//! `t + offset + ((t - anchor) * rate >> 32)`. So a few stores skew all clocks of a node.

use std::fs::OpenOptions;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::ptr::NonNull;
use std::sync::Mutex;
use std::sync::atomic::{AtomicI64, Ordering, fence};

use nix::libc;
use nix::sys::mman::{MapFlags, ProtFlags, mmap, munmap};

use super::reading::{ClockId, now_ns};
use ordeal_os::mutex::lock;

/// The size of the file. The kernel's pages may be larger.
const PAGE_BYTES: usize = 4096;
const WORDS: usize = 8;
/// The clocks that have deadlines, by the skew that applies to them.
pub(super) const WALL_CLOCKS: [i32; 2] = [libc::CLOCK_REALTIME, libc::CLOCK_TAI];
pub(super) const MONOTONIC_CLOCKS: [i32; 2] = [libc::CLOCK_MONOTONIC, libc::CLOCK_BOOTTIME];

/// The skew of one clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Skew {
    /// The true time at which the rate starts to take effect.
    pub(super) anchor_ns: i64,
    pub(super) offset_ns: i64,
    /// How much too fast it runs, in units of 2⁻³².
    pub(super) rate: i64,
}

impl Skew {
    /// The clock's offset at this true time.
    pub(super) fn offset_at(&self, now_ns: i64) -> i64 {
        let gained = (i128::from(now_ns - self.anchor_ns) * i128::from(self.rate)) >> 32;
        // A clock that counts from boot is never negative.
        (self.offset_ns + gained as i64).max(-now_ns)
    }

    /// The first true time at which the clock shows this one. Never 0, which would disarm a timer.
    pub(super) fn when_shows(&self, shown_ns: i64) -> i64 {
        let gone = i128::from(shown_ns) - i128::from(self.offset_ns) - i128::from(self.anchor_ns);
        let pace = (1 << 32) + i128::from(self.rate);
        (i128::from(self.anchor_ns) + ((gone << 32) + pace - 1).div_euclid(pace)).clamp(1, i64::MAX.into())
            as i64
    }
}

/// The skews of a node's clocks; `None`: the clock is right.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Setting {
    pub(super) realtime: Option<Skew>,
    pub(super) monotonic: Option<Skew>,
}

impl Setting {
    /// A setting that starts now, with an offset and a rate error in parts per million.
    pub(super) fn from_now(offset_ns: i64, ppm: i64, monotonic: bool) -> Self {
        let rate = ((i128::from(ppm) << 32) / 1_000_000) as i64;
        let skew = |clock| Some(Skew { anchor_ns: now_ns(clock), offset_ns, rate });
        Setting {
            realtime: skew(ClockId::CLOCK_REALTIME),
            monotonic: monotonic.then(|| skew(ClockId::CLOCK_MONOTONIC)).flatten(),
        }
    }

    /// The skew of one of [`WALL_CLOCKS`] or [`MONOTONIC_CLOCKS`].
    pub(super) fn of(&self, clock: i32) -> Option<Skew> {
        if WALL_CLOCKS.contains(&clock) { self.realtime } else { self.monotonic }
    }

    /// The words of a control page after its sequence number.
    pub(super) fn words(&self) -> [i64; WORDS - 1] {
        let flags = i64::from(self.realtime.is_some()) | i64::from(self.monotonic.is_some()) << 1;
        let [real, mono] = [self.realtime, self.monotonic].map(Option::unwrap_or_default);
        [flags, real.anchor_ns, real.offset_ns, real.rate, mono.anchor_ns, mono.offset_ns, mono.rate]
    }

    /// The current offsets of the real time and the monotonic time.
    pub(super) fn offsets_now(&self) -> (i64, i64) {
        let off = |skew: Option<Skew>, clock| skew.map_or(0, |skew| skew.offset_at(now_ns(clock)));
        (off(self.realtime, ClockId::CLOCK_REALTIME), off(self.monotonic, ClockId::CLOCK_MONOTONIC))
    }
}

/// A control page, mapped.
#[derive(Debug)]
pub(super) struct Page {
    words: NonNull<AtomicI64>,
    setting: Mutex<Setting>,
}

// SAFETY: the words are only used as atomics, and the mapping lives as long as the page.
unsafe impl Send for Page {}
// SAFETY: as above.
unsafe impl Sync for Page {}

impl Page {
    /// Creates the file, and maps it. An existing file is reused, since processes may have it mapped.
    pub(super) fn create(file: &Path) -> std::io::Result<Self> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(0o644);
        let handle = options.custom_flags(libc::O_NOFOLLOW).open(file)?;
        handle.set_len(PAGE_BYTES as u64)?;
        let length = std::num::NonZero::<usize>::MIN.saturating_add(PAGE_BYTES - 1);
        let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
        // SAFETY: a new mapping at an address of the kernel's choice; nobody makes the file shorter.
        let words = unsafe { mmap(None, length, access, MapFlags::MAP_SHARED, &handle, 0) }?;
        let page = Page { words: words.cast(), setting: Mutex::default() };
        page.set(Setting::default());
        Ok(page)
    }

    fn words(&self) -> &[AtomicI64; WORDS] {
        // SAFETY: the mapping is longer than this, aligned to a page, and lives as long as `self`.
        unsafe { self.words.cast::<[AtomicI64; WORDS]>().as_ref() }
    }

    /// Applies the setting to the node's clocks.
    pub(super) fn set(&self, setting: Setting) {
        let mut current = lock(&self.setting);
        let [sequence, rest @ ..] = self.words();
        let before = sequence.load(Ordering::Relaxed) & !1;
        sequence.store(before + 1, Ordering::Relaxed);
        fence(Ordering::Release);
        rest.iter().zip(setting.words()).for_each(|(word, value)| word.store(value, Ordering::Relaxed));
        sequence.store(before + 2, Ordering::Release);
        *current = setting;
    }

    /// The current setting.
    pub(super) fn setting(&self) -> Setting {
        *lock(&self.setting)
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        // SAFETY: the mapping is this object's own, and nothing borrows from it any more.
        // A failure would leave one page mapped.
        _ = unsafe { munmap(self.words.cast(), PAGE_BYTES) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_constant_and_rates_accumulate() {
        let step = Skew { anchor_ns: 100, offset_ns: -5, rate: 0 };
        assert_eq!((step.offset_at(100), step.offset_at(1_000_000)), (-5, -5));
        let skew = |ppm| Setting::from_now(0, ppm, true).realtime.unwrap();
        for (ppm, after_ten_seconds_ns) in
            [(1_000_000, 10_000_000_000_i64), (-500_000, -5_000_000_000), (100, 1_000_000)]
        {
            let skew = skew(ppm);
            let off = skew.offset_at(skew.anchor_ns + 10_000_000_000);
            assert!((off - after_ten_seconds_ns).abs() <= 10, "{ppm}: {off}");
        }
        assert_eq!(Skew { anchor_ns: 0, offset_ns: -50, rate: 0 }.offset_at(20), -20, "not before boot");
    }

    #[test]
    fn a_deadline_is_the_first_time_at_which_the_clock_shows_it() {
        for (offset_ns, ppm) in [(1 << 59, 0), (-1 << 59, 0), (0, 137), (0, -500_000), (0, 49_000_000)] {
            let skew = Setting::from_now(offset_ns, ppm, false).realtime.unwrap();
            let shown = |ns| ns + skew.offset_at(ns);
            for ahead_ns in [-1_000_003, 0, 1, 999_999_937, 1 << 55] {
                let deadline_ns = shown(skew.anchor_ns) + ahead_ns;
                let true_ns = skew.when_shows(deadline_ns);
                assert!(
                    shown(true_ns - 1) < deadline_ns && deadline_ns <= shown(true_ns),
                    "{skew:?} {ahead_ns}"
                );
            }
        }
    }

    #[test]
    fn settings_are_written_to_the_file() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("clock");
        let page = Page::create(&file).unwrap();
        let words = || -> Vec<i64> {
            let bytes = std::fs::read(&file).unwrap();
            bytes[..64].chunks(8).map(|word| i64::from_ne_bytes(word.try_into().unwrap())).collect()
        };
        assert_eq!(words(), [2, 0, 0, 0, 0, 0, 0, 0]);
        let setting = Setting::from_now(-7, 1_000_000, true);
        page.set(setting);
        let (real, mono) = (setting.realtime.unwrap(), setting.monotonic.unwrap());
        assert_eq!(words(), [4, 3, real.anchor_ns, -7, 1 << 32, mono.anchor_ns, -7, 1 << 32]);
        assert_eq!(page.setting(), setting);
        let again = Page::create(&file).unwrap();
        assert_eq!(words(), [6, 0, 0, 0, 0, 0, 0, 0]);
        drop((page, again));
    }
}
