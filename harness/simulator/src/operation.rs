//! A simulated operation: its arguments, its answer, and its times.

/// The functions of the objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Function {
    /// Reads a register.
    Read,
    /// Writes a register.
    Write,
    /// Compares and sets a register.
    Cas,
    /// Reads a text.
    Get,
    /// Sets a text.
    Put,
    /// Appends to a text.
    AppendText,
    /// Adds to a queue.
    Enqueue,
    /// Takes from a queue.
    Dequeue,
    /// Adds to a stack.
    Push,
    /// Takes from a stack.
    Pop,
    /// Adds to a priority queue.
    Insert,
    /// Takes the greatest element.
    Poll,
    /// Returns the greatest element, which stays.
    Peek,
    /// Adds to a set that only grows.
    Add,
    /// Adds to a set, and answers whether the element was new.
    AddNew,
    /// Removes from a set, and answers whether the element was there.
    Remove,
    /// Asks whether a set has an element.
    Contains,
    /// Reads a whole set.
    Members,
    /// Adds to a counter.
    Increment,
    /// Reads a counter.
    Count,
    /// Appends to a list.
    Append,
    /// Reads a list.
    Elements,
    /// Acquires a lock, and fails if it is taken; answers with an increasing token.
    Acquire,
    /// Releases a lock.
    Release,
    /// Moves money, and fails if there is not enough.
    Transfer,
    /// Reads all accounts.
    Balances,
    /// Several steps at once.
    Transaction,
}

impl Function {
    /// Its name in histories.
    pub fn name(self) -> &'static str {
        match self {
            Function::Read | Function::Members | Function::Count => "read",
            Function::Elements | Function::Balances => "read",
            Function::Write => "write",
            Function::Cas => "cas",
            Function::Get => "get",
            Function::Put => "put",
            Function::AppendText | Function::Append => "append",
            Function::Enqueue => "enqueue",
            Function::Dequeue => "dequeue",
            Function::Push => "push",
            Function::Pop => "pop",
            Function::Insert => "insert",
            Function::Poll => "poll",
            Function::Peek => "peek",
            Function::Add | Function::AddNew | Function::Increment => "add",
            Function::Remove => "remove",
            Function::Contains => "contains",
            Function::Acquire => "acquire",
            Function::Release => "release",
            Function::Transfer => "transfer",
            Function::Transaction => "txn",
        }
    }

    /// Whether it adds an element to something.
    pub fn gives(self) -> bool {
        use Function::{Add, AddNew, Append, Enqueue, Insert, Push};
        matches!(self, Enqueue | Push | Insert | Add | AddNew | Append)
    }

    /// Whether its answer is yes (1) or no (0).
    pub fn answers_yes_or_no(self) -> bool {
        matches!(self, Function::AddNew | Function::Remove | Function::Contains)
    }

    /// Whether it takes an element out of something, and answers with it.
    pub fn takes(self) -> bool {
        matches!(self, Function::Dequeue | Function::Pop | Function::Poll)
    }
}

/// One step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionStep {
    /// The key of its object.
    pub key: u64,
    /// What it does.
    pub what: What,
}

/// What a step does, with its answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// Appends to a list.
    Append(i64),
    /// Reads a list.
    List(Vec<i64>),
    /// Writes a register.
    Write(i64),
    /// Reads a register; 0 means that it was never written.
    Value(i64),
}

/// The answer of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Answer {
    /// None, or unknown.
    #[default]
    Silent,
    /// A number. 0 means nothing: never written, empty, or no; only for counters it is the value.
    Number(i64),
    /// The number of writes to a register, and its value.
    Versioned(u64, i64),
    /// All elements.
    List(Vec<i64>),
    /// A text, by its parts; `None` if it does not exist.
    Text(Option<Vec<i64>>),
    /// The balance of each account.
    Accounts(Vec<i64>),
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// It took effect.
    Ok,
    /// It had no effect.
    Fail,
    /// The outcome is unknown.
    Open,
}

/// One operation of a simulated history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Simulated {
    /// Its position among all operations in the order of their invocations, from 0.
    pub number: u64,
    /// The process. A client whose operation stays open continues as a new one.
    pub process: u64,
    /// The key of its object.
    pub key: u64,
    /// What it does.
    pub function: Function,
    /// The arguments; unused ones are 0.
    pub args: [i64; 3],
    /// The steps of a transaction.
    pub steps: Vec<TransactionStep>,
    /// The answer.
    pub answer: Answer,
    /// How it ended.
    pub ended: Ended,
    /// The position of its invocation among all invocations and completions, from 0.
    pub call: u64,
    /// The position of its completion; `None` if it is open.
    pub ret: Option<u64>,
    /// When it began, in ticks.
    pub called_at: u64,
    /// When it ended, or when its client gave up waiting, in ticks.
    pub returned_at: u64,
}

impl Simulated {
    /// An operation that has just begun, at this position and time. It has no arguments, and no end yet.
    pub(crate) fn begun(number: u64, process: u64, function: Function, call: u64, called_at: u64) -> Self {
        Simulated {
            number,
            process,
            key: 0,
            function,
            args: [0; 3],
            steps: Vec::new(),
            answer: Answer::Silent,
            ended: Ended::Ok,
            call,
            ret: None,
            called_at,
            returned_at: called_at,
        }
    }

    /// Whether it certainly took effect.
    pub fn is_ok(&self) -> bool {
        self.ended == Ended::Ok
    }

    /// Whether it certainly ended before another one began.
    pub fn precedes(&self, other: &Simulated) -> bool {
        self.ret.is_some_and(|ret| ret < other.call)
    }

    /// The element that it took, if it certainly did.
    pub(crate) fn taken(&self) -> Option<i64> {
        match self.answer {
            Answer::Number(value) if value != 0 && self.is_ok() && self.function.takes() => Some(value),
            _ => None,
        }
    }
}
