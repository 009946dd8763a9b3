//! A fast parser for events as Jepsen writes them: a map on one line, with keywords as keys, and plain values.
//!
//! It reports no errors. Whatever it does not know, or does not see to its end, is left to the general parser.

use std::borrow::Cow;

use ordeal_core::{EventKind, Key};
use serde_json::{Map, Value};

use super::syntax::{ENDS_TOKEN, sorted};
use crate::fields::overwrite;
use crate::names::Names;
use crate::quick::{NULL, Packed, Rest};
use crate::raw::Raw;
use crate::stamp::of_whole;

/// Far below the limit of the general parser, so that only that one needs to count exactly.
const DEPTH_MAX: usize = 16;

/// Reads the map at the start of `bytes` into an empty `raw`, and returns its length. After `None`, `raw` is undefined.
#[inline]
pub(crate) fn event(bytes: &[u8], names: &mut Names, raw: &mut Raw) -> Option<usize> {
    let rest = &mut Rest(bytes);
    rest.skip(b"{")?;
    loop {
        field(rest, names, raw)?;
        if rest.skip(b", ").is_none() && skip_blank(rest)? == b'}' {
            return Some(bytes.len() - rest.0.len() + 1);
        }
    }
}

/// Like [`event`], for a whole line with its newline, if it has an index and a time, and fits a [`Packed`] event.
#[inline(always)]
pub(crate) fn packed_line(bytes: &[u8], names: &mut Names, out: &mut Option<Packed>) -> Option<usize> {
    let rest = &mut Rest(bytes);
    let number_or_nil =
        |rest: &mut Rest<'_>| if rest.skip(b"nil").is_some() { Some(NULL) } else { rest.number() };
    let packed = out.insert(Packed::EMPTY);
    let mut process = None;
    let mut event_kind = None;
    rest.skip(b"{")?;
    loop {
        if rest.skip(b":index ").is_some() {
            packed.index = rest.number()?;
        } else if rest.skip(b":time ").is_some() {
            packed.time = rest.number()?;
        } else if rest.skip(b":type :").is_some() {
            event_kind = Some(kind(rest)?);
        } else if rest.skip(b":process ").is_some() {
            process = Some(rest.number()?);
        } else if rest.skip(b":f ").is_some() {
            packed.f = names.get(keyword(rest)?)?;
        } else if rest.skip(b":value ").is_some() {
            packed.is_pair = rest.skip(b"[").is_some();
            packed.numbers[0] = number_or_nil(rest)?;
            if packed.is_pair {
                rest.skip(b" ")?;
                packed.numbers[1] = number_or_nil(rest)?;
                rest.skip(b"]")?;
            }
        } else {
            rest.skip(b":key ")?;
            packed.key = rest.number()?;
        }
        if rest.skip(b", ").is_none() && rest.skip(b" ").is_none() {
            break;
        }
    }
    rest.skip(b"}\n")?;
    packed.process = process?.try_into().ok()?;
    packed.kind = event_kind?;
    (packed.index != NULL && packed.time != NULL).then_some(bytes.len() - rest.0.len())
}

/// The non-negative integer at the start of `bytes`, and its length.
pub(super) fn integer(bytes: &[u8]) -> Option<(u64, usize)> {
    let rest = &mut Rest(bytes);
    Some((number(rest)?, bytes.len() - rest.0.len()))
}

