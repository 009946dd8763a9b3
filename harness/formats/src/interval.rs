//! One JSON object per operation, with the positions of its call and its return in real time:
//! `{"p":process,"f":"w","k":key,"a":argument,"b":second,"out":result,"l":[…],"call":0,"ret":3,"st":"ok"}`, and for
//! transactions `"txn":[["append",k,v],["r",k,[…]]]`. `ret` is null if the outcome is unknown.
//!
//! Zero is the value of a register before the first write, and the answer of an empty queue or stack.

use ordeal_core::{Event, EventKind, Key, Operation};
use serde_json::Value;

use crate::fields::{nothing_if, read_key};
use crate::json::{Json, Why};
use crate::lines::{Lines, read_lines};
use crate::pairs::client_event;
use crate::sink::Sink;
use crate::source::Source;
use crate::{ReadError, txn};

/// A function of the format.
#[derive(Debug)]
struct Function {
    /// Its name in the file.
    short: &'static str,
    /// Its usual name.
    name: &'static str,
    /// The model that it belongs to, if there is only one.
    model: Option<&'static str>,
    takes: ArgumentKind,
    gives: ResultKind,
}

/// The field with the argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ArgumentKind {
    Nothing,
    A,
    Both,
    /// `a`, where zero means none.
    Token,
    Txn,
}

/// The field with the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ResultKind {
    Nothing,
    Out,
    /// `out`, where zero means none.
    OutOrEmpty,
    /// `out`, which may be missing.
    Token,
    /// `out`, as 0 or 1; may be missing.
    Bool,
    List,
    Txn,
}

const fn function(
    short: &'static str,
    name: &'static str,
    model: Option<&'static str>,
    takes: ArgumentKind,
    gives: ResultKind,
) -> Function {
    Function { short, name, model, takes, gives }
}

const FUNCTIONS: &[Function] = &[
    function("r", "read", Some("register"), ArgumentKind::Nothing, ResultKind::Out),
    function("w", "write", Some("register"), ArgumentKind::A, ResultKind::Nothing),
    function("cas", "cas", Some("register"), ArgumentKind::Both, ResultKind::Nothing),
    function("enq", "enqueue", Some("queue"), ArgumentKind::A, ResultKind::Nothing),
    function("deq", "dequeue", Some("queue"), ArgumentKind::Nothing, ResultKind::OutOrEmpty),
    function("push", "push", Some("stack"), ArgumentKind::A, ResultKind::Nothing),
    function("pop", "pop", Some("stack"), ArgumentKind::Nothing, ResultKind::OutOrEmpty),
    function("insert", "insert", Some("priority-queue"), ArgumentKind::A, ResultKind::Nothing),
    function("poll", "poll", Some("priority-queue"), ArgumentKind::Nothing, ResultKind::OutOrEmpty),
    function("peek", "peek", Some("priority-queue"), ArgumentKind::Nothing, ResultKind::OutOrEmpty),
    function("add", "add", Some("grow-set"), ArgumentKind::A, ResultKind::Nothing),
    function("rs", "read", Some("grow-set"), ArgumentKind::Nothing, ResultKind::List),
    function("sadd", "add", Some("set"), ArgumentKind::A, ResultKind::Bool),
    function("srem", "remove", Some("set"), ArgumentKind::A, ResultKind::Bool),
    function("shas", "contains", Some("set"), ArgumentKind::A, ResultKind::Bool),
    function("inc", "add", Some("counter"), ArgumentKind::A, ResultKind::Nothing),
    function("rc", "read", Some("counter"), ArgumentKind::Nothing, ResultKind::Out),
    function("append", "append", Some("list"), ArgumentKind::A, ResultKind::Nothing),
    function("rl", "read", Some("list"), ArgumentKind::Nothing, ResultKind::List),
    function("acq", "acquire", None, ArgumentKind::Nothing, ResultKind::Token),
    function("rel", "release", None, ArgumentKind::Token, ResultKind::Nothing),
    function("txn", "txn", None, ArgumentKind::Txn, ResultKind::Txn),
];

fn named(short: &str) -> Result<&'static Function, Why> {
    FUNCTIONS.iter().find(|f| f.short == short).ok_or_else(|| {
        let known: Vec<_> = FUNCTIONS.iter().map(|f| f.short).collect();
        format!("expected a function of {}, not `{short}`", known.join(", "))
    })
}

/// The only model to which the functions in these first lines belong.
pub(crate) fn model(text: &str) -> Option<&'static str> {
    let mut one = None;
    for line in text.lines().filter(|line| line.ends_with('}')) {
        let mut model = None;
        let read = Json::new(line).object(|json, name| match &*name {
            "f" => {
                model = named(&json.text()?)?.model;
                Ok(())
            }
            _ => json.value(0).map(drop),
        });
        if read.is_err() || model.is_none() || one.is_some_and(|one| Some(one) != model) {
            return None;
        }
        one = model;
    }
    one
}

/// Reads a file. If the model was derived from its first lines, all others must belong to it.
pub(crate) fn read(
    source: &mut Source,
    sink: &mut Sink<'_>,
    model: Option<&'static str>,
) -> Result<Lines, ReadError> {
    let mut read = 0;
    let take = |row: Row, number| {
        if model.is_some() && row.f.model != model {
            let f = row.f.short;
            let model = model.unwrap_or_default();
            return Err(ReadError::new(number, format!("`{f}` after operations on a {model}")));
        }
        read += 2;
        row.pass_on(sink, read - 2).map_err(|why| ReadError::new(number, why))
    };
    read_lines(source, |line| Row::parse(line).map(Some), take)?.whole()
}

