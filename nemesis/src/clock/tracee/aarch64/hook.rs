//! Replaces one instruction of a function by a jump.
//!
//! That is the first one, unless it is a landing pad: with branch target identification, a call through a pointer must
//! find it there. A landing pad may also sign the return address, which is undone after the jump.

use std::ops::Range;

use crate::clock::tracee::stub::{RELOCATED_BYTES, Replacement};

/// A jump reaches 128 MiB.
pub(in crate::clock) const REACH: u64 = 120 << 20;
/// The size of every instruction.
pub(in crate::clock) const JUMP_BYTES: usize = 4;
const WORD: u64 = JUMP_BYTES as u64;

const B: u32 = 0x1400_0000;
const NOP: u32 = 0xd503_201f;
const LDR_LITERAL: u32 = 0x5800_0000;
const BTI_C: u32 = 0xd503_245f;
const BTI_JC: u32 = 0xd503_24df;
const PACIASP: u32 = 0xd503_233f;
const PACIBSP: u32 = 0xd503_237f;
const AUTIASP: u32 = 0xd503_23bf;
const AUTIBSP: u32 = 0xd503_23ff;
/// The landing pads, each with the instruction that undoes it.
const LANDING_PADS: [(u32, u32); 4] = [(BTI_C, NOP), (BTI_JC, NOP), (PACIASP, AUTIASP), (PACIBSP, AUTIBSP)];
/// Where the jump arrives, in the space for the relocated beginning.
const ARRIVAL: usize = RELOCATED_BYTES / 2;

/// How an instruction depends on its own address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relative {
    No,
    /// `adr` or `adrp`, which compute this address.
    Address(u64),
    /// `to_second_next`: the same branch, but over just one instruction.
    Branch {
        target: u64,
        to_second_next: u32,
    },
    /// A call, or the load of a literal.
    Unmovable,
}

fn decode(word: u32, at: u64) -> Relative {
    let field = |lowest: u32, bits: u32| i64::from((word << (32 - lowest - bits)) as i32 >> (32 - bits));
    let branch = |lowest: u32, bits: u32| Relative::Branch {
        target: at.wrapping_add_signed(4 * field(lowest, bits)),
        to_second_next: word & !(((1 << bits) - 1) << lowest) | 2 << lowest,
    };
    let distance = field(5, 19) << 2 | i64::from(word >> 29 & 3);
    match word >> 24 {
        0x14..=0x17 => branch(0, 26),
        // `b.cond`, `cbz`, `cbnz`.
        0x54 | 0x34 | 0x35 | 0xb4 | 0xb5 => branch(5, 19),
        // `tbz`, `tbnz`.
        0x36 | 0x37 | 0xb6 | 0xb7 => branch(5, 14),
        high if high & 0x9f == 0x10 => Relative::Address(at.wrapping_add_signed(distance)),
        high if high & 0x9f == 0x90 => Relative::Address((at & !0xfff).wrapping_add_signed(distance << 12)),
        // All other branches by a distance, and literals.
        high if high & 0x1c == 0x14 && high & 0xfc != 0xd4 || high & 0x3b == 0x18 => Relative::Unmovable,
        _ => Relative::No,
    }
}

fn jump(from: u64, to: u64) -> u32 {
    B | (to.wrapping_sub(from) >> 2) as u32 & 0x03ff_ffff
}

/// The target of the jump at this address, if there is one.
pub(in crate::clock) fn jump_target(at: u64, bytes: [u8; JUMP_BYTES]) -> Option<u64> {
    match decode(u32::from_le_bytes(bytes), at) {
        Relative::Branch { target, .. } => Some(target),
        _ => None,
    }
}

/// How one function of the vDSO is replaced.
#[derive(Debug)]
pub(in crate::clock) struct Hook {
    /// A row of [`LANDING_PADS`].
    landing_pad: Option<(u32, u32)>,
    /// The overwritten instruction, and its offset in the vDSO.
    moved: u32,
    at: u64,
    /// Offsets in the code page.
    entry: usize,
    relocated: usize,
}

impl Hook {
    pub(in crate::clock::tracee) fn new(
        image: &[u8],
        function: Range<usize>,
        replacement: Replacement,
    ) -> Result<Self, String> {
        let offsets = (function.start as u64..).step_by(JUMP_BYTES);
        let words = image.get(function).ok_or("lies outside")?.as_chunks().0;
        let body = Vec::from_iter(words.iter().copied().map(u32::from_le_bytes).zip(offsets));
        let &(first, start) = body.first().ok_or("is empty")?;
        let landing_pad = LANDING_PADS.into_iter().find(|(pad, _)| *pad == first);
        let &(moved, at) = body.get(usize::from(landing_pad.is_some())).ok_or("has no room for a jump")?;
        if decode(moved, at) == Relative::Unmovable {
            return Err(format!("begins with an instruction that cannot be moved: {moved:#010x}"));
        }
        let mut targets = body.iter().filter_map(|&(word, from)| jump_target(from, word.to_le_bytes()));
        if targets.any(|target| (start..=at).contains(&target)) {
            return Err("jumps back into its first instructions".to_owned());
        }
        let relocated = replacement.relocated.ok_or("has no place for its beginning")?;
        Ok(Hook { landing_pad, moved, at, entry: replacement.entry, relocated })
    }