#[inline(always)]
fn field(rest: &mut Rest<'_>, names: &mut Names, raw: &mut Raw) -> Option<()> {
    if rest.skip(b":index ").is_some() {
        raw.index = Some(number(rest)?);
    } else if rest.skip(b":time ").is_some() {
        let time = number(rest)?;
        raw.time = Some(time);
        raw.stamp = Some(of_whole(time));
    } else if rest.skip(b":type :").is_some() {
        raw.kind = Some(kind(rest)?);
    } else if rest.skip(b":process ").is_some() {
        overwrite(&mut raw.process, number(rest)?.into());
    } else if rest.skip(b":f ").is_some() {
        raw.f = Some(Cow::Borrowed(*names.get(keyword(rest)?)?));
    } else if rest.skip(b":value ").is_some() {
        overwrite(&mut raw.value, form(rest, 0)?);
    } else if rest.0.get(5).is_some_and(u8::is_ascii_digit) && rest.skip(b":key ").is_some() {
        raw.key = Some(Key::Int(number(rest)?.try_into().ok()?));
    } else {
        let name = str::from_utf8(keyword(rest)?).ok()?;
        skip_blank(rest)?;
        raw.set(name, form(rest, 0)?).ok()?;
    }
    Some(())
}

#[inline(always)]
fn kind(rest: &mut Rest<'_>) -> Option<EventKind> {
    let kind = if rest.skip(b"invoke").is_some() {
        EventKind::Invoke
    } else if rest.skip(b"ok").is_some() {
        EventKind::Ok
    } else if rest.skip(b"fail").is_some() {
        EventKind::Fail
    } else {
        rest.skip(b"info")?;
        EventKind::Info
    };
    is_delimited(rest).then_some(kind)
}

/// Skips spaces and commas; returns the next byte.
#[inline(always)]
fn skip_blank(rest: &mut Rest<'_>) -> Option<u8> {
    while let [b' ' | b',', after @ ..] = rest.0 {
        rest.0 = after;
    }
    rest.0.first().copied()
}

#[inline(always)]
fn is_delimited(rest: &Rest<'_>) -> bool {
    rest.0.first().is_some_and(|&byte| ENDS_TOKEN[usize::from(byte)])
}

#[inline(always)]
fn number(rest: &mut Rest<'_>) -> Option<u64> {
    rest.number().filter(|_| is_delimited(rest))
}

#[inline(always)]
fn token<'l>(rest: &mut Rest<'l>) -> Option<&'l [u8]> {
    let length = rest.0.iter().position(|&byte| ENDS_TOKEN[usize::from(byte)])?;
    rest.0.split_off(..length)
}

/// Reads a keyword; returns it without its colon.
#[inline(always)]
fn keyword<'l>(rest: &mut Rest<'l>) -> Option<&'l [u8]> {
    rest.skip(b":")?;
    token(rest).filter(|name| !matches!(name, [] | [b':', ..]))
}

#[inline(always)]
fn form(rest: &mut Rest<'_>, depth: usize) -> Option<Value> {
    if rest.0.first()?.is_ascii_digit() {
        return number(rest).map(Value::from);
    }
    if rest.skip(b"nil").is_some() {
        return is_delimited(rest).then_some(Value::Null);
    }
    // Only a copy goes to the function that is not inlined, so that `rest` stays in registers.
    let mut copy = *rest;
    let value = other_form(&mut copy, depth + 1);
    *rest = copy;
    value
}

#[inline(never)]
fn other_form(rest: &mut Rest<'_>, depth: usize) -> Option<Value> {
    let text = |bytes| str::from_utf8(bytes).ok().map(Value::from);
    let whole = rest.0;
    match rest.0.split_off_first().filter(|_| depth <= DEPTH_MAX)? {
        b'[' => items(rest, depth, b']').map(Value::Array),
        b'(' => items(rest, depth, b')').map(Value::Array),
        b'#' => rest.skip(b"{").and_then(|()| items(rest, depth, b'}')).map(sorted),
        b'{' => map(rest, depth).map(Value::Object),
        b'"' => text(rest.text().filter(|text| !text.starts_with(b":"))?),
        b'-' => Some(0_i64.checked_sub_unsigned(number(rest)?)?.into()),
        b':' => {
            rest.0 = whole;
            text(&whole[..=keyword(rest)?.len()])
        }
        _ => {
            rest.0 = whole;
            str::from_utf8(token(rest)?).ok()?.parse().ok().map(Value::Bool)
        }
    }
}

