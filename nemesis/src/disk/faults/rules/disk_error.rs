//! `disk-error`: calls on the disk fail, mostly syncs and writes. A node may exit because of that; on heal, the disk
//! works again, and the node is restarted.
//!
//! Source: Rebello et al., Can Applications Recover from fsync Failures?, USENIX ATC 2020.

use std::num::NonZero;

use nix::errno::Errno::{self, EACCES, EDQUOT, EFBIG, EIO, ENFILE, ENOMEM, ENOSPC, EROFS, ETIMEDOUT};
use ordeal_core::arguments::share;
use ordeal_core::{Effect, Words};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{SetRules, read_calls};
use crate::disk::faults::{check_share, draw_seed, read_path, read_seed};
use crate::disk::file_system::{Action, Call, CallClass, Countdown, Rule, WantedClass};
use crate::fault::args::{ArgsError, parse, unexpected};
use crate::fault::kinds::{Feature, Group, Spec};
use crate::fault::selection::Selection;
use crate::fault::typed::{Change, Draw, Installed, Request, Site, TypedFault};

const WORDS: &str = "calls (open, create, read, write, fsync, rename, unlink, truncate, mkdir), an error (EIO, ENOSPC, EDQUOT, EROFS, EFBIG, ENFILE, ENOMEM, EACCES, ETIMEDOUT), path=*.wal, nth=number, a probability (30%), seed=number";
const EXPECTED: &str = r#"{"nodes": …, "calls": ["fsync", …] (none: all), "path": "*.wal" or null, "errno": "EIO", "chance": 0 to 1, "seed": number}, optionally with "nth": 1 or more"#;
/// The errors that a disk can return.
const ERRORS: [Errno; 9] = [EIO, ENOSPC, EDQUOT, EROFS, EFBIG, ENFILE, ENOMEM, EACCES, ETIMEDOUT];

pub(crate) struct DiskError;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Args {
    nodes: Selection,
    calls: Vec<Call>,
    path: Option<String>,
    /// Whether `path` only selects the files that a recording has under this pattern.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    exact: bool,
    /// The first of the matching calls that may fail, from 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    nth: Option<NonZero<u64>>,
    errno: String,
    /// It takes the place of the fields that select calls and their error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    class: Option<WantedClass>,
    chance: f64,
    seed: u64,
}

fn errno(name: &str) -> Option<Errno> {
    ERRORS.into_iter().find(|errno| format!("{errno:?}") == name)
}

impl TypedFault for DiskError {
    type Args = Args;
    type Injection = SetRules;

    fn spec(&self) -> Spec {
        let about = "make disk calls fail (EIO, ENOSPC, …), mostly syncs and writes";
        let spec = Spec::new("disk-error", about, Group::Disk, &[Effect::Starved, Effect::MayExit]);
        Spec { features: &[Feature::Adaptive, Feature::FailsCalls], ..spec }
    }

    /// Reads aren't drawn: most are served from the kernel's cache and never reach the disk.
    fn draw(&self, draw: &mut Draw<'_>) -> Args {
        const CALLS: [&[Call]; 5] =
            [&[Call::Fsync], &[Call::Fsync], &[Call::Write], &[Call::Write], &[Call::Fsync, Call::Write]];
        let calls = draw.rng.pick(&CALLS).to_vec();
        let errno = draw.rng.pick(&["EIO", "EIO", "EIO", "ENOSPC", "EROFS"]).to_string();
        let chance = if draw.rng.chance(0.6) { 1.0 } else { draw.rng.between(10, 60) as f64 / 100.0 };
        Args {
            calls,
            path: None,
            exact: false,
            nth: None,
            errno,
            class: None,
            chance,
            seed: draw_seed(draw.rng),
            nodes: draw.selection(),
        }
    }

    fn read(&self, mut words: Words, draw: &mut Draw<'_>) -> Result<Args, ArgsError> {
        let mut args = self.draw(draw);
        args.errno = words.take(|word| errno(word).map(|_| word.to_owned())).unwrap_or(args.errno);
        args.calls = read_calls(&mut words, args.calls);
        args.chance = words.take(share).unwrap_or(args.chance);
        args.path = read_path(&mut words)?;
        args.nth = words.value("nth", "a number from 1", |text| text.parse().ok())?;
        args.seed = read_seed(&mut words, args.seed)?;
        draw.finish(words, &mut args.nodes, WORDS).map(|()| args)
    }

    fn parse(&self, json: &Value) -> Result<Args, ArgsError> {
        let args: Args = parse(json, EXPECTED)?;
        if errno(&args.errno).is_none() {
            let names = ERRORS.map(|errno| format!("{errno:?}")).join(", ");
            return Err(unexpected(&format!("one of {names} as `errno`"), json));
        }
        check_share("chance", args.chance, json).map(|()| args)
    }

    fn change(&self, args: &mut Args, change: Change<'_>) {
        if let Change::Class(wanted) = change {
            args.class = Some(wanted.clone());
            args.chance = 1.0;
        }
    }

    async fn apply(&self, site: &Site<'_>, request: Request<Args>, rules: &mut SetRules) -> Installed {
        let args = &request.args;
        let watch = args.class.as_ref().map(|wanted| site.context.disks.struck_classes.watch(wanted));
        let rule = if let Some(watch) = &watch {
            Rule { countdown: Countdown::to_class(watch), chance: args.chance, action: Action::TypicalError }
        } else {
            let action = Action::Error(errno(&args.errno).unwrap_or(EIO));
            let nth = args.nth.map_or(1, NonZero::get);
            let countdown = Countdown::to_nth(nth, &args.calls, args.path.as_deref()).exact(args.exact);
            Rule { countdown, chance: args.chance, action }
        };
        let mut installed = rules.begin(site, self.spec(), &request, rule, args.seed).await?;
        if let Some(strike) = watch.as_ref().and_then(|watch| watch.strike()) {
            installed[CallClass::FIELD] = json!(strike);
        }
        Ok(installed)
    }
}
