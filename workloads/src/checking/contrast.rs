//! Shortens two different values so that they still differ.

use ordeal_core::text::cut;

/// Both texts with at most `chars` characters and an ellipsis. A long common beginning is left out.
pub(crate) fn contrast(one: &str, other: &str, chars: usize) -> [String; 2] {
    let common = one.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    [one, other].map(|text| {
        if common < chars {
            return cut(text, chars).into_owned();
        }
        let rest: String = text.chars().skip(common - chars / 2).collect();
        cut(&format!("…{rest}"), chars).into_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortened_values_still_differ() {
        assert_eq!(contrast("abc", "abd", 6), ["abc", "abd"]);
        assert_eq!(contrast("abcdefgh", "abXdefgh", 6), ["abcdef…", "abXdef…"]);
        assert_eq!(contrast("abcdéfgh1", "abcdéfgh2", 6), ["…fgh1", "…fgh2"]);
        assert_eq!(contrast("abcdef", "abcdefg", 6), ["…def", "…defg"]);
    }
}