/// One line.
#[derive(Debug)]
struct Row {
    f: &'static Function,
    process: u64,
    key: Option<Key>,
    a: Value,
    b: Value,
    out: Option<Value>,
    list: Option<Value>,
    txn: Option<Value>,
    call: u64,
    ret: Option<u64>,
    kind: EventKind,
}

impl Row {
    fn parse(line: &str) -> Result<Row, Why> {
        let mut json = Json::new(line);
        let mut f = None;
        let mut kind = None;
        let mut call = None;
        let mut ret = None;
        let mut row = Row {
            f: &FUNCTIONS[0],
            process: 0,
            key: None,
            a: Value::Null,
            b: Value::Null,
            out: None,
            list: None,
            txn: None,
            call: 0,
            ret: None,
            kind: EventKind::Info,
        };
        json.object(|json, name| {
            match &*name {
                "p" => row.process = json.unsigned()?,
                "f" => f = Some(named(&json.text()?)?),
                "k" => row.key = read_key(json.value(0)?),
                "a" => row.a = json.value(0)?,
                "b" => row.b = json.value(0)?,
                "out" => row.out = Some(json.value(0)?),
                "l" => row.list = Some(json.value(0)?),
                "txn" => row.txn = Some(json.value(0)?),
                "call" => call = Some(position(json.unsigned()?)?),
                "ret" => match json.peek() {
                    Some(b'n') => ret = Some(json.value(0).map(|_| None)?),
                    _ => ret = Some(Some(position(json.unsigned()?)?)),
                },
                "st" => kind = Some(outcome(&json.text()?)?),
                _ => drop(json.value(0)?),
            }
            Ok(())
        })?;
        json.end()?;
        let missing = |name: &str| format!("expected a field `{name}`");
        row.f = f.ok_or_else(|| missing("f"))?;
        row.kind = kind.ok_or_else(|| missing("st"))?;
        row.call = call.ok_or_else(|| missing("call"))?;
        row.ret = ret.ok_or_else(|| missing("ret"))?;
        if row.ret.is_some_and(|ret| ret < row.call) {
            return Err("expected a `ret` that is not before `call`".to_owned());
        }
        Ok(row)
    }

    fn argument(&mut self) -> Result<Value, Why> {
        let missing = |name: &str| format!("expected a field `{name}`, which every `{}` has", self.f.short);
        if matches!(self.f.takes, ArgumentKind::A | ArgumentKind::Both) && self.a.is_null() {
            return Err(missing("a"));
        }
        if self.f.takes == ArgumentKind::Both && self.b.is_null() {
            return Err(missing("b"));
        }
        Ok(match self.f.takes {
            ArgumentKind::Nothing => Value::Null,
            ArgumentKind::A => self.a.take(),
            ArgumentKind::Token => nothing_if(self.a.take(), 0),
            ArgumentKind::Both => Value::Array(vec![self.a.take(), self.b.take()]),
            ArgumentKind::Txn => {
                let txn = self.txn.as_mut().filter(|txn| txn.is_array());
                let txn = txn.ok_or("expected a field `txn` with an array")?;
                txn::normalise(txn, EventKind::Ok);
                txn::asked(txn)
            }
        })
    }

    fn result(&mut self) -> Result<Value, Why> {
        let missing =
            |name: &str| format!("expected a field `{name}`, which a successful `{}` has", self.f.short);
        Ok(match self.f.gives {
            ResultKind::Nothing => Value::Null,
            ResultKind::Out => self.out.take().ok_or_else(|| missing("out"))?,
            ResultKind::OutOrEmpty => nothing_if(self.out.take().ok_or_else(|| missing("out"))?, 0),
            ResultKind::Token => self.out.take().unwrap_or(Value::Null),
            ResultKind::Bool => match self.out.take() {
                None | Some(Value::Null) => Value::Null,
                Some(Value::Bool(flag)) => Value::Bool(flag),
                Some(flag) => match flag.as_i64() {
                    Some(bit @ 0..=1) => Value::Bool(bit == 1),
                    _ => return Err(format!("expected an `out` of 0 or 1, not {flag}")),
                },
            },
            ResultKind::List => self.list.take().ok_or_else(|| missing("l"))?,
            ResultKind::Txn => self.txn.take().unwrap_or(Value::Null),
        })
    }

    fn pass_on(mut self, sink: &mut Sink<'_>, index: u64) -> Result<(), Why> {
        let value = self.argument()?;
        let answer = if self.kind == EventKind::Ok { self.result()? } else { Value::Null };
        let event = |kind, time, index, value, key| Event {
            index,
            time,
            kind,
            value,
            key,
            ..client_event(self.process, self.f.name)
        };
        // Transactions name their own objects.
        let key = if self.f.takes == ArgumentKind::Txn { None } else { self.key.take() };
        let invoke = event(EventKind::Invoke, self.call, index, value, key.clone());
        let (stamp, ret) = match self.kind {
            EventKind::Info => (self.call, Operation::OPEN),
            // An operation that took effect at an unknown time ends after everything else.
            _ => [self.ret.unwrap_or(Operation::OPEN - 1); 2].into(),
        };
        let complete = event(self.kind, stamp, index + 1, answer, key);
        sink.interval(&invoke, &complete, self.call, ret);
        Ok(())
    }
}

fn position(at: u64) -> Result<u64, Why> {
    if at < Operation::OPEN - 1 { Ok(at) } else { Err("expected a position below 2^64 - 2".to_owned()) }
}

fn outcome(text: &str) -> Result<EventKind, Why> {
    match text {
        "ok" => Ok(EventKind::Ok),
        "fail" => Ok(EventKind::Fail),
        "info" => Ok(EventKind::Info),
        other => Err(format!("expected the outcome ok, fail or info, not `{other}`")),
    }
}
