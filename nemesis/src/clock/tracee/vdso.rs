//! The vDSO: kernel code that is mapped into every process, so that programs can read clocks without a system call.
//!
//! Its functions are found in its table of dynamic symbols. The first instructions of each are replaced by a jump, and
//! moved to the code page, with their relative addresses corrected. On some kernels, such as Ubuntu's 5.15, a function is
//! only a jump to the code that does the work.
//! Source: vdso(7), elf(5).

use iced_x86::{
    BlockEncoder, BlockEncoderOptions, Code, Decoder, DecoderOptions, FlowControl, Instruction,
    InstructionBlock, Mnemonic, OpKind,
};

use super::stub;
use crate::clock::page::PAGE_BYTES;

/// In the order of [`stub::entries`].
const FUNCTIONS: [&str; 3] = ["__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time"];
/// `jmp rel32`.
const JUMP_BYTES: usize = 5;
const JUMP: u8 = 0xe9;
/// `syscall`.
const SYSCALL: [u8; 2] = [0x0f, 0x05];
/// The plan assumes that the code page is this far below the vDSO; relative addresses are corrected for the actual
/// distance.
const PLANNED_BELOW: u64 = 1 << 20;

/// A function of the vDSO to replace.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Function {
    /// Its offset in the vDSO.
    at: usize,
    /// The size of the instructions that the jump overwrites, in bytes.
    replaced: usize,
    /// The offset of its replacement in the code page.
    entry: usize,
}

/// How to patch one version of the vDSO, at any address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    /// The unpatched vDSO.
    image: Vec<u8>,
    functions: Vec<Function>,
    code: Vec<u8>,
    /// The offsets of 32-bit distances to the vDSO in the code.
    distances: Vec<usize>,
    syscall: usize,
}

impl Plan {
    /// # Errors
    /// What is unexpected in this vDSO.
    pub(super) fn of(image: &[u8]) -> Result<Self, String> {
        let symbols = symbols(image).ok_or("cannot read its symbol table")?;
        let syscall = image.windows(2).position(|two| two == SYSCALL).ok_or("it makes no system call")?;
        let mut code = vec![0; PAGE_BYTES];
        code[..stub::code().len()].copy_from_slice(stub::code());
        code[stub::MARK_AT..][..stub::MARK.len()].copy_from_slice(stub::MARK);
        let mut plan =
            Plan { image: image.to_vec(), functions: Vec::new(), code, distances: Vec::new(), syscall };
        for ((name, entry), relocated) in FUNCTIONS.iter().zip(stub::entries()).zip(stub::RELOCATED) {
            let symbol = symbols
                .iter()
                .find(|symbol| symbol.name == *name)
                .ok_or_else(|| format!("it has no {name}"))?;
            plan.replace(symbol, entry, relocated).map_err(|why| format!("{name}: {why}"))?;
        }
        Ok(plan)
    }

    fn replace(&mut self, symbol: &Symbol, entry: usize, relocated: Option<usize>) -> Result<(), String> {
        let end = symbol.at + symbol.bytes;
        let body = self.image.get(symbol.at..end).ok_or("lies outside")?;
        let at = PLANNED_BELOW + symbol.at as u64;
        let (moved, replaced) = prologue(&self.image[symbol.at..], at)?;
        let inside = at + 1..at + replaced as u64;
        let enters =
            |i: Instruction| i.op0_kind() == OpKind::NearBranch64 && inside.contains(&i.near_branch_target());
        if Decoder::with_ip(64, body, at, DecoderOptions::NONE).iter().any(enters) {
            return Err("jumps back into its first instructions".to_owned());
        }
        if let Some(place) = relocated {
            self.relocate(&moved, place)?;
        }
        self.functions.push(Function { at: symbol.at, replaced, entry });
        Ok(())
    }

    /// Encodes instructions into the code page, which is assumed to be at address 0.
    fn relocate(&mut self, instructions: &[Instruction], place: usize) -> Result<(), String> {
        let options = BlockEncoderOptions::RETURN_NEW_INSTRUCTION_OFFSETS
            | BlockEncoderOptions::RETURN_CONSTANT_OFFSETS;
        let block = InstructionBlock::new(instructions, place as u64);
        let encoded = BlockEncoder::encode(64, block, options).map_err(|e| e.to_string())?;
        let bytes = &encoded.code_buffer;
        if bytes.len() > stub::RELOCATED_BYTES {
            return Err(format!("its beginning takes {} bytes", bytes.len()));
        }
        self.code[place..place + bytes.len()].copy_from_slice(bytes);
        let places = encoded.new_instruction_offsets.iter().zip(&encoded.constant_offsets);
        for ((&begin, constants), instruction) in places.zip(instructions) {
            let constant = if instruction.is_ip_rel_memory_operand() {
                constants.displacement_offset()
            } else if instruction.op_count() > 0 && instruction.op0_kind() == OpKind::NearBranch64 {
                constants.immediate_offset()
            } else {
                continue;
            };
            self.distances.push(place + begin as usize + constant);
        }
        Ok(())
    }

    /// The code page for the address `page`, in a process with this address of the vDSO.
    pub(super) fn code(&self, page: u64, vdso: u64) -> Vec<u8> {
        let mut code = self.code.clone();
        let correction = vdso.wrapping_sub(page).wrapping_sub(PLANNED_BELOW) as u32;
        for &at in &self.distances {
            if let Some(distance) = code[at..].first_chunk_mut::<4>() {
                *distance = u32::from_le_bytes(*distance).wrapping_add(correction).to_le_bytes();
            }
        }
        code
    }

