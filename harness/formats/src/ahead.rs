//! Reads files in Ordeal's own format. Lines are parsed while earlier ones are being checked: blocks of lines go to
//! other threads, and return in order.

use std::collections::VecDeque;
use std::num::NonZero;
use std::ops::Range;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, Scope};

use ordeal_core::Event;

use crate::compressed::CHUNK_BYTES;
use crate::conventions::Conventions;
use crate::json::Why;
use crate::lines::{Lines, excerpt};
use crate::names::Names;
use crate::pairs::{Pairs, empty_event};
use crate::pieces::Pieces;
use crate::quick::{Packed, Unpacked};
use crate::sink::Sink;
use crate::source::{Block, Source, unreadable};
use crate::{ReadError, ours, quick};

/// The most threads, and how many blocks each has at a time.
const THREADS_MAX: usize = 3;
const BLOCKS_EACH: usize = 6;

/// A block and its parsed events. The memory is reused.
#[derive(Default)]
struct Parsed {
    block: Block,
    /// Where the lines are instead, if the file is read in [`Pieces`].
    piece: Range<u64>,
    /// One for each line; `None` if it is not as Ordeal writes it.
    packed: Vec<Option<Packed>>,
    unpacked: Vec<Unpacked>,
    /// The events of those other lines, each with whether it is marked as final; `None` for a blank line.
    others: Vec<Option<(Event, bool)>>,
    /// The error of the first line that is not an event, which ends the block, and whether the line has a newline.
    bad: Option<(Why, bool)>,
    /// The beginning of that line.
    text: String,
}

/// Passes on the events of a file, block by block, each with its line number. A last line without a newline that is not
/// an event is set aside.
#[derive(Default)]
pub(crate) struct Events {
    lines: Lines,
    conventions: Conventions,
    parser: Parser,
    /// Memory to reuse.
    spare: Parsed,
}

impl Events {
    /// Parses and passes on the next block, and returns it.
    pub(crate) fn take_block(&mut self, block: Block, pairs: &mut Pairs<'_, '_>) -> Result<Block, ReadError> {
        let mut parsed = self.parser.parse(Parsed { block, ..std::mem::take(&mut self.spare) }, None);
        self.take(&mut parsed, pairs)?;
        self.spare = parsed;
        Ok(std::mem::take(&mut self.spare.block))
    }

    fn take(&mut self, parsed: &mut Parsed, pairs: &mut Pairs<'_, '_>) -> Result<(), ReadError> {
        let Events { lines, conventions, .. } = self;
        let (mut unpacked, mut others, event) =
            (parsed.unpacked.iter_mut(), parsed.others.drain(..), &mut empty_event());
        for packed in &parsed.packed {
            lines.count += 1;
            let (line, mut is_final) = (lines.count, false);
            if let Some(packed) = packed {
                if conventions.is_idle() && pairs.take_usual(packed, event) {
                    continue;
                }
                packed.unpack(event, &mut unpacked);
            } else {
                let Some(other) = others.next().flatten() else { continue };
                (*event, is_final) = other;
            }
            pairs.clients.number(&mut event.process, event.kind).map_err(|why| ReadError::new(line, why))?;
            conventions.apply(event, is_final, pairs).map_err(|why| ReadError::new(line, why))?;
            pairs.event(event, line)?;
        }
        lines.count += u64::from(parsed.bad.is_some());
        match parsed.bad.take() {
            Some((why, true)) => return Err(ReadError::new(lines.count, why)),
            Some((_, false)) => lines.truncated = Some(std::mem::take(&mut parsed.text)),
            None => {}
        }
        Ok(())
    }

    /// The error about the next line.
    pub(crate) fn unreadable(&self, error: &std::io::Error) -> ReadError {
        unreadable(self.lines.count + 1, error)
    }

    /// Passes on the operations that are still open.
    pub(crate) fn finish(self, pairs: Pairs<'_, '_>) -> Result<Lines, ReadError> {
        Ok(Lines { notes: pairs.finish()?.into_iter().collect(), ..self.lines })
    }
}

/// Reads a file.
pub(crate) fn read(
    source: &mut Source,
    pieces: Option<&Pieces>,
    sink: &mut Sink<'_>,
) -> Result<Lines, ReadError> {
    let (mut pairs, mut events) = (Pairs::by_time(sink), Events::default());
    read_events(Blocks { source, pieces, offset: 0, unreadable: None }, &mut events, &mut pairs)?;
    events.finish(pairs)
}

