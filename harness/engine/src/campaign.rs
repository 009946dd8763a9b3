//! What every campaign has: a locked directory, a budget, a journal, stored results, and one way to end.
//!
//! The results are saved before the journal, so they lack nothing that it has. A campaign can be killed at any time,
//! and the same command continues it.

pub mod budget;
pub mod groups;
pub mod journal;
pub mod kept;
pub mod kind;
pub mod merge;
pub mod report;
pub mod results;
pub mod rules;
pub mod shard;
pub mod tested;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::Shard;
use ordeal_core::KnownCause;
use ordeal_os::{beneath, secrets};
use ordeal_report::CampaignPage;
use ordeal_runner::RunDir;

use self::budget::Budget;
use self::journal::Journal;
use self::report::{PAGE, Report};
use self::results::{Format, Header};
use self::tested::{Survey, Watch};
use crate::error::{Error, Result};
use crate::event::{Event, Events};
use crate::exit::{Conclusion, Exit};
use crate::files::folder::expect_plain;
use crate::files::{index, saved};
use crate::pool::Engine;
use crate::pool::stage::Completion;
use crate::quote::argument;

/// A campaign stops after this many consecutive cases that cannot be run.
const ERRORS_MAX: u32 = 5;

/// What the user can ask of any campaign.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// `None`: a new directory in `results`.
    pub out: Option<PathBuf>,
    /// `None`: until all cases are tried.
    pub budget: Option<Duration>,
    pub shard: Option<Shard>,
    /// The violations that do not make it fail.
    pub known: BTreeSet<KnownCause>,
}

pub struct Campaign<R: Format> {
    pub dir: PathBuf,
    pub results: R,
    pub budget: Budget,
    pub watch: Watch,
    pub events: Events,
    /// Whether this process has started a case.
    pub has_run: bool,
    options: Options,
    journal: Journal,
    unsaved: Vec<R::Entry>,
    errors: u32,
}

impl<R: Format> Campaign<R> {
    /// Begins with the results `empty`, or continues the same campaign. Also returns the lines of its journal.
    pub fn open(
        engine: &Engine,
        options: &Options,
        mut empty: R,
        subject: Box<dyn Survey>,
    ) -> Result<(Self, Vec<R::Entry>)> {
        let dir = index::campaign_dir(options.out.as_deref(), R::KIND.command);
        expect_plain(&dir)?;
        if !R::KIND.is_in(&dir) && !R::may_begin_in(&dir) {
            return R::KIND.refuse(&dir);
        }
        let folder = R::KIND.folder(&dir);
        let (journal, entries) = Journal::open(&folder)?;
        let what = secrets::conceal(&empty.header().what);
        empty.set_header(Header { what, shard: options.shard, ..Header::default() });
        let earlier = R::read(&folder)?.filter(|earlier| earlier.has_cases() || !entries.is_empty());
        let is_continued = earlier.is_some();
        let mut results = match earlier {
            Some(earlier) => empty.continuing(earlier, &dir)?,
            None => empty,
        };
        results.set_header(Header { known: options.known.clone(), ..results.header() });
        let used = Duration::from_secs(results.header().seconds);
        let campaign = Campaign {
            watch: Watch::begin(subject, &folder, is_continued)?,
            budget: Budget::start(engine.clock(), options.budget.unwrap_or(Duration::MAX), used),
            dir,
            results,
            events: engine.events.clone(),
            has_run: false,
            options: options.clone(),
            journal,
            unsaved: Vec::new(),
            errors: 0,
        };
        shard::announce(options.shard, &engine.events);
        Ok((campaign, entries))
    }

    /// The directory for a case that is started now.
    pub fn place(&mut self, name: impl AsRef<Path>) -> PathBuf {
        self.has_run = true;
        R::KIND.folder(&self.dir).join(name)
    }

    /// Adds a line to the journal, with the next [`Campaign::save`].
    pub fn log(&mut self, entry: R::Entry) {
        self.unsaved.push(entry);
    }

    /// Saves the results as those of an unfinished campaign.
    pub fn save(&mut self) -> Result<()> {
        self.store(false)
    }

