//! Assigns numbers to clients that have names.

use std::collections::{BTreeSet, HashMap};

use ordeal_core::{EventKind, NEMESIS, Process};

/// The named clients so far, with their numbers.
#[derive(Default)]
pub(crate) struct Clients {
    numbers: HashMap<String, u64>,
    taken: BTreeSet<u64>,
    /// No number below this one is free.
    free: u64,
    /// The numbers that clients have in the file are below this one.
    numbered_end: u64,
    /// Whether client 0 stands for events without a process.
    unnamed: bool,
}

/// How many names a note lists.
const LISTED_MAX: usize = 5;

impl Clients {
    /// Gives a named client its number, and a numbered one another number if a named one has taken its own. A process
    /// that never invokes an operation, like the nemesis, is not a client.
    ///
    /// # Errors
    /// If a named process completes an operation that it never invoked.
    #[inline(always)]
    pub(crate) fn number(&mut self, process: &mut Process, kind: EventKind) -> Result<(), String> {
        match process {
            Process::Client(number) if self.are_numbered() => self.note_numbered(*number),
            _ => return self.number_among_names(process, kind),
        }
        Ok(())
    }

    /// Whether all clients keep the numbers that they have in the file.
    pub(crate) fn are_numbered(&self) -> bool {
        self.taken.is_empty()
    }

    fn note_numbered(&mut self, number: u64) {
        self.numbered_end = self.numbered_end.max(number.saturating_add(1));
    }

    fn number_among_names(&mut self, process: &mut Process, kind: EventKind) -> Result<(), String> {
        match process {
            Process::Client(number) if self.taken.contains(number) => {
                *number = self.number_of(&number.to_string());
            }
            Process::Client(number) => self.note_numbered(*number),
            Process::Named(name) if name == NEMESIS => {}
            Process::Named(name) if kind == EventKind::Invoke || self.numbers.contains_key(&**name) => {
                *process = Process::Client(self.number_of(name));
            }
            Process::Named(_) if kind == EventKind::Info => {}
            Process::Named(name) => {
                return Err(format!("process {name} completed an operation it never invoked"));
            }
        }
        Ok(())
    }

    /// The number of a named client: the one at the end of its name, or else a free one.
    fn number_of(&mut self, name: &str) -> u64 {
        if let Some(&number) = self.numbers.get(name) {
            return number;
        }
        let digits = name.trim_end_matches(|c: char| c.is_ascii_digit()).len();
        let own =
            name[digits..].parse().ok().filter(|own| *own >= self.numbered_end && !self.taken.contains(own));
        self.free = self.free.max(self.numbered_end);
        while self.taken.contains(&self.free) {
            self.free = self.free.wrapping_add(1);
        }
        let number = own.unwrap_or(self.free);
        self.taken.insert(number);
        self.numbers.insert(name.to_owned(), number);
        number
    }

    /// The client to which events without a process belong.
    pub(crate) fn unnamed(&mut self) -> Process {
        self.unnamed = true;
        Process::Client(0)
    }

    /// Whether there were events without a process.
    pub(crate) fn has_unnamed(&self) -> bool {
        self.unnamed
    }

    /// A client's name in messages, as in the file.
    pub(crate) fn name(&self, number: u64) -> String {
        match self.numbers.iter().find(|(_, of)| **of == number) {
            Some((name, _)) => format!("process {name}"),
            None if self.unnamed && number == 0 => "this client".to_owned(),
            None => format!("process {number}"),
        }
    }

    /// A note on the clients whose names do not end with their numbers.
    pub(crate) fn note(&self) -> Option<String> {
        let mut others: Vec<(u64, &str)> =
            self.numbers.iter().map(|(name, number)| (*number, &**name)).collect();
        others.retain(|(number, name)| !name.ends_with(&number.to_string()));
        others.sort_unstable();
        let listed: Vec<String> = others
            .iter()
            .take(LISTED_MAX)
            .map(|(number, name)| format!("{name} is process {number}"))
            .collect();
        let more = others.len().saturating_sub(LISTED_MAX);
        let more = if more > 0 { format!(", and {more} more") } else { String::new() };
        (!listed.is_empty()).then(|| format!("{}{more}", listed.join(", ")))
    }
}
