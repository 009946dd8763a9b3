//! Patches the vDSO of a node's process, and reads its clocks from inside.
//!
//! Patching, once per process: all threads are stopped, one of them is made to map three pages near the vDSO
//! (tracee/stub.rs), and the beginnings of the vDSO's functions are overwritten by jumps to them. Forked children
//! inherit the patch; after an exec, the process must be patched again. Reading: one thread is stopped and made to run
//! a few instructions, on a separate stack, that read the kernel's clock, the process's, and the kernel's again.
//!
//! The patch is never removed: a thread could be executing it at any time, it only costs some nanoseconds per call, and
//! the next skew then needs no stop.

mod session;
mod stub;
mod sys;
mod vdso;

use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc;

use self::session::Session;
use self::vdso::Plan;
use super::page::PAGE_BYTES;
use super::reading::{Off, Reading};

const PAGE: u64 = PAGE_BYTES as u64;
/// Code, control, scratch.
const PAGES: u64 = 3;
/// A jump reaches 2 GiB.
const REACH: u64 = 1 << 30;
/// The stack hardly ever grows to the far end of a gap of this size; the kernel leaves it twice as much.
const STACK_ROOM: u64 = 64 << 20;

/// Why an operation on a process failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    /// It has exited.
    Gone,
    /// It has no vDSO.
    NoVdso,
    /// It is not patched.
    Unpatched,
    /// Anything else.
    Failed(String),
}

impl From<Errno> for Trouble {
    fn from(e: Errno) -> Self {
        if e == Errno::ESRCH { Trouble::Gone } else { Trouble::Failed(e.to_string()) }
    }
}

impl From<io::Error> for Trouble {
    fn from(e: io::Error) -> Self {
        match e.kind() {
            // The memory of a process that has exited reads as empty.
            io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof => Trouble::Gone,
            _ if e.raw_os_error() == Some(libc::ESRCH) => Trouble::Gone,
            _ => Trouble::Failed(e.to_string()),
        }
    }
}

/// The cost of patching a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Patched {
    /// How long its threads were stopped.
    pub(super) stopped: Duration,
}

/// Whether the vDSO of this kernel can be patched.
pub(super) fn supported() -> Result<(), String> {
    own_plan().map(drop).map_err(|why| {
        format!("cannot patch this kernel's vDSO ({why}): run on another kernel, or without clock faults")
    })
}

/// Traces processes in a thread of its own: when the thread ends, the kernel detaches it from all processes, also after
/// an error.
pub(super) fn tracing<T: Send>(work: impl FnOnce() -> T + Send) -> Result<T, String> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("clock-trace".to_owned()).spawn_scoped(scope, work);
        let thread = thread.map_err(|e| format!("cannot start a thread: {e}"))?;
        thread.join().map_err(|_| "the tracing thread panicked".to_owned())
    })
}

/// The code and data by which the preload library patches its process; empty if that is impossible.
pub(super) fn preload_pages() -> Vec<u8> {
    own_plan().map(Plan::for_preload).unwrap_or_default()
}

/// The plan for the vDSO of this process. Most other processes on this machine have the same one.
fn own_plan() -> Result<&'static Plan, &'static String> {
    static PLAN: OnceLock<Result<Plan, String>> = OnceLock::new();
    let make = || {
        let maps = Maps::of(std::process::id() as i32).map_err(|_| "/proc does not show it")?;
        let mut image = vec![0; (maps.vdso.1 - maps.vdso.0) as usize];
        let read = File::open("/proc/self/mem").and_then(|file| file.read_exact_at(&mut image, maps.vdso.0));
        read.map_err(|e| format!("/proc/self/mem: {e}"))?;
        Plan::of(&image)
    };
    PLAN.get_or_init(make).as_ref()
}

/// The addresses of the process's vDSO and of our pages. Does not stop the process.
///
/// # Errors
/// [`Trouble::Unpatched`] if it is not.
fn find_patch(pid: i32) -> Result<(u64, u64), Trouble> {
    let vdso = vdso_of(pid)?;
    let memory = File::open(format!("/proc/{pid}/mem")).map_err(Trouble::from)?;
    // In a process with another vDSO, this address has other code; `patch` compares the whole vDSO.
    let at = vdso + own_plan().map_or(0, Plan::clock_gettime);
    let mut first = [0; 5];
    memory.read_exact_at(&mut first, at)?;
    let page = vdso::jump_target(at, first).ok_or(Trouble::Unpatched)? & !(PAGE - 1);
    let mut mark = [0; stub::MARK.len()];
    let read = memory.read_exact_at(&mut mark, page + stub::MARK_AT as u64);
    if read.is_ok() && mark == *stub::MARK { Ok((vdso, page)) } else { Err(Trouble::Unpatched) }
}

