//! A cause in words: what has happened, and what to change.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_core::DiskModel;
use ordeal_crash_test_decisions::{Cause, CitedCall, Exposure, Loss, SpanEnd, Tear};

use super::phrases::{by_process, listed};

/// What has gone wrong, and the fix.
pub(crate) fn sentence(cause: &Cause) -> String {
    if cause.lost.is_empty() {
        return without_loss(cause);
    }
    let lost = lost_calls(cause);
    let unsynced = listed(BTreeSet::from_iter(cause.lost.iter().map(|call| to_sync(call, cause))));
    if let Loss::Torn { tear, offset, .. } = cause.crash.loss {
        let how = match tear {
            Tear::Cut => format!("it ends at byte {offset}"),
            Tear::Tail => format!("the file has grown, but lacks the data from byte {offset}"),
            Tear::Head => format!("only its part from byte {offset} survived"),
            Tear::Block => format!("its block at byte {offset} is missing"),
        };
        return match &cause.exposure {
            Exposure::Survived(call) => {
                format!(
                    "`{}` survived, but {lost} before it was torn ({how}): sync {unsynced} first",
                    call.text
                )
            }
            Exposure::Acknowledged => format!(
                "the crash tore {lost} after it was acknowledged ({how}): sync {unsynced} before acknowledging"
            ),
            Exposure::Immediate => format!(
                "the crash tore {lost} ({how}): let recovery detect and drop a partial write, or write a new file and \
                 rename it"
            ),
        };
    }
    match &cause.exposure {
        Exposure::Survived(call) => {
            format!("`{}` survived, but not {lost} before it: sync {unsynced} first", call.text)
        }
        Exposure::Acknowledged => {
            format!("the crash lost {lost} after the acknowledgement: sync {unsynced} before acknowledging")
        }
        Exposure::Immediate => {
            format!("the crash lost {lost}, but not the calls around: sync {unsynced} in between")
        }
    }
}

/// Names the lost calls. A single write is named by its file, unless the sentence names another write to that file.
fn lost_calls(cause: &Cause) -> String {
    let has_surviving_write = |path: &str| matches!(&cause.exposure, Exposure::Survived(call) if call.is_write && call.path == path);
    match &cause.lost[..] {
        [call] if call.is_write && !has_surviving_write(&call.path) => {
            format!("the write to `{}`", call.path)
        }
        calls => listed(calls.iter().map(|call| format!("`{}`", call.text))),
    }
}

fn without_loss(cause: &Cause) -> String {
    const REMEDY: &str = "make these steps atomic, or let recovery finish or undo them";
    let span_end = match &cause.until {
        SpanEnd::After(call) => Some(call),
        SpanEnd::Unknown | SpanEnd::Never => None,
    };
    if let Some(write_back) = span_end
        && write_back.is_mapped
    {
        let step = match &cause.exposure {
            Exposure::Survived(call) => format!("`{}`", call.text),
            Exposure::Acknowledged | Exposure::Immediate => "acknowledging".to_owned(),
        };
        return format!(
            "the crash lost stores to the mapped file `{}`: sync them before {step}, as by `msync` with `MS_SYNC`",
            write_back.path
        );
    }
    match (&cause.exposure, span_end, &cause.next) {
        (Exposure::Survived(first), Some(last), _) => {
            format!("a crash is unsafe from `{}` until `{}`: {REMEDY}", first.text, last.text)
        }
        (Exposure::Survived(first), None, _) => format!("a crash is unsafe after `{}`: {REMEDY}", first.text),
        (Exposure::Acknowledged, Some(late), _) | (Exposure::Acknowledged, None, Some(late)) => {
            format!("the acknowledgement came before `{}`: finish writing before acknowledging", late.text)
        }
        _ => "the crash has lost or prevented no call: look for state outside the data directory".to_owned(),
    }
}

/// From when until when the crash fails.
pub(super) fn span(cause: &Cause) -> Option<String> {
    let mut calls = Vec::from_iter(cause.lost.last());
    if let Exposure::Survived(call) = &cause.exposure {
        calls.push(call);
    }
    if let SpanEnd::After(call) = &cause.until {
        calls.push(call);
    }
    // Processes are only worth naming if they differ.
    let has_one_process = calls.len() > 1 && calls.iter().all(|call| call.process == calls[0].process);
    let named = |call: &CitedCall| {
        let process = if has_one_process { None } else { call.process.as_deref() };
        format!("`{}`{}", call.text, by_process(process))
    };
    let start = match (&cause.exposure, cause.lost.last()) {
        (Exposure::Survived(call), _) | (Exposure::Immediate, Some(call)) => named(call),
        (Exposure::Acknowledged, Some(call)) => format!("the acknowledgement that follows {}", named(call)),
        (Exposure::Acknowledged, None) => "that acknowledgement".to_owned(),
        (Exposure::Immediate, None) => return None,
    };
    let when = match &cause.until {
        _ if cause.is_torn() && cause.disk.is_none() => format!("during {start}"),
        SpanEnd::After(call) => format!("between {start} and {}", named(call)),
        SpanEnd::Never => format!("at any time after {start}"),
        SpanEnd::Unknown => format!("after {start}"),
    };
    let crash = if cause.disk.is_some() { "power fails" } else { "the program is killed" };
    Some(format!("This happens if {crash} {when}."))
}

/// What must be synced to make a call durable.
fn to_sync(call: &CitedCall, cause: &Cause) -> String {
    if call.is_in_directory {
        return match Path::new(&call.path).parent() {
            Some(parent) if parent != Path::new("") => format!("the directory `{}`", parent.display()),
            _ => "the data directory".to_owned(),
        };
    }
    let is_only_file = cause.lost.iter().all(|other| other.path == call.path);
    if is_only_file { "the file".to_owned() } else { format!("`{}`", call.path) }
}

/// Says which kind of crash leaves the traced state. Another state may show the same defect after a lesser crash.
pub(super) fn needed_crash(cause: &Cause) -> String {
    let lacks_stores = matches!(&cause.until, SpanEnd::After(call) if call.is_mapped);
    let loses_something = !cause.lost.is_empty() || lacks_stores;
    let may_be_kill = !loses_something && !cause.crash.hits_recovery();
    let crash = match cause.disk {
        None => "A kill is enough",
        Some(_) if may_be_kill => "A power loss does it, and `--crash kill` shows whether a kill is enough",
        Some(DiskModel::Ext4) => "This state takes a power loss",
        Some(DiskModel::Strict) => "This state takes a power loss with `--disk strict`",
    };
    let second = if cause.crash.hits_recovery() {
        ", and two crashes: these are calls of the recovery from the first"
    } else {
        ""
    };
    format!("{crash}{second}.{}", rarity(cause))
}

/// A sentence if ext4 does more by default than it promises, and so makes this state rare.
fn rarity(cause: &Cause) -> &'static str {
    const ZEROS: &str = " By default (`data=ordered`), ext4 leaves such zeros mainly if an append fits into the file's last block.";
    let [CitedCall { allocates: true, path, .. }] = &cause.lost[..] else { return "" };
    match (&cause.exposure, &cause.crash.loss) {
        (Exposure::Survived(call), _) if call.replaces && call.renames.as_ref() == Some(path) => {
            " By default (`auto_da_alloc`), ext4 hides this, because the rename replaces a file."
        }
        (Exposure::Survived(call), _) if call.allocates && call.path == *path => ZEROS,
        (_, Loss::Torn { tear, .. }) if *tear != Tear::Cut => ZEROS,
        _ => "",
    }
}