    fn store(&mut self, is_finished: bool) -> Result<()> {
        self.results.set_header(Header {
            seconds: self.budget.used_s(),
            is_finished,
            ..self.results.header()
        });
        let file = R::KIND.results_file(&self.dir);
        saved::replace(&file, (serde_json::to_string_pretty(&self.results)? + "\n").as_bytes())?;
        self.unsaved.drain(..).try_for_each(|entry| self.journal.append(&entry))
    }

    /// Takes the reason why a case could not be run, or `None` if it could. Fails after too many in a row.
    pub fn count_error(&mut self, reason: Option<&str>) -> Result<()> {
        let Some(why) = reason else {
            self.errors = 0;
            return Ok(());
        };
        self.errors += 1;
        if self.errors >= ERRORS_MAX {
            return Err(Error::Aborted(format!(
                "{ERRORS_MAX} runs in a row could not be carried out: {why}"
            )));
        }
        Ok(())
    }

    /// Tells the user of a step, with the time since the start of the campaign.
    pub fn announce(&self, text: &str) {
        self.events.send(Event::Progress { after_s: self.budget.used_s(), text });
    }

    /// Deletes something in the directory. A failure only costs disk space.
    pub fn remove(&self, name: impl AsRef<Path>) {
        let _ = beneath::remove(&self.dir, &self.dir.join(name));
    }

    /// Saves the results and the page. `ended`: how the stages have ended.
    ///
    /// # Errors
    /// That error, unless there is a violation to report.
    pub fn finish(
        &mut self,
        ended: Result<Completion>,
        report: impl FnOnce(&R, &Path) -> Report,
    ) -> Result<Conclusion> {
        let ended = self.store_at_end(ended);
        index::update_after(self.options.out.as_deref(), &self.dir, &self.events);
        let mut report = report(&self.results, &self.dir);
        report.remarks.extend(self.watch.tested.doubts());
        let is_finished = matches!(ended, Ok(Completion::Finished));
        let has_violation = report.exit(&self.options.known, is_finished) == Exit::Violation;
        let noun = R::KIND.noun;
        let at = argument(&self.dir);
        match ended {
            Ok(Completion::Finished) if self.has_run => {}
            Ok(Completion::Finished) => {
                let or_more_time =
                    if self.options.budget.is_some() { ", or raise --budget if it was used up" } else { "" };
                report.left_out.insert("new runs".to_owned());
                report.remarks.push(format!(
                    "Nothing was run: the {noun} in {at} had ended, so this result is not new. Use another \
                     --out{or_more_time}."
                ));
            }
            Ok(Completion::Interrupted) => {
                report.remarks.push(format!(
                    "The {noun} was interrupted; the same command with --out {at} continues it."
                ));
            }
            Err(error) if has_violation || matches!(error, Error::Changed(_)) => {
                report.remarks.push(format!("The {noun} has stopped: {}.", error.with_causes()));
            }
            Err(error) => return Err(error),
        }
        Ok(report.conclude_with(&self.options.known, is_finished, |page| self.write_page(page)))
    }

    fn store_at_end(&mut self, ended: Result<Completion>) -> Result<Completion> {
        // What discarded runs have written must not look like another build later.
        let ended = self.watch.check().and(ended);
        if matches!(ended, Err(Error::Changed(_))) {
            // What was not saved may have tested either of two systems.
            if let Some(saved) = R::read(&R::KIND.folder(&self.dir))? {
                self.results = saved;
            }
            return ended;
        }
        let stored = self.store(matches!(ended, Ok(Completion::Finished)));
        let completion = ended?;
        stored?;
        Ok(completion)
    }

    /// Notes in the page where it is, or why not. A directory that has become a run keeps the page of that.
    fn write_page(&self, page: &mut CampaignPage) {
        let file = self.dir.join(PAGE);
        let html = page.html(&self.dir, R::KIND.command, &secrets::mask(&self.results.header().what));
        if !RunDir::open(&self.dir).history().exists()
            && let Err(error) = saved::replace(&file, html.as_bytes())
        {
            return page.remarks.push(format!("There is no report: {}.", error.with_causes()));
        }
        page.file = Some(file.display().to_string());
    }
}