/// Whether the process is patched. Does not stop it.
///
/// # Errors
/// [`Trouble::Unpatched`] if it is not.
pub(super) fn is_patched(pid: i32) -> Result<(), Trouble> {
    find_patch(pid).map(drop)
}

/// The address of the vDSO, as the kernel told the process. Source: getauxval(3).
fn vdso_of(pid: i32) -> Result<u64, Trouble> {
    const AT_SYSINFO_EHDR: u64 = 33;
    let vector = std::fs::read(format!("/proc/{pid}/auxv")).map_err(Trouble::from)?;
    let words: Vec<u64> = vector.as_chunks::<8>().0.iter().map(|word| u64::from_ne_bytes(*word)).collect();
    let found = words.as_chunks::<2>().0.iter().find(|[key, _]| *key == AT_SYSINFO_EHDR);
    match found {
        Some([_, address]) => Ok(*address),
        // Empty for zombies.
        None if vector.is_empty() => Err(Trouble::Gone),
        None => Err(Trouble::NoVdso),
    }
}

/// Patches the process, so that its clocks show what the control page `file` says.
///
/// # Errors
/// Why that failed; then the process is unchanged.
pub(super) fn patch(pid: i32, file: &Path) -> Result<Patched, Trouble> {
    let mut session = Session::all(pid)?;
    let start = Instant::now();
    // Since the last scan, it may have executed another program, or patched itself.
    match find_patch(pid) {
        Ok(_) => return Ok(Patched { stopped: start.elapsed() }),
        Err(Trouble::Unpatched) => {}
        Err(e) => return Err(e),
    }
    let maps = Maps::of(pid)?;
    let (vdso, end) = maps.vdso;
    let mut image = vec![0; usize::try_from(end - vdso).unwrap_or_default()];
    session.read(vdso, &mut image)?;
    let plan = own_plan().ok().filter(|plan| plan.fits(&image)).ok_or_else(|| {
        Trouble::Failed("cannot patch its vDSO; 32-bit programs are not supported".to_owned())
    })?;
    let place = maps.hole().ok_or_else(|| Trouble::Failed("there is no room near its vDSO".to_owned()))?;
    let worker = session.worker()?;
    let syscall = vdso + plan.syscall();
    let private = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE) as u64;
    let executable = (libc::PROT_READ | libc::PROT_EXEC) as u64;
    let pages = [place, PAGES * PAGE, executable, private, u64::MAX, 0];
    let page = session.call(worker, syscall, libc::SYS_mmap, pages)?;
    let redirected = redirect(&mut session, worker, page, vdso, plan, file);
    if redirected.is_err() {
        unmap(&mut session, worker, syscall, page);
    }
    drop(session);
    redirected.map(|()| Patched { stopped: start.elapsed() })
}

/// Fills our three pages, and writes the jumps to them into the vDSO.
fn redirect(
    session: &mut Session,
    worker: i32,
    page: u64,
    vdso: u64,
    plan: &Plan,
    file: &Path,
) -> Result<(), Trouble> {
    // Old kernels treat the requested address as a hint.
    if page.abs_diff(vdso) >= REACH {
        return Err(Trouble::Failed("there is no room near its vDSO".to_owned()));
    }
    session.write(page, &plan.code(page, vdso))?;
    session.write(page + 2 * PAGE, &[file.as_os_str().as_bytes(), b"\0"].concat())?;
    let stack = page + PAGES * PAGE;
    let after = session.execute(worker, page + stub::set_up() as u64, stack, 0, page)?;
    let action = match after.rbx {
        0 => None,
        1 => Some("open"),
        2 => Some("map"),
        _ => Some("unprotect the scratch page next to"),
    };
    if let Some(action) = action {
        let error = Errno::from_raw((after.rax as i64).wrapping_neg() as i32);
        return Err(Trouble::Failed(format!("it cannot {action} {}: {error}", file.display())));
    }
    for tid in session.threads().to_vec() {
        session.step_out(tid, |address| plan.is_inside(address, vdso))?;
    }
    plan.jumps(page, vdso).try_for_each(|(at, jump)| session.write(at, &jump))
}

/// Removes our pages. If that fails, they stay, unused.
fn unmap(session: &mut Session, worker: i32, syscall: u64, page: u64) {
    _ = session.call(worker, syscall, libc::SYS_munmap, [page, PAGES * PAGE, 0, 0, 0, 0]);
}