fn items(rest: &mut Rest<'_>, depth: usize, close: u8) -> Option<Vec<Value>> {
    let mut items = Vec::with_capacity(4);
    while skip_blank(rest)? != close {
        items.push(form(rest, depth)?);
    }
    rest.skip(&[close]).map(|()| items)
}

/// Reads a map whose keys are different keywords or integers.
fn map(rest: &mut Rest<'_>, depth: usize) -> Option<Map<String, Value>> {
    let mut map = Map::new();
    loop {
        let name = match skip_blank(rest)? {
            b'}' => return rest.skip(b"}").map(|()| map),
            b':' => str::from_utf8(keyword(rest)?).ok()?.to_owned(),
            _ => number(rest)?.to_string(),
        };
        skip_blank(rest)?;
        if map.insert(name, form(rest, depth)?).is_some() {
            return None;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Read};

    use ordeal_core::Rng;

    use super::*;
    use crate::edn::Edn;
    use crate::source::Source;

    const LINES: &[&str] = &[
        "{:index 10, :time 123456789012, :type :invoke, :process 0, :f :read, :value nil, :key 3}",
        "{:type :ok :f :txn :value [[:r 1 (1 -2 0)] [:append :é 30]] :process 17 :final? true}",
        r#"{:type :fail, :value {:a 1, :aa #{3 1}, 4 false, :44 {}}, :node "n1", :error [:no "a b"], :key :k}"#,
        "{:type :info, :f :cas, :value [999999999999999999 -0], :other #{:b :a}}",
    ];

    #[test]
    #[ignore = "long"]
    fn what_it_accepts_the_general_parser_reads_the_same_way() {
        let spice = b"{}[]()\",:;#_^'0149-+./NMxe\\nil \t\n\xc3";
        let mut rng = Rng::new(3);
        let mut names = Names::default();
        let mut accepted = Vec::new();
        let mut text = Vec::new();
        for _ in 0..200_000 {
            let mut line = rng.pick(LINES).as_bytes().to_vec();
            for _ in 0..rng.between(1, 3) {
                let at = rng.below(line.len() as u64) as usize;
                match rng.below(3) {
                    0 => line[at] = *rng.pick(spice),
                    1 => line.insert(at, *rng.pick(spice)),
                    _ => drop(line.remove(at)),
                }
            }
            let mut raw = Raw::default();
            if let Some(length) = event(&line, &mut names, &mut raw) {
                assert!(!line[..length].contains(&b'\n'));
                text.extend_from_slice(&line[..length]);
                accepted.push((line, format!("{raw:?}")));
            }
        }
        assert!(accepted.len() > 10_000, "{}", accepted.len());
        let file: Box<dyn Read> = Box::new(Cursor::new(text));
        let mut edn = Edn::new(Source::open(file).unwrap());
        for (line, quickly) in accepted {
            assert_eq!(edn.skip_blank(0).unwrap(), Some(b'{'));
            let generally = edn.any_event().map(|raw| format!("{raw:?}")).map_err(|e| e.why);
            assert_eq!(generally, Ok(quickly), "{}", line.escape_ascii());
        }
    }

    #[test]
    fn usual_events_are_accepted_but_no_part_of_one() {
        let mut names = Names::default();
        for line in LINES {
            for length in 0..=line.len() {
                let read = event(&line.as_bytes()[..length], &mut names, &mut Raw::default());
                assert_eq!(read, (length == line.len()).then_some(length), "{line}");
            }
        }
        let deep = format!("{{:value {}", "[".repeat(1_000_000));
        assert_eq!(event(deep.as_bytes(), &mut names, &mut Raw::default()), None);
        assert_eq!([integer(b"12 "), integer(b"12"), integer(b"12.5 ")], [Some((12, 2)), None, None]);
    }
}
