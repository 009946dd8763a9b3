//! A cause in words: what has happened, and what to change.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_core::internal::DiskModel;
use ordeal_crash_test_decisions::{Call, Cause, Exposure, Loss, SpanEnd, Tear};

/// The most items that a list names.
const NAMED_MAX: usize = 3;

pub(crate) fn sentence(cause: &Cause) -> String {
    if cause.lost.is_empty() {
        return without_loss(cause);
    }
    // Several writes to one file are told apart by their ranges.
    let is_alone = cause.lost.len() == 1
        && !matches!(&cause.exposure, Exposure::Survived(call) if call.is_write && call.path == cause.lost[0].path);
    let lost = listed(cause.lost.iter().map(|call| match call.is_write && is_alone {
        true => format!("the write to `{}`", call.path),
        false => format!("`{}`", call.text),
    }));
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
            Exposure::Acknowledged => {
                format!(
                    "the crash tore {lost} after it was acknowledged ({how}): sync {unsynced} before acknowledging"
                )
            }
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

fn without_loss(cause: &Cause) -> String {
    const REMEDY: &str = "make these steps atomic, or let recovery finish or undo them";
    match (&cause.exposure, &cause.until) {
        (exposure, SpanEnd::After(write_back)) if write_back.is_mapped => {
            let step = if let Exposure::Survived(call) = exposure {
                format!("`{}`", call.text)
            } else {
                "acknowledging".to_owned()
            };
            return format!(
                "the crash lost stores to the mapped file `{}`: sync them before {step}, as by `msync` with `MS_SYNC`",
                write_back.path
            );
        }
        (Exposure::Survived(first), SpanEnd::After(last)) => {
            return format!("a crash is unsafe from `{}` until `{}`: {REMEDY}", first.text, last.text);
        }
        (Exposure::Acknowledged, SpanEnd::After(last)) => {
            return format!(
                "the acknowledgement came before `{}`: finish writing before acknowledging",
                last.text
            );
        }
        _ => {}
    }
    match (&cause.exposure, &cause.next) {
        (Exposure::Acknowledged, Some(next)) => {
            format!("the acknowledgement came before `{}`: finish writing before acknowledging", next.text)
        }
        (Exposure::Survived(first), _) => format!("a crash is unsafe after `{}`: {REMEDY}", first.text),
        _ => "the crash has lost or prevented no call: look for state outside the data directory".to_owned(),
    }
}

/// From when until when the crash fails.
pub(crate) fn span(cause: &Cause) -> Option<String> {
    let mut calls = Vec::from_iter(cause.lost.last());
    if let Exposure::Survived(call) = &cause.exposure {
        calls.push(call);
    }
    if let SpanEnd::After(call) = &cause.until {
        calls.push(call);
    }
    let has_one_process = calls.len() > 1 && calls.iter().all(|call| call.process == calls[0].process);
    let named = |call: &Call| {
        let process = if has_one_process { None } else { call.process.as_deref() };
        format!("`{}`{}", call.text, of_process(process))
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

pub(crate) fn of_process(name: Option<&str>) -> String {
    name.map(|name| format!(" by `{name}`")).unwrap_or_default()
}

/// What must be synced to make a call durable.
fn to_sync(call: &Call, cause: &Cause) -> String {
    match Path::new(&call.path).parent().filter(|parent| !parent.as_os_str().is_empty()) {
        Some(parent) if call.is_in_directory => format!("the directory `{}`", parent.display()),
        None if call.is_in_directory => "the data directory".to_owned(),
        _ if cause.lost.iter().all(|other| other.path == call.path) => "the file".to_owned(),
        _ => format!("`{}`", call.path),
    }
}

/// The crash that it takes.
pub(crate) fn needs(cause: &Cause) -> String {
    let lacks_stores = matches!(&cause.until, SpanEnd::After(call) if call.is_mapped);
    let crash = match cause.disk {
        None => "A kill is enough",
        Some(_) if cause.lost.is_empty() && cause.crash.run == 0 && !lacks_stores => {
            "A power loss does it, and `--crash kill` shows whether a kill is enough"
        }
        Some(DiskModel::Ext4) => "It takes a power loss",
        Some(DiskModel::Strict) => "It takes a power loss with `--disk strict`",
    };
    let second = if cause.crash.run > 0 {
        ", and two crashes: these are calls of the recovery from the first"
    } else {
        ""
    };
    format!("{crash}{second}.{}", rarity(cause))
}

/// A sentence if ext4 does more by default than it promises, and so makes this state rare.
fn rarity(cause: &Cause) -> &'static str {
    const ZEROS: &str = " By default (`data=ordered`), ext4 leaves such zeros mainly if an append fits into the file's last block.";
    let [Call { allocates: true, path, .. }] = &cause.lost[..] else { return "" };
    match (&cause.exposure, &cause.crash.loss) {
        (Exposure::Survived(call), _) if call.replaces && call.renames.as_ref() == Some(path) => {
            " By default (`auto_da_alloc`), ext4 hides this, because the rename replaces a file."
        }
        (Exposure::Survived(call), _) if call.allocates && call.path == *path => ZEROS,
        (_, Loss::Torn { tear, .. }) if *tear != Tear::Cut => ZEROS,
        _ => "",
    }
}

/// Why no crash is tried, if the state after none or all of the calls does not pass. `loads_again`: `None` for a target.
pub(crate) fn obstacle(loads_again: Option<bool>, calls: usize) -> &'static str {
    match (loads_again, calls) {
        (Some(true), _) => {
            "--check fails without any crash, after --load has run again. Let it accept the data and the lines of two \
             loads, or leave out --load-again."
        }
        (Some(false), 0) => {
            "--check fails without any crash, before --load has begun. Let it accept that state, or create what it \
                 needs with --setup."
        }
        (Some(false), _) => {
            "--check fails without any crash, after the whole of --load. Make it pass there first."
        }
        (None, 0) => "the system does not pass its first start, without any crash.",
        (None, _) => {
            "the system does not pass a restart after the whole run, without any crash. All that it needs must be in \
             its data directories, and survive a stop: test that with `ordeal run --faults 'kill(all, SIGTERM)'`."
        }
    }
}

pub(crate) fn listed(items: impl IntoIterator<Item = String>) -> String {
    let mut items = Vec::from_iter(items);
    if items.len() > NAMED_MAX + 1 {
        let more = items.split_off(NAMED_MAX).len();
        items.push(format!("{more} more"));
    }
    match items.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => items.concat(),
    }
}

/// Files stand for the lists of their directories.
pub(crate) fn listed_paths(paths: &BTreeSet<String>) -> String {
    let has_files = paths.iter().any(|path| !path.ends_with('/'));
    listed(paths.iter().filter(|path| !(has_files && path.ends_with('/'))).map(|path| format!("`{path}`")))
}

pub(crate) fn capitalised(sentence: &str) -> String {
    let mut sentence = sentence.to_owned();
    sentence.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    sentence
}
