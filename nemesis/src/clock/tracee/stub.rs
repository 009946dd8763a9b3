//! The layout of the code that is copied into the processes. It is position-independent; each architecture has its own.
//!
//! ```text
//! page 0, code     our functions; RELOCATED: the overwritten beginnings of the vDSO's functions, each
//!                  followed by a jump back; SPEED: the setting of a faster run; MARK: identifies the page
//! page 1, control  the node's control page (page.rs), shared with the harness
//! page 2, scratch  a stack and a buffer, with which the harness reads the clocks
//! ```
//!
//! A patched function of the vDSO jumps to its replacement here. That calls the original function and converts the time
//! to `t + offset + ((t - anchor) * rate >> 32)`, first by the setting at SPEED, then under the seqlock by that of the
//! control page. Without a skew, this only costs two loads and tests.

/// The whole code, at offset 0 of page 0.
pub(super) fn code() -> &'static [u8] {
    // SAFETY: both are labels in one section, the second after the first, with code between them.
    unsafe {
        let start = &raw const ordeal_clock_start;
        let length = (&raw const ordeal_clock_end).offset_from_unsigned(start);
        std::slice::from_raw_parts(start, length)
    }
}

/// The offsets of what replaces a function of the vDSO.
#[derive(Clone, Copy, Debug)]
pub(super) struct Replacement {
    pub(super) entry: usize,
    /// Where it expects the beginning of the original, if it calls that.
    pub(super) relocated: Option<usize>,
}

pub(super) fn clock_gettime() -> Replacement {
    Replacement { entry: offset(&raw const ordeal_clock_gettime), relocated: Some(0x800) }
}

pub(super) fn gettimeofday() -> Replacement {
    Replacement { entry: offset(&raw const ordeal_gettimeofday), relocated: Some(0x880) }
}

/// The offset of the code that reads the clocks for the harness. Its inputs are the vDSO's `clock_gettime`,
/// and a buffer for six times: the real time by a system call, by the vDSO, and by a system call again; then
/// the same for the monotonic time. It ends with a breakpoint.
pub(super) fn reader() -> usize {
    offset(&raw const ordeal_clock_read)
}

/// The offset of the code that maps the control page, after the three pages were mapped and the file's name was written
/// into the last one. Its second input is the first page. It ends with a breakpoint, and has two outputs: 0, or the step
/// that failed (1 opening the file, 2 mapping it, 3 making the scratch page writable); and the result of that step.
pub(super) fn set_up() -> usize {
    offset(&raw const ordeal_clock_set_up)
}

pub(super) fn offset(label: *const u8) -> usize {
    // SAFETY: every label lies in the code, which begins with this one.
    unsafe { label.offset_from_unsigned(&raw const ordeal_clock_start) }
}

/// How much of page 0 is used.
pub(super) const CODE_BYTES: usize = 0x1000;
/// The space for each relocated beginning.
pub(super) const RELOCATED_BYTES: usize = 0x80;
/// The offset of the setting that makes the clocks faster. It has the format of a control page.
pub(super) const SPEED_AT: usize = 0xf80;
/// The offset of [`MARK`].
pub(super) const MARK_AT: usize = 0xff0;
/// Identifies a code page of ours.
pub(super) const MARK: &[u8; 16] = b"ordeal clock v1\0";

unsafe extern "C" {
    static ordeal_clock_start: u8;
    static ordeal_clock_end: u8;
    static ordeal_clock_gettime: u8;
    static ordeal_gettimeofday: u8;
    static ordeal_clock_read: u8;
    static ordeal_clock_set_up: u8;
}
