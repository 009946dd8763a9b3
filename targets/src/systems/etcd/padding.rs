//! Values of varying size. The history has only a number; the text that stands for it follows from that number.

use ordeal_core::Rng;

/// What is read instead of a text that nobody can have written. No load writes it, so it is evidence.
pub(super) const DAMAGED: i64 = -1;

/// The sizes of most values, in bytes.
const SMALL: (u64, u64) = (100, 400);
/// One in this many values is larger. Each doubling of its size is equally likely.
const LARGE_ONE_IN: u64 = 16;

/// Pads numbers to at most this many bytes; 0: not at all.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Padding(pub(super) u64);

impl Padding {
    pub(super) fn text(self, number: i64) -> Vec<u8> {
        let mut rng = Rng::fork(number as u64, "padding");
        let size = match rng.below(LARGE_ONE_IN) {
            0 => {
                let doublings = (self.0 / SMALL.1).max(1).ilog2();
                let most = self.0 >> rng.between(0, doublings.into());
                rng.between(most / 2, most)
            }
            _ => rng.between(SMALL.0, SMALL.1).min(self.0),
        } as usize;
        let mut text = number.to_string().into_bytes();
        if text.len() < size {
            text.push(b' ');
            let missing = size - text.len();
            text.extend(std::iter::repeat_with(|| rng.next_u64().to_le_bytes()).flatten().take(missing));
        }
        text
    }

    /// The number whose text this is.
    pub(super) fn number(self, text: &[u8]) -> i64 {
        let digits = text.split(|byte| *byte == b' ').next().and_then(|digits| str::from_utf8(digits).ok());
        digits.and_then(|digits| digits.parse().ok()).filter(|it| self.text(*it) == text).unwrap_or(DAMAGED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_values_are_small_and_any_damage_shows() {
        let padding = Padding(65_536);
        let mut sizes = Vec::new();
        for number in 1..=1000 {
            let mut text = padding.text(number);
            sizes.push(text.len());
            assert_eq!(padding.number(&text), number);
            assert_eq!(padding.number(&text[..text.len() - 1]), DAMAGED);
            text[50] ^= 1;
            assert_eq!(padding.number(&text), DAMAGED);
        }
        sizes.sort_unstable();
        assert!(sizes[0] >= 100 && sizes[900] <= 400 && (32_768..=65_536).contains(&sizes[999]), "{sizes:?}");
        assert_eq!(Padding::default().text(42), b"42");
    }
}