fn read_events(
    mut blocks: Blocks<'_>,
    events: &mut Events,
    pairs: &mut Pairs<'_, '_>,
) -> Result<(), ReadError> {
    let pieces = blocks.pieces;
    let Some(first) = blocks.next(Parsed::default()) else { return blocks.end(events) };
    let threads = match blocks.source.is_at_end() {
        true => 0,
        false => thread::available_parallelism().map_or(1, NonZero::get) - 1,
    };
    thread::scope(|scope| {
        // There are fewer if the system cannot start more threads.
        let workers: Vec<Worker> =
            (0..threads.min(THREADS_MAX)).map_while(|_| Worker::start(scope, pieces)).collect();
        let (here, mut parser) = (workers.len(), Parser::default());
        // Blocks in order: the thread that parses each, and the result.
        let mut queue = VecDeque::from([(here, Some(parser.parse(first, pieces)))]);
        // Memory to reuse, by the thread that used it.
        let mut spare: Vec<Vec<Parsed>> = (0..=here).map(|_| Vec::new()).collect();
        loop {
            for (by, worker) in workers.iter().enumerate() {
                while queue.iter().filter(|block| block.0 == by).count() < BLOCKS_EACH
                    && let Some(block) = blocks.next(spare[by].pop().unwrap_or_default())
                {
                    // The thread only ends when its channel is closed.
                    let _ = worker.blocks.send(block);
                    queue.push_back((by, None));
                }
            }
            let parsed = match queue.front_mut() {
                Some((_, Some(parsed))) => Some(std::mem::take(parsed)),
                Some((by, None)) => workers[*by].parsed.try_recv().ok(),
                None => None,
            };
            if let Some(mut parsed) = parsed {
                events.take(&mut parsed, pairs)?;
                spare[queue.pop_front().map_or(here, |block| block.0)].push(parsed);
                continue;
            }
            // Nothing is ready, so this thread parses a block instead of waiting.
            if queue.iter().all(|block| block.0 != here)
                && let Some(block) = blocks.next(spare[here].pop().unwrap_or_default())
            {
                queue.push_back((here, Some(parser.parse(block, pieces))));
                continue;
            }
            let Some((by, ready)) = queue.front_mut() else { return Ok(()) };
            let parsed = workers[*by].parsed.recv();
            *ready = Some(parsed.map_err(|_| ReadError::new(0, "a thread of the reader panicked"))?);
        }
    })?;
    blocks.end(events)
}

/// The blocks of a file.
struct Blocks<'s> {
    source: &'s mut Source,
    pieces: Option<&'s Pieces>,
    /// Where the next piece starts.
    offset: u64,
    /// Why there are no more. Reported after everything that was read before.
    unreadable: Option<ReadError>,
}

impl Blocks<'_> {
    /// The next block, in the memory of an old one.
    fn next(&mut self, mut used: Parsed) -> Option<Parsed> {
        if let Some(pieces) = self.pieces {
            used.piece = self.offset..self.offset + CHUNK_BYTES as u64;
            self.offset = used.piece.end;
            return (used.piece.start < pieces.length).then_some(used);
        }
        if self.unreadable.is_some() {
            return None;
        }
        let block = self.source.block(std::mem::take(&mut used.block)).unwrap_or_else(|e| {
            self.unreadable = Some(e);
            None
        });
        block.map(|block| Parsed { block, ..used })
    }

    /// The result for the file.
    fn end(self, events: &Events) -> Result<(), ReadError> {
        self.unreadable.map_or(Ok(()), |e| Err(ReadError { line: events.lines.count + 1, ..e }))
    }
}

struct Worker {
    blocks: SyncSender<Parsed>,
    parsed: Receiver<Parsed>,
}

impl Worker {
    /// `None` if no more threads can be started.
    fn start<'s>(scope: &'s Scope<'s, '_>, pieces: Option<&'s Pieces>) -> Option<Worker> {
        let (blocks, incoming) = sync_channel::<Parsed>(BLOCKS_EACH);
        let (outgoing, parsed) = sync_channel(BLOCKS_EACH);
        let work = move || {
            let mut parser = Parser::default();
            for block in incoming {
                if outgoing.send(parser.parse(block, pieces)).is_err() {
                    return;
                }
            }
        };
        thread::Builder::new().name("reader".to_owned()).spawn_scoped(scope, work).ok()?;
        Some(Worker { blocks, parsed })
    }
}