    /// The jumps into the code page: addresses and instructions.
    pub(super) fn jumps(&self, page: u64, vdso: u64) -> impl Iterator<Item = (u64, [u8; JUMP_BYTES])> {
        self.functions.iter().map(move |function| {
            let at = vdso + function.at as u64;
            let distance = (page + function.entry as u64).wrapping_sub(at + JUMP_BYTES as u64) as u32;
            let [a, b, c, d] = distance.to_le_bytes();
            (at, [JUMP, a, b, c, d])
        })
    }

    /// Whether an address is inside the overwritten instructions: a thread there would continue in the middle of a
    /// jump.
    pub(super) fn is_inside(&self, address: u64, vdso: u64) -> bool {
        let begins = self.functions.iter().map(|f| (vdso + f.at as u64, f.replaced as u64));
        begins.into_iter().any(|(begin, bytes)| (begin + 1..begin + bytes).contains(&address))
    }

    /// Whether this is the version of the vDSO that the plan is for.
    pub(super) fn fits(&self, image: &[u8]) -> bool {
        self.image == image
    }

    /// The offset of `clock_gettime` in the vDSO.
    pub(super) fn clock_gettime(&self) -> u64 {
        self.functions.first().map_or(0, |function| function.at as u64)
    }

    /// The offset of a system call instruction in the vDSO.
    pub(super) fn syscall(&self) -> u64 {
        self.syscall as u64
    }
}

/// The instructions that a jump overwrites in the function at this address, ending with a jump to where it continues;
/// and how many bytes they occupied.
fn prologue(code: &[u8], at: u64) -> Result<(Vec<Instruction>, usize), String> {
    let mut decoder = Decoder::with_ip(64, code, at, DecoderOptions::NONE);
    let (mut moved, mut target) = (Vec::new(), None);
    while decoder.position() < JUMP_BYTES {
        let instruction = decoder.decode();
        if target.is_some() {
            // A short jump leaves room only if padding follows.
            if !matches!(instruction.mnemonic(), Mnemonic::Nop | Mnemonic::Int3) {
                return Err("has no room for a jump".to_owned());
            }
        } else if instruction.is_jmp_short_or_near() {
            target = Some(instruction.near_branch_target());
        } else if !instruction.is_invalid() && instruction.flow_control() == FlowControl::Next {
            moved.push(instruction);
        } else {
            // Control could return into the overwritten instructions.
            return Err(format!("begins with an instruction that cannot be moved: {:?}", instruction.code()));
        }
    }
    let jump = Instruction::with_branch(Code::Jmp_rel32_64, target.unwrap_or(decoder.ip()));
    moved.push(jump.map_err(|e| e.to_string())?);
    Ok((moved, decoder.position()))
}

/// The target of the jump at this address, if there is one.
pub(super) fn jump_target(at: u64, bytes: [u8; JUMP_BYTES]) -> Option<u64> {
    let [JUMP, distance @ ..] = bytes else { return None };
    Some((at + JUMP_BYTES as u64).wrapping_add_signed(i64::from(i32::from_le_bytes(distance))))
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

#[cfg(test)]
mod tests {
    use super::*;

    const ENDBR64: [u8; 4] = [0xf3, 0x0f, 0x1e, 0xfa];

    /// Patches a function with this code. Returns where its relocated beginning continues, relative to the function.
    fn continues_at(function: &[u8]) -> Result<i64, String> {
        let (at, place) = (0x400, 0x800);
        let (page, vdso) = (0x7f00_0123_4000, 0x7f00_0000_0000);
        let mut plan = Plan {
            image: [&vec![0xcc; at], function].concat(),
            functions: Vec::new(),
            code: vec![0; PAGE_BYTES],
            distances: Vec::new(),
            syscall: 0,
        };
        plan.replace(&Symbol { name: String::new(), at, bytes: function.len() }, 0, Some(place))?;
        let code = plan.code(page, vdso);
        let mut decoder = Decoder::with_ip(64, &code[place..], page + place as u64, DecoderOptions::NONE);
        let jump = decoder.iter().find(Instruction::is_jmp_near).unwrap();
        Ok(jump.near_branch_target().wrapping_sub(vdso + at as u64) as i64)
    }

    #[test]
    fn a_leading_jump_keeps_its_target() {
        let back = [JUMP, 0x00, 0xff, 0xff, 0xff];
        assert_eq!(continues_at(&back), Ok(5 - 0x100));
        assert_eq!(continues_at(&[&ENDBR64[..], &back].concat()), Ok(9 - 0x100));
        assert_eq!(continues_at(&[&ENDBR64[..], &[0xeb, 0x10]].concat()), Ok(6 + 0x10));
        assert_eq!(continues_at(&[0xeb, 0x10, 0xcc, 0x66, 0x90]), Ok(2 + 0x10), "padding makes room");
        assert_eq!(continues_at(&[0x55, 0x48, 0x89, 0xe5, 0x41, 0x57, 0xc3]), Ok(6), "an ordinary prologue");
    }

    #[test]
    fn functions_that_a_jump_would_break_are_refused() {
        for (function, why) in [
            (&[0xeb, 0x10, 0x55, 0x55, 0x55][..], "no room"),
            (&[0x55, 0xc3, 0x90, 0x90, 0x90], "cannot be moved"),
            (&[0x55], "cannot be moved"),
            (&[0x55, 0x55, 0x55, 0x55, 0x55, 0xeb, 0xfb], "jumps back"),
        ] {
            let error = continues_at(function).unwrap_err();
            assert!(error.contains(why), "{function:x?}: {error}");
        }
    }
}
