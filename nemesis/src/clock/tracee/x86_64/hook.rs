//! Replaces the first instructions of a function by a jump. On some kernels, such as Ubuntu's 5.15, a function is only a
//! jump to the code that does the work.

use std::ops::Range;

use iced_x86::{
    BlockEncoder, BlockEncoderOptions, Code, Decoder, DecoderOptions, FlowControl, Instruction,
    InstructionBlock, Mnemonic, OpKind,
};

use crate::clock::tracee::stub::{self, Replacement};

/// A jump reaches 2 GiB.
pub(in crate::clock) const REACH: u64 = 1 << 30;
/// `jmp rel32`.
pub(in crate::clock) const JUMP_BYTES: usize = 5;
const JUMP: u8 = 0xe9;
/// Instructions are encoded for a code page this far below the vDSO, and corrected for the actual distance.
const PLANNED_BELOW: u64 = 1 << 20;

/// How one function of the vDSO is replaced.
#[derive(Debug)]
pub(in crate::clock) struct Hook {
    overwritten: Range<u64>,
    replacement: Replacement,
    moved: Vec<u8>,
    /// The offsets of 32-bit distances to the vDSO in the code page.
    distances: Vec<usize>,
}

impl Hook {
    pub(in crate::clock::tracee) fn new(
        image: &[u8],
        function: Range<usize>,
        replacement: Replacement,
    ) -> Result<Self, String> {
        let start = function.start;
        let body = image.get(function).ok_or("lies outside")?;
        let at = PLANNED_BELOW + start as u64;
        let (moved, replaced) = prologue(&image[start..], at)?;
        let inside = at + 1..at + replaced as u64;
        let enters =
            |i: Instruction| i.op0_kind() == OpKind::NearBranch64 && inside.contains(&i.near_branch_target());
        if Decoder::with_ip(64, body, at, DecoderOptions::NONE).iter().any(enters) {
            return Err("jumps back into its first instructions".to_owned());
        }
        let overwritten = start as u64..(start + replaced) as u64;
        let mut hook = Hook { overwritten, replacement, moved: Vec::new(), distances: Vec::new() };
        if let Some(place) = replacement.relocated {
            hook.encode(&moved, place)?;
        }
        Ok(hook)
    }

    /// Encodes instructions into the code page, which is assumed to be at address 0.
    fn encode(&mut self, instructions: &[Instruction], place: usize) -> Result<(), String> {
        let options = BlockEncoderOptions::RETURN_NEW_INSTRUCTION_OFFSETS
            | BlockEncoderOptions::RETURN_CONSTANT_OFFSETS;
        let block = InstructionBlock::new(instructions, place as u64);
        let encoded = BlockEncoder::encode(64, block, options).map_err(|e| e.to_string())?;
        let bytes = &encoded.code_buffer;
        if bytes.len() > stub::RELOCATED_BYTES {
            return Err(format!("its beginning takes {} bytes", bytes.len()));
        }
        self.moved.clone_from(bytes);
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

    /// The offsets in the vDSO of the instructions that the jump overwrites.
    pub(in crate::clock) fn overwritten(&self) -> Range<u64> {
        self.overwritten.clone()
    }

    /// Writes them into the code page, for these addresses.
    pub(in crate::clock) fn relocate(&self, code: &mut [u8], page: u64, vdso: u64) {
        let Some(place) = self.replacement.relocated else { return };
        code[place..][..self.moved.len()].copy_from_slice(&self.moved);
        let correction = vdso.wrapping_sub(page).wrapping_sub(PLANNED_BELOW) as u32;
        for &at in &self.distances {
            if let Some(distance) = code[at..].first_chunk_mut::<4>() {
                *distance = u32::from_le_bytes(*distance).wrapping_add(correction).to_le_bytes();
            }
        }
    }

    pub(in crate::clock) fn jump(&self, page: u64, vdso: u64) -> [u8; JUMP_BYTES] {
        let next = vdso + self.overwritten.start + JUMP_BYTES as u64;
        let distance = (page + self.replacement.entry as u64).wrapping_sub(next) as u32;
        let [a, b, c, d] = distance.to_le_bytes();
        [JUMP, a, b, c, d]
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
pub(in crate::clock) fn jump_target(at: u64, bytes: [u8; JUMP_BYTES]) -> Option<u64> {
    let [JUMP, distance @ ..] = bytes else { return None };
    Some((at + JUMP_BYTES as u64).wrapping_add_signed(i64::from(i32::from_le_bytes(distance))))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDBR64: [u8; 4] = [0xf3, 0x0f, 0x1e, 0xfa];

    /// Patches a function with this code. Returns where its relocated beginning continues, relative to the function.
    fn continues_at(function: &[u8]) -> Result<i64, String> {
        let (at, place) = (0x400, 0x800);
        let (page, vdso) = (0x7f00_0123_4000, 0x7f00_0000_0000);
        let image = [&vec![0xcc; at], function].concat();
        let hook = Hook::new(&image, at..image.len(), Replacement { entry: 0, relocated: Some(place) })?;
        let mut code = vec![0; stub::CODE_BYTES];
        hook.relocate(&mut code, page, vdso);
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
