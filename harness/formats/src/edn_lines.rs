//! Parses EDN ahead in other threads, for as long as each line is one event.

use std::io;
use std::ops::ControlFlow;

use crate::ReadError;
use crate::blocks::{Content, parse_ahead};
use crate::edn::{Edn, quick};
use crate::names::Names;
use crate::pieces::Pieces;
use crate::quick::Packed;
use crate::raw::Raw;
use crate::source::Source;

/// The event of a line.
pub(crate) enum Line<'l> {
    Packed(&'l Packed),
    Other(&'l mut Raw),
}

/// The events of a block.
#[derive(Default)]
struct Parsed {
    /// One for each line; `None` if it is in `others`.
    packed: Vec<Option<Packed>>,
    others: Vec<Raw>,
    /// Whether these are all its lines.
    is_complete: bool,
}

/// Passes on events with their line numbers, up to the first line that is anything but one event. Returns whether there
/// is such a line; `source` then is at its start.
pub(crate) fn read(
    source: &mut Source,
    pieces: &Pieces,
    mut take: impl FnMut(Line<'_>, u64) -> Result<(), ReadError>,
) -> Result<bool, ReadError> {
    // A file of one line need not fit into memory.
    if !source.buffered().contains(&b'\n') {
        return Ok(true);
    }
    let progress = pieces.progress();
    let mut lines = 0;
    let mut has_more = false;
    parse_ahead(source, Some(pieces), &mut |parsed: &mut Parsed| {
        let mut others = parsed.others.iter_mut();
        for packed in &parsed.packed {
            lines += 1;
            if let Some(line) = packed.as_ref().map(Line::Packed).or_else(|| others.next().map(Line::Other)) {
                take(line, lines)?;
            }
        }
        has_more = !parsed.is_complete;
        Ok(if has_more { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    if has_more {
        pieces.reset_progress(progress);
        for _ in 0..lines {
            source.line()?;
        }
    }
    Ok(has_more)
}

impl Content for Parsed {
    fn parse(&mut self, lines: io::Result<&[u8]>, names: &mut Names) {
        self.packed.clear();
        self.others.clear();
        self.is_complete = false;
        let Ok(mut bytes) = lines else { return };
        while !bytes.is_empty() {
            bytes = bytes
                .strip_prefix(b"#jepsen.history.Op")
                .filter(|map| map.starts_with(b"{"))
                .unwrap_or(bytes);
            let at = self.packed.len();
            self.packed.push(None);
            if let Some(length) = quick::packed_line(bytes, names, &mut self.packed[at]) {
                bytes = &bytes[length..];
                continue;
            }
            self.packed.pop();
            let Some((raw, length)) = other_line(bytes, names) else { return };
            self.packed.push(None);
            self.others.push(raw);
            bytes = &bytes[length..];
        }
        self.is_complete = true;
    }
}

/// The event of the first line, and the length of that with its newline.
fn other_line(bytes: &[u8], names: &mut Names) -> Option<(Raw, usize)> {
    let line = &bytes[..memchr::memchr(b'\n', bytes).map_or(bytes.len(), |newline| newline + 1)];
    let mut raw = Raw::default();
    if quick::event(line, names, &mut raw).is_some_and(|length| line[length..].trim_ascii().is_empty()) {
        return Some((raw, line.len()));
    }
    let mut edn = Edn::new(Source::of(line));
    edn.untagged(0).ok()?.filter(|&first| first == b'{')?;
    let raw = edn.any_event().ok()?;
    edn.skip_blank(0).ok()?.is_none().then_some((raw, line.len()))
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Write};
    use std::sync::Arc;

    use ordeal_core::{Event, Rng};

    use super::*;
    use crate::sink::{Item, Sink};

    /// Everything that the reader passes on and returns, and whether it accepts the file.
    fn everything(text: &[u8], ahead: bool, independent: bool) -> (String, bool) {
        let pieces = ahead.then(|| {
            let mut file = tempfile::tempfile().unwrap();
            file.write_all(text).unwrap();
            Pieces::of(file, &[], Arc::default()).unwrap()
        });
        let mut items = String::new();
        let mut events = String::new();
        let mut take = |item: Item<'_>| items += &format!("{item:?}\n");
        let mut take_event =
            |event: &Event, position: Option<u64>| events += &format!("{event:?} {position:?}\n");
        let mut sink = Sink::new(&mut take, Some(&mut take_event));
        let source = Source::open(Box::new(Cursor::new(text.to_vec()))).unwrap();
        let result = crate::jepsen::read_edn(source, pieces.as_ref(), &mut sink, independent);
        let counts = sink.counts;
        (format!("{items}{events}{counts:?} {result:?}"), result.is_ok())
    }

    /// `oddness`: the probability of each irregularity.
    fn history(rng: &mut Rng, events: u64, oddness: f64, values: &[&str]) -> String {
        let f = *rng.pick(&[":f :read", ":f :cas"]);
        let mut is_running = [false; 3];
        let line = |n: u64| {
            let client = rng.below(3) as usize;
            is_running[client] ^= !rng.chance(oddness);
            let kind = if is_running[client] { "invoke" } else { *rng.pick(&["ok", "fail", "info"]) };
            let fields = [
                (format!(":index {n}"), ":index 2"),
                (format!(":time {}", n / 6), ":time 1"),
                (format!(":type :{kind}"), ":type :ok :final? true"),
                (format!(":process {client}"), ":process :c2"),
                (f.to_owned(), ":f :write"),
                (format!(":value {}", rng.pick(values)), ":value [[:w 1 2]]"),
                (":key 1".to_owned(), ":key 2"),
            ];
            let fields =
                fields.map(
                    |(usual, odd)| {
                        if rng.chance(oddness) { (*rng.pick(&[odd, ""])).to_owned() } else { usual }
                    },
                );
            let tag = *rng.pick(&["", "#jepsen.history.Op"]);
            let end = if rng.chance(oddness) {
                *rng.pick(&["", "\r\n", "\n\n", " #_\n", "\n[", ";\n"])
            } else {
                "\n"
            };
            format!("{tag}{{{}}}{end}", fields.join(", "))
        };
        (0..events).map(line).collect()
    }

    const VALUES: [&str; 7] = ["[1 2]", "[1 nil]", "[nil 2]", "nil", "7", "2.5", "\"a\""];

    #[test]
    #[ignore = "long"]
    fn reading_ahead_changes_no_operation_and_no_error() {
        let mut accepted = 0;
        for seed in 0..4_000 {
            let mut rng = Rng::new(seed);
            let independent = rng.chance(0.2);
            let mut text =
                history(&mut rng, 20, 0.007, &VALUES[..if independent { 1 } else { 7 }]).into_bytes();
            if rng.chance(0.4) {
                let at = rng.below(text.len() as u64) as usize;
                text[at] = *rng.pick(b"{}[]\",:;#01-.Nx \n");
            }
            let expected = everything(&text, false, independent);
            assert_eq!(everything(&text, true, independent), expected, "seed {seed}");
            accepted += usize::from(expected.1);
        }
        assert!((800..3_200).contains(&accepted), "{accepted}");
    }

    #[test]
    #[ignore = "long"]
    fn a_long_file_may_turn_irregular_anywhere() {
        let whole = history(&mut Rng::new(1), 12_000, 0.0, &VALUES);
        for (text, is_accepted) in [
            (whole.clone(), true),
            (format!("[{whole}]"), true),
            (whole[..whole.len() - 9].to_owned(), true),
            (whole.replace(":index 7000,", ":index 7000\n"), true),
            (whole.replace(":index 7000,", ":index ]"), false),
        ] {
            let read = everything(text.as_bytes(), true, false);
            assert!(read.1 == is_accepted && read == everything(text.as_bytes(), false, false));
        }
    }
}