    /// The offsets in the vDSO of the instruction that the jump overwrites.
    pub(in crate::clock) fn overwritten(&self) -> Range<u64> {
        self.at..self.at + WORD
    }

    /// Writes it into the code page, for these addresses.
    pub(in crate::clock) fn relocate(&self, code: &mut [u8], page: u64, vdso: u64) {
        let mut write = |at: usize, words: &[u32]| {
            let places = code[at..].as_chunks_mut().0.iter_mut();
            places.zip(words).for_each(|(place, word)| *place = word.to_le_bytes());
        };
        let (pad, undo) = self.landing_pad.unwrap_or((NOP, NOP));
        let here = page + self.relocated as u64;
        let back = jump(here + 2 * WORD, vdso + self.at + WORD);
        let beginning = match decode(self.moved, vdso + self.at) {
            Relative::No | Relative::Unmovable => vec![pad, self.moved, back],
            Relative::Branch { target, to_second_next } => {
                vec![pad, to_second_next, back, jump(here + 3 * WORD, target)]
            }
            Relative::Address(address) => {
                // The same register gets the address from three words further on.
                let load = LDR_LITERAL | 3 << 5 | self.moved & 0x1f;
                vec![pad, load, back, NOP, address as u32, (address >> 32) as u32]
            }
        };
        write(self.relocated, &beginning);
        write(
            self.relocated + ARRIVAL,
            &[undo, jump(here + ARRIVAL as u64 + WORD, page + self.entry as u64)],
        );
    }

    pub(in crate::clock) fn jump(&self, page: u64, vdso: u64) -> [u8; JUMP_BYTES] {
        jump(vdso + self.at, page + (self.relocated + ARRIVAL) as u64).to_le_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VDSO: u64 = 0xffff_8000_0000;
    const PAGE: u64 = VDSO + REACH;
    const FUNCTION: u64 = VDSO + 0x400;
    /// `cmp w0, 15`.
    const CMP: u32 = 0x7100_3c1f;

    /// The hook for a function, and the code page, which starts with the relocated beginning.
    fn hooked(function: &[u32]) -> Result<(Hook, Vec<u32>), String> {
        let image =
            Vec::from_iter([0; 0x100].iter().chain(function).flat_map(|word| u32::to_le_bytes(*word)));
        let hook = Hook::new(&image, 0x400..image.len(), Replacement { entry: 0x200, relocated: Some(0) })?;
        let mut code = [0; RELOCATED_BYTES];
        hook.relocate(&mut code, PAGE, VDSO);
        Ok((hook, code.as_chunks().0.iter().copied().map(u32::from_le_bytes).collect()))
    }

    fn target(code: &[u32], place: usize) -> u64 {
        jump_target(PAGE + WORD * place as u64, code[place].to_le_bytes()).unwrap()
    }

    #[test]
    fn a_landing_pad_stays_and_its_signature_is_undone() {
        for (first, at, beginning, undo) in [
            (CMP, FUNCTION, [NOP, CMP], NOP),
            (BTI_C, FUNCTION + 4, [BTI_C, CMP], NOP),
            (PACIASP, FUNCTION + 4, [PACIASP, CMP], AUTIASP),
        ] {
            let (hook, code) = hooked(&[first, CMP]).unwrap();
            assert_eq!(VDSO + hook.overwritten().start, at);
            assert_eq!((&code[..2], target(&code, 2)), (&beginning[..], at + 4));
            let arrival = (jump_target(at, hook.jump(PAGE, VDSO)).unwrap() - PAGE) as usize / 4;
            assert_eq!((code[arrival], target(&code, arrival + 1)), (undo, PAGE + 0x200));
        }
    }

    #[test]
    fn moved_instructions_keep_their_addresses() {
        // `b`, `b.hi`, `cbz x0` and `tbnz w0, 31`.
        for (branch, moved, to) in [
            (0x17ff_ffc0, 0x1400_0002, FUNCTION - 0x100),
            (0x5400_0208, 0x5400_0048, FUNCTION + 0x40),
            (0xb400_0200, 0xb400_0040, FUNCTION + 0x40),
            (0x37ff_f800, 0x37f8_0040, FUNCTION - 0x100),
        ] {
            let (_, code) = hooked(&[branch]).unwrap();
            assert_eq!((code[1], target(&code, 2), target(&code, 3)), (moved, FUNCTION + 4, to));
        }
        // `adr x5` and `adrp x5` become `ldr x5`.
        for (word, address) in [(0x10fe_e005, VDSO - 0x2000), (0xd0ff_ffe5, VDSO - 0x2000)] {
            let (_, code) = hooked(&[word]).unwrap();
            assert_eq!((code[1], u64::from(code[5]) << 32 | u64::from(code[4])), (0x5800_0065, address));
        }
    }

    #[test]
    fn functions_that_a_jump_would_break_are_refused() {
        for (function, why) in [
            (&[BTI_C][..], "no room"),
            (&[0x9400_0010], "cannot be moved"),
            (&[LDR_LITERAL], "cannot be moved"),
            (&[BTI_C, CMP, 0x17ff_ffff], "jumps back"),
        ] {
            let error = hooked(function).unwrap_err();
            assert!(error.contains(why), "{function:x?}: {error}");
        }
    }
}