/// Reads the clocks of a patched process.
///
/// # Errors
/// [`Trouble::Unpatched`] if it is not patched.
pub(super) fn read(pid: i32) -> Result<Reading, Trouble> {
    find_patch(pid)?;
    let mut session = Session::one(pid)?;
    // It may have executed another program in the meantime.
    let (vdso, page) = find_patch(pid)?;
    let worker = session.worker()?;
    let (buffer, stack) = (page + 2 * PAGE, page + PAGES * PAGE);
    let mut times = [0; 6 * 16];
    session.write(buffer, &times)?;
    let function = vdso + own_plan().map_or(0, Plan::clock_gettime);
    let before_ns = super::reading::now_ns(nix::time::ClockId::CLOCK_REALTIME);
    session.execute(worker, page + stub::reader() as u64, stack, function, buffer)?;
    let after_ns = super::reading::now_ns(nix::time::ClockId::CLOCK_REALTIME);
    session.read(buffer, &mut times)?;
    drop(session);
    let words: Vec<i64> = times.as_chunks::<8>().0.iter().map(|word| i64::from_ne_bytes(*word)).collect();
    let ns: Vec<i64> = words.as_chunks::<2>().0.iter().map(|[s, ns]| s * 1_000_000_000 + ns).collect();
    let &[real_1, real, real_2, mono_1, mono, mono_2] = ns.as_slice() else {
        return Err(Trouble::Failed("its clock was not read".to_owned()));
    };
    // The process and the harness must read the same kernel clock.
    if !(before_ns <= real_1 && real_1 <= real_2 && real_2 <= after_ns) {
        let seen = format!("it read {real_1} and {real_2} between {before_ns} and {after_ns}");
        return Err(Trouble::Failed(format!("it does not see the harness's clock: {seen}")));
    }
    Ok(Reading {
        realtime: Off::between(real_1, real, real_2),
        monotonic: Off::between(mono_1, mono, mono_2),
    })
}

/// The memory map of a process.
struct Maps {
    ranges: Vec<(u64, u64)>,
    /// The start of the main thread's stack. It grows into the gap below it.
    stack: Option<u64>,
    vdso: (u64, u64),
}

impl Maps {
    fn of(pid: i32) -> Result<Self, Trouble> {
        let text = std::fs::read(format!("/proc/{pid}/maps")).map_err(Trouble::from)?;
        let (mut ranges, mut vdso, mut stack) = (Vec::new(), None, None);
        for line in String::from_utf8_lossy(&text).lines() {
            let range = line.split(' ').next().and_then(|range| {
                let (from, to) = range.split_once('-')?;
                Some((u64::from_str_radix(from, 16).ok()?, u64::from_str_radix(to, 16).ok()?))
            });
            let range =
                range.ok_or_else(|| Trouble::Failed(format!("cannot parse its memory map: {line}")))?;
            if line.ends_with(" [vdso]") {
                vdso = Some(range);
            }
            if line.ends_with(" [stack]") {
                stack = Some(range.0);
            }
            ranges.push(range);
        }
        Ok(Maps { ranges, stack, vdso: vdso.ok_or(Trouble::NoVdso)? })
    }

    /// A free address near the vDSO with room for our pages and some spare ones, preferably below it.
    fn hole(&self) -> Option<u64> {
        const SPARE: u64 = 4 * PAGE;
        let bytes = PAGES * PAGE + 2 * SPARE;
        let gaps = || {
            self.ranges.windows(2).map(|pair| (pair[0].1, pair[1].0)).filter(|(from, to)| to - from >= bytes)
        };
        let is_stack = |to: u64| Some(to) == self.stack;
        let below = gaps().rev().find(|(_, to)| *to <= self.vdso.0 && !is_stack(*to));
        let below = below.map(|(_, to)| to - SPARE - PAGES * PAGE);
        // Go reserves over a gigabyte directly below the vDSO, and on newer kernels only the stack is above it.
        let is_free = |from: u64, to: u64| !is_stack(to) || to - from >= STACK_ROOM;
        let above = || {
            gaps().find(|&(from, to)| from >= self.vdso.1 && is_free(from, to)).map(|(from, _)| from + SPARE)
        };
        let near = |address: &u64| address.abs_diff(self.vdso.0) < REACH;
        below.filter(near).or_else(|| above().filter(near))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_room_above_the_vdso_if_all_below_it_is_reserved() {
        let (vdso, end) = (0x7f00_0000_0000, 0x7f00_0000_2000);
        let hole = |stack: u64| {
            let ranges =
                vec![(0x40_0000, 0x50_0000), (vdso - 2 * REACH, vdso), (vdso, end), (stack, stack + PAGE)];
            Maps { ranges, stack: Some(stack), vdso: (vdso, end) }.hole()
        };
        assert_eq!((hole(end + (128 << 20)), hole(end + (8 << 20))), (Some(end + 4 * PAGE), None));
    }
}
