//! Histories as text, in other tools' formats. The harness's own format is JSON lines, one [`Event`] each.

use std::fmt::Write;

use ordeal_core::{Event, EventKind, Key, Process};
use serde_json::Value;

use crate::operation::{Answer, Ended, Function, Simulated, TransactionStep, What};

/// Writes one line of the interval format: an operation with its positions among all invocations and completions.
/// [`Object::has_intervals`](crate::Object::has_intervals) says which objects the format can express.
pub fn write_interval(out: &mut String, op: &Simulated) {
    let name = interval_name(op.function);
    // Writing to a string cannot fail.
    let _ = write!(out, r#"{{"p":{},"f":"{name}","k":{}"#, op.process, op.key);
    if op.function == Function::Transaction {
        out.push_str(r#","txn":"#);
        write_list(out, &op.steps, ",", |out, step| write_step(out, step, op.is_ok()));
    } else {
        let _ = write!(out, r#","a":{},"b":{}"#, op.args[0], op.args[1]);
        match &op.answer {
            Answer::Number(value) if op.is_ok() => {
                let _ = write!(out, r#","out":{value}"#);
            }
            Answer::List(elements) if op.is_ok() => {
                out.push_str(r#","l":"#);
                write_list(out, elements, ",", write_number);
            }
            _ => {}
        }
    }
    let ended = match op.ended {
        Ended::Ok => "ok",
        Ended::Fail => "fail",
        Ended::Open => "info",
    };
    let ret = op.ret.map_or_else(|| "null".to_owned(), |ret| ret.to_string());
    let _ = writeln!(out, r#","call":{},"ret":{ret},"st":"{ended}"}}"#, op.call);
}

fn interval_name(function: Function) -> &'static str {
    match function {
        Function::Read => "r",
        Function::Write => "w",
        Function::Cas => "cas",
        Function::Enqueue => "enq",
        Function::Dequeue => "deq",
        Function::Push => "push",
        Function::Pop => "pop",
        Function::Add => "add",
        Function::AddNew => "sadd",
        Function::Remove => "srem",
        Function::Contains => "shas",
        Function::Members => "rs",
        Function::Increment => "inc",
        Function::Count => "rc",
        Function::Append => "append",
        Function::Elements => "rl",
        Function::Acquire => "acq",
        Function::Release => "rel",
        Function::Transaction => "txn",
        other => other.name(),
    }
}

fn write_step(out: &mut String, step: &TransactionStep, answered: bool) {
    let key = step.key;
    let _ = match &step.what {
        What::Append(value) => write!(out, r#"["append",{key},{value}]"#),
        What::Write(value) => write!(out, r#"["w",{key},{value}]"#),
        What::Value(value) if answered && *value != 0 => write!(out, r#"["r",{key},{value}]"#),
        What::List(elements) if answered => {
            let _ = write!(out, r#"["r",{key},"#);
            write_list(out, elements, ", ", write_number);
            write!(out, "]")
        }
        What::Value(_) | What::List(_) => write!(out, r#"["r",{key},null]"#),
    };
}

/// Writes items in square brackets.
fn write_list<T>(out: &mut String, items: &[T], between: &str, write: impl Fn(&mut String, &T)) {
    out.push('[');
    for (i, item) in items.iter().enumerate() {
        out.push_str(if i > 0 { between } else { "" });
        write(out, item);
    }
    out.push(']');
}

fn write_number(out: &mut String, number: &i64) {
    let _ = write!(out, "{number}");
}

/// Writes an event as one line of EDN, as Jepsen does. With `keyed`, values are pairs of a key and a value, as in its
/// `independent` workloads.
pub fn write_edn(out: &mut String, event: &Event, keyed: bool) {
    let kind = match event.kind {
        EventKind::Invoke => "invoke",
        EventKind::Ok => "ok",
        EventKind::Fail => "fail",
        EventKind::Info => "info",
    };
    let process = match &event.process {
        Process::Client(number) => number.to_string(),
        Process::Named(name) => keyword(name),
    };
    let Event { index, time, .. } = event;
    let f = keyword(&event.f);
    let _ = write!(out, "{{:index {index}, :time {time}, :type :{kind}, :process {process}, :f {f}, :value ");
    let write = |out: &mut String| match event.value.as_array() {
        Some(steps) if event.f == Function::Transaction.name() => write_list(out, steps, " ", write_edn_step),
        _ => write_value(out, &event.value),
    };
    match event.key.as_ref().filter(|_| keyed) {
        Some(key) => {
            out.push('[');
            match key {
                Key::Int(number) => write_value(out, &(*number).into()),
                Key::Text(name) => write_value(out, &name.as_str().into()),
            }
            out.push(' ');
            write(out);
            out.push(']');
        }
        None => write(out),
    }
    if let Some(error) = &event.error {
        out.push_str(", :error ");
        write_value(out, &error.as_str().into());
    }
    out.push_str("}\n");
}

/// A step of a transaction, whose name is a keyword.
fn write_edn_step(out: &mut String, step: &Value) {
    match step.as_array().map(Vec::as_slice) {
        Some([Value::String(name), of @ ..]) => {
            let _ = write!(out, "[{}", keyword(name));
            for part in of {
                out.push(' ');
                write_value(out, part);
            }
            out.push(']');
        }
        _ => write_value(out, step),
    }
}

/// A name as a keyword, or as text if it cannot be one.
fn keyword(name: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_*+!?<>=.".contains(c);
    match !name.is_empty() && name.chars().all(is_plain) {
        true => format!(":{name}"),
        false => Value::from(name).to_string(),
    }
}

fn write_value(out: &mut String, value: &Value) {
    match value {
        Value::Null => out.push_str("nil"),
        Value::Array(items) => write_list(out, items, " ", write_value),
        Value::Object(fields) => {
            out.push('{');
            for (i, (name, value)) in fields.iter().enumerate() {
                // Accounts are numbers; everything else is a keyword.
                let is_number = name.parse::<u64>().is_ok_and(|number| number.to_string() == *name);
                let name = if is_number { name.clone() } else { keyword(name) };
                let _ = write!(out, "{}{name} ", if i > 0 { ", " } else { "" });
                write_value(out, value);
            }
            out.push('}');
        }
        plain => {
            let _ = write!(out, "{plain}");
        }
    }
}
