//! Parses a fault's arguments, the comma-separated list in `delay(100ms, jitter=20ms, n1)`.

use crate::Rng;

/// A list of arguments. Parsers take them one by one; any that remain are an error.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Words {
    left: Vec<String>,
}

impl FromIterator<String> for Words {
    fn from_iter<I: IntoIterator<Item = String>>(words: I) -> Self {
        Words { left: words.into_iter().collect() }
    }
}

impl Words {
    /// Splits a list at its commas.
    pub fn parse(text: &str) -> Self {
        let words = text.split(',').map(|word| word.trim().to_owned());
        Words { left: words.filter(|word| !word.is_empty()).collect() }
    }

    /// These arguments, followed by the others.
    #[must_use]
    pub fn and(&self, others: Words) -> Words {
        Words { left: self.left.iter().cloned().chain(others.left).collect() }
    }

    /// The remaining arguments.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.left.iter().map(String::as_str)
    }

    /// Whether all arguments satisfy the predicate.
    pub fn are_all(&self, is_such: impl Fn(&str) -> bool) -> bool {
        self.left.iter().all(|word| is_such(word))
    }

    /// Whether no arguments remain.
    pub fn is_empty(&self) -> bool {
        self.left.is_empty()
    }

    /// Takes the argument `name`, and returns whether it was present.
    pub fn flag(&mut self, name: &str) -> bool {
        self.take(|word| (word == name).then_some(())).is_some()
    }

    /// Takes the first argument that `read` can parse.
    pub fn take<T>(&mut self, mut read: impl FnMut(&str) -> Option<T>) -> Option<T> {
        let (at, value) = self.left.iter().enumerate().find_map(|(at, word)| Some((at, read(word)?)))?;
        self.left.remove(at);
        Some(value)
    }

    /// Takes the argument `key=value` and parses its value; `None` if it is absent.
    ///
    /// # Errors
    /// If the value cannot be parsed. `expected` describes a valid one.
    pub fn value<T>(
        &mut self,
        key: &str,
        expected: &str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let found = self.take(|word| {
            let (name, value) = word.split_once('=')?;
            (name.trim() == key).then(|| value.trim().to_owned())
        });
        let Some(text) = found else { return Ok(None) };
        read(&text).map(Some).ok_or_else(|| format!("`{key}={text}`: expected {expected}"))
    }

    /// Rejects any remaining arguments.
    ///
    /// # Errors
    /// The first remaining argument, and what is expected.
    pub fn finish(self, expected: &str) -> Result<(), String> {
        match self.left.first() {
            None => Ok(()),
            Some(word) => Err(format!("`{word}` is not understood; expected {expected}")),
        }
    }
}

/// Parses a duration such as `250us`, `100ms`, `1.5s`, `2m` or `3h`; returns microseconds.
pub fn time_us(text: &str) -> Option<u64> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.')?;
    let (number, unit) = text.split_at(digits);
    let unit_us = match unit {
        "us" => 1.0,
        "ms" => 1_000.0,
        "s" => 1_000_000.0,
        "m" => 60_000_000.0,
        "h" => 3_600_000_000.0,
        _ => return None,
    };
    let us = number.parse::<f64>().ok()? * unit_us;
    // At most a year, which rules out overflows.
    (us <= 3.2e13).then_some(us.round() as u64)
}

/// Parses a share such as `25%` or `0.25`; returns a number from 0 to 1.
pub fn share(text: &str) -> Option<f64> {
    let share = match text.strip_suffix('%') {
        Some(percent) => percent.trim().parse::<f64>().ok()? / 100.0,
        None if text.contains('.') => text.parse::<f64>().ok()?,
        None => return None,
    };
    (0.0..=1.0).contains(&share).then_some(share)
}

/// Draws an integer from `least..=most`, log-uniformly: every order of magnitude is equally likely.
pub fn log_between(rng: &mut Rng, least: u64, most: u64) -> u64 {
    let (low, high) = ((least.max(1) as f64).ln(), (most.max(1) as f64).ln());
    let part = rng.below(1 << 32) as f64 / (1_u64 << 32) as f64;
    ((low + (high - low) * part).exp().round() as u64).clamp(least, most)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_are_taken_once_and_remaining_ones_are_refused() {
        let mut words = Words::parse("n1, 100ms, jitter = 20ms, one-way");
        assert!(words.flag("one-way") && !words.flag("one-way"));
        assert_eq!(words.value("jitter", "a time", time_us), Ok(Some(20_000)));
        assert_eq!(words.take(time_us), Some(100_000));
        assert_eq!(words.value("path", "a path", |p| Some(p.to_owned())), Ok(None));
        assert!(words.clone().finish("nodes").unwrap_err().contains("`n1`"));
        assert!(words.flag("n1") && words.is_empty());
        assert_eq!(words.finish("nodes"), Ok(()));
        let error = Words::parse("chance=often").value("chance", "a share", share).unwrap_err();
        assert!(error.contains("chance=often") && error.contains("a share"), "{error}");
    }

    #[test]
    fn times_and_shares_are_read_strictly() {
        assert_eq!(time_us("250us"), Some(250));
        assert_eq!(time_us("1.5s"), Some(1_500_000));
        for bad in ["", "5", "s", "-1s", "1 s", "1d", "99999999999h", "..s"] {
            assert_eq!(time_us(bad), None, "{bad}");
        }
        assert_eq!(share("25%"), Some(0.25));
        assert_eq!(share("0.5"), Some(0.5));
        for bad in ["1", "101%", "-1%", "1.5", "half", "%"] {
            assert_eq!(share(bad), None, "{bad}");
        }
    }

    #[test]
    fn every_order_of_magnitude_is_equally_likely() {
        let rng = &mut Rng::new(1);
        let drawn: Vec<u64> = (0..1_000).map(|_| log_between(rng, 10, 1_000)).collect();
        let small = drawn.iter().filter(|n| **n < 100).count();
        assert!((400..600).contains(&small), "{small}");
        assert!(drawn.iter().all(|n| (10..=1_000).contains(n)));
        assert_eq!(log_between(rng, 7, 7), 7);
    }
}
