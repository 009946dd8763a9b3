//! Makes programs of older versions of Go, such as 1.19, read their clocks by the vDSO.
//!
//! They look up `__kernel_clock_gettime` by the hashes of another name. That happens to work on Linux 6.1. On 6.12 it does
//! not, and they make system calls instead, which a clock fault would miss although its proof succeeds.
//! Source: `vdsoSymbolKeys` in Go's `runtime/vdso_linux_arm64.go`.

use crate::clock::tracee::TraceError;
use crate::clock::tracee::session::Session;

const NAME: &[u8; 22] = b"__kernel_clock_gettime";
/// Its GNU hash and its ELF hash.
const RIGHT_HASHES: u64 = 0xdfa9_41fd_0b0c_d725;
const WRONG_HASHES: u64 = 0x6e43_a318_0d35_ec75;
/// How much of a program's data is searched.
const DATA_BYTES_MAX: u64 = 64 << 20;

/// If the process is such a program, gives it the address of the vDSO's `clock_gettime`.
pub(in crate::clock::tracee) fn lead_to_vdso(
    session: &Session,
    pid: i32,
    function: u64,
) -> Result<(), TraceError> {
    let Some((start, data)) = data_of(session, pid) else { return Ok(()) };
    let words = data.as_chunks::<8>().0;
    // An entry has the name, its length, the hashes, and a pointer to the result.
    let middle = [NAME.len() as u64, WRONG_HASHES].map(u64::to_ne_bytes);
    let Some(entry) = words.windows(4).position(|it| it[1] == middle[0] && it[2] == middle[1]) else {
        return Ok(());
    };
    // A dynamic program is patched before it looks, and before its pointers are valid; a static one afterwards.
    session.write(start + 8 * (entry as u64 + 2), &RIGHT_HASHES.to_ne_bytes())?;
    let mut name = [0; NAME.len()];
    if session.read(u64::from_ne_bytes(words[entry]), &mut name).is_ok() && name == *NAME {
        session.write(u64::from_ne_bytes(words[entry + 3]), &function.to_ne_bytes())?;
    }
    Ok(())
}

/// The address and the contents of the program's initialised data. Source: proc_pid_stat(5).
fn data_of(session: &Session, pid: i32) -> Option<(u64, Vec<u8>)> {
    let stat = ordeal_os::process::stat(format!("/proc/{pid}"))?;
    let start = stat.start_data?.next_multiple_of(8);
    let end = stat.end_data?;
    let mut data = vec![0; end.checked_sub(start)?.min(DATA_BYTES_MAX) as usize];
    session.read(start, &mut data).ok().map(|()| (start, data))
}
