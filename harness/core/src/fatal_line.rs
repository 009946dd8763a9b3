//! What a fatal log line has in common with those of the same bug in other runs.

/// Stands for what differs between runs.
const VARYING: &str = "…";
/// The most characters of a general line.
const CHARS_MAX: usize = 300;
const SOURCE_EXTENSIONS: [&str; 11] = ["rs", "go", "c", "cc", "cpp", "h", "py", "java", "js", "ts", "zig"];
const DAYS_AND_MONTHS: &str =
    "Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec AM PM";

/// The line without its numbers, identifiers, paths and times. A place in the source code stays, because two failed
/// assertions may differ in nothing else.
pub fn general_line(line: &str) -> String {
    let mut general = String::new();
    let is_separator = |c: char| c.is_whitespace() || c.is_control() || "\"'`()[]{}<>,;=".contains(c);
    for piece in line.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        match general_word(word) {
            Some(word) => general += word,
            // A list of numbers has any length.
            None => match general.trim_end_matches([' ', ',']).strip_suffix(VARYING) {
                Some(before) => general.truncate(before.len() + VARYING.len()),
                None => general += VARYING,
            },
        }
        general += &piece[word.len()..];
    }
    general.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(CHARS_MAX).collect()
}

/// `None` if the word differs between runs.
fn general_word(word: &str) -> Option<&str> {
    let name = word.rsplit('/').next().unwrap_or(word);
    let file = name.split_once(':').and_then(|(file, _)| file.rsplit_once('.'));
    if file.is_some_and(|(_, extension)| SOURCE_EXTENSIONS.contains(&extension)) {
        return Some(name);
    }
    let is_date = DAYS_AND_MONTHS.split(' ').any(|known| known == word);
    (!is_date && !word.contains(|c: char| c.is_ascii_digit() || c == '/')).then_some(word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_paths_and_times_do_not_tell_lines_apart() {
        for (a, b) in [
            (
                "2026-01-02T03:04:05.6Z FATAL n1: bad entry 17",
                "2026-11-12T13:14:15Z FATAL n3: bad entry 0x1f",
            ),
            ("Mon Dec  1 10:00:00 fatal: term 3 < 4", "Tue Jan 12 09:00:01 fatal: term 10 < 12"),
            ("OSError: '/tmp/a/nodes/data/wal'", "OSError: '/home/b/wal'"),
            ("assertion failed: [1, 2, 3] == [4]", "assertion failed: [7] == [8, 9]"),
            (
                "thread 'w' (71) panicked at /a/src/log.rs:10:5:",
                "thread 'w' (8) panicked at src/log.rs:10:5:",
            ),
            (r#"{"ts":1.5,"msg":"no snapshot"}"#, r#"{"ts":22.75,"msg":"no snapshot"}"#),
        ] {
            assert_eq!(general_line(a), general_line(b));
        }
    }

    #[test]
    fn words_and_places_in_the_source_do() {
        for (a, b) in [
            ("IndexError: list index out of range", "struct.error: unpack requires a buffer of 4 bytes"),
            ("'NoneType' object has no attribute 'send'", "'NoneType' object has no attribute 'close'"),
            ("panicked at src/log.rs:10:5: unwrap", "panicked at src/log.rs:99:5: unwrap"),
            (r#"{"ts":1.5,"msg":"no snapshot"}"#, r#"{"ts":1.5,"msg":"no log"}"#),
        ] {
            assert_ne!(general_line(a), general_line(b));
        }
    }
}
