//! The vDSO: kernel code that is mapped into every process, so that programs can read clocks without a system call.
//!
//! Its functions are found in its table of dynamic symbols. The first instructions of each are replaced by a jump, and
//! moved to the code page, with their relative addresses corrected.
//! Source: vdso(7), elf(5).

use super::arch::{self, Hook, JUMP_BYTES};
use super::stub;

/// How to patch one version of the vDSO, at any address.
#[derive(Debug)]
pub(super) struct Plan {
    /// The unpatched vDSO.
    image: Vec<u8>,
    /// The offset of each function, and how it is replaced.
    functions: Vec<(usize, Hook)>,
    syscall: usize,
}

impl Plan {
    /// # Errors
    /// What is unexpected in this vDSO.
    pub(super) fn of(image: &[u8]) -> Result<Self, String> {
        let symbols = symbols(image).ok_or("cannot read its symbol table")?;
        let syscall = arch::find_syscall(image).ok_or("it makes no system call")?;
        let mut functions = Vec::new();
        for (name, replacement) in arch::functions() {
            let symbol = symbols.iter().find(|symbol| symbol.name == name);
            let &Symbol { at, bytes, .. } = symbol.ok_or_else(|| format!("it has no {name}"))?;
            let hook =
                Hook::new(image, at..at + bytes, replacement).map_err(|why| format!("{name}: {why}"))?;
            functions.push((at, hook));
        }
        Ok(Plan { image: image.to_vec(), functions, syscall })
    }

    fn hooks(&self) -> impl Iterator<Item = &Hook> {
        self.functions.iter().map(|(_, hook)| hook)
    }

    /// The code page for the address `page`, in a process with this address of the vDSO.
    pub(super) fn code(&self, page: u64, vdso: u64) -> Vec<u8> {
        let mut code = vec![0; stub::CODE_BYTES];
        code[..stub::code().len()].copy_from_slice(stub::code());
        code[stub::MARK_AT..][..stub::MARK.len()].copy_from_slice(stub::MARK);
        self.hooks().for_each(|hook| hook.relocate(&mut code, page, vdso));
        code
    }

    /// The jumps into the code page: addresses and instructions.
    pub(super) fn jumps(&self, page: u64, vdso: u64) -> impl Iterator<Item = (u64, [u8; JUMP_BYTES])> {
        self.hooks().map(move |hook| (vdso + hook.overwritten().start, hook.jump(page, vdso)))
    }

    /// The offset of the first of them.
    pub(super) fn first_jump(&self) -> u64 {
        self.hooks().next().map_or(0, |hook| hook.overwritten().start)
    }

    /// Whether an address is inside the overwritten instructions: a thread there would continue in the middle of a
    /// jump.
    pub(super) fn is_inside(&self, address: u64, vdso: u64) -> bool {
        self.hooks().map(Hook::overwritten).any(|it| (vdso + it.start + 1..vdso + it.end).contains(&address))
    }

    /// Whether this is the version of the vDSO that the plan is for.
    pub(super) fn fits(&self, image: &[u8]) -> bool {
        self.image == image
    }

    /// The offset of `clock_gettime` in the vDSO.
    pub(super) fn clock_gettime(&self) -> u64 {
        self.functions.first().map_or(0, |(at, _)| *at as u64)
    }

    /// The offset of a system call instruction in the vDSO.
    pub(super) fn syscall(&self) -> u64 {
        self.syscall as u64
    }
}

struct Symbol {
    name: String,
    at: usize,
    bytes: usize,
}

/// The symbols of the image; `None` if it has an unexpected format.
fn symbols(image: &[u8]) -> Option<Vec<Symbol>> {
    const LOAD: u64 = 1;
    const DYNAMIC: u64 = 2;
    let word = |at: usize, bytes: usize| {
        let mut word = [0; 8];
        word[..bytes].copy_from_slice(image.get(at..at.checked_add(bytes)?)?);
        Some(u64::from_le_bytes(word))
    };
    let address = |at: usize| word(at, 8).map(|a| a as usize);
    // ELF, 64 bits, little-endian.
    if image.get(..6)? != b"\x7fELF\x02\x01" {
        return None;
    }
    let (headers, count) = (address(32)?, word(56, 2)? as usize);
    let header = |kind| (0..count).map(|i| headers + 56 * i).find(|&at| word(at, 4) == Some(kind));
    let loaded = header(LOAD)?;
    let shift = address(loaded + 16)?.wrapping_sub(address(loaded + 8)?);
    let dynamic = address(header(DYNAMIC)? + 8)?;
    // DT_STRTAB, DT_SYMTAB, DT_HASH, DT_GNU_HASH.
    let entry = |tag: u64| {
        let entries = (0..image.len() / 16)
            .map(|i| dynamic + 16 * i)
            .take_while(|&at| word(at, 8).is_some_and(|t| t != 0));
        entries
            .into_iter()
            .find(|&at| word(at, 8) == Some(tag))
            .and_then(|at| Some(address(at + 8)?.wrapping_sub(shift)))
    };
    let (names, table) = (entry(5)?, entry(6)?);
    let symbols = match entry(4) {
        Some(hash) => word(hash + 4, 4)? as usize,
        // The number of symbols is unknown: the table ends at the end of the image at the latest.
        None => image.len().checked_sub(table)? / 24,
    };
    let mut found = Vec::new();
    for at in (1..symbols).map(|i| table + 24 * i) {
        let (Some(name), Some(section), Some(value), Some(bytes)) =
            (word(at, 4), word(at + 6, 2), address(at + 8), address(at + 16))
        else {
            break;
        };
        let name: Vec<u8> = image
            .get(names + name as usize..)
            .unwrap_or_default()
            .iter()
            .copied()
            .take_while(|&c| c != 0)
            .collect();
        if section != 0 {
            found.push(Symbol {
                name: String::from_utf8_lossy(&name).into_owned(),
                at: value.wrapping_sub(shift),
                bytes,
            });
        }
    }
    Some(found)
}