/// What a thread keeps from one block to the next.
#[derive(Default)]
struct Parser {
    names: Names,
    buffer: Vec<u8>,
}

impl Parser {
    fn parse(&mut self, mut parsed: Parsed, pieces: Option<&Pieces>) -> Parsed {
        let Parser { names, buffer } = self;
        let Parsed { block, piece, packed, unpacked, others, bad, text } = &mut parsed;
        packed.clear();
        unpacked.clear();
        let mut bytes: &[u8] = match pieces.map(|pieces| pieces.lines(piece.clone(), buffer)) {
            None => block.bytes(),
            Some(Ok(lines)) => lines,
            Some(Err(e)) => {
                *bad = Some((format!("cannot be read: {e}"), true));
                &[]
            }
        };
        while !bytes.is_empty() {
            // Written in place: copying an event that was just written field by field stalls the processor.
            let at = packed.len();
            packed.push(None);
            if let Some(length) = quick::event(bytes, names, unpacked, &mut packed[at]) {
                bytes = &bytes[length..];
                continue;
            }
            packed.pop();
            let end = memchr::memchr(b'\n', bytes);
            let line = &bytes[..end.unwrap_or(bytes.len())];
            match parse_line(line) {
                Ok(event) => others.push(event),
                Err(why) => {
                    (*bad, *text) = (Some((why, end.is_some())), excerpt(&String::from_utf8_lossy(line)));
                    break;
                }
            }
            packed.push(None);
            bytes = bytes.get(line.len() + 1..).unwrap_or_default();
        }
        parsed
    }
}

/// Parses a line in any valid form. A blank one is no event.
fn parse_line(line: &[u8]) -> Result<Option<(Event, bool)>, Why> {
    let line = std::str::from_utf8(line).map_err(|_| "not UTF-8")?;
    if line.trim_ascii().is_empty() {
        return Ok(None);
    }
    ours::parse(line.strip_suffix('\r').unwrap_or(line)).map(Some)
}

#[cfg(test)]
mod tests {
    use ordeal_core::Rng;

    use crate::{Format, ReadOptions, Reader};

    fn read(text: String) -> (Vec<String>, Result<crate::Summary, String>) {
        let options = ReadOptions { format: Some(Format::Ordeal), ..ReadOptions::default() };
        let reader = Reader::open(Box::new(std::io::Cursor::new(text)), &options).unwrap();
        let mut items = Vec::new();
        let summary = reader.read(&mut |item| items.push(format!("{item:?}")));
        (items, summary.map_err(|e| e.to_string()))
    }

    /// Lines that end in a space take none of the shortcuts.
    #[test]
    fn shortcuts_change_no_operation_and_no_error() {
        let mut accepted = 0;
        for seed in 0..2_000 {
            let mut rng = Rng::new(seed);
            let mut is_running = [false; 4];
            let line = |n: u64| {
                let client = if rng.chance(0.02) { 3 } else { rng.below(3) as usize };
                let process = ["0", "1", "2", "\"c2\""][client];
                is_running[client] ^= rng.chance(0.99);
                let kind = if is_running[client] { "invoke" } else { *rng.pick(&["ok", "fail", "info"]) };
                let f = if rng.chance(0.02) { *rng.pick(&["", "write"]) } else { "cas" };
                let value = *rng.pick(&["null", "7", "[1,2]", "[null,null]", "\"a\""]);
                let value = if rng.chance(0.02) { r#"[["w",1,2]]"# } else { value };
                let [index, time, key] = [n, n / 2, 1].map(|usual| if rng.chance(0.01) { 2 } else { usual });
                format!(
                    r#"{{"index":{index},"time":{time},"process":{process},"type":"{kind}","f":"{f}","value":{value},"key":{key}}}"#
                ) + "\n"
            };
            let text: String = (0..20).map(line).collect();
            let expected = read(text.replace('\n', " \n"));
            assert_eq!(read(text), expected, "seed {seed}");
            accepted += usize::from(expected.1.is_ok());
        }
        assert!((400..1_600).contains(&accepted), "{accepted}");
    }
}
