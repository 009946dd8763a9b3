//! Finds out what the runs of a campaign would test now.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_core::folder_in_image;
use ordeal_planner::{Resolved, RunRequest, Scratch, first_launch};
use ordeal_targets::{Inputs, Selection, URL_ENTRY};

use super::digests::{Digests, of_text};
use super::files::Files;
use super::record::{Compare, Tested};
use crate::error::{Result, usage};

/// What a campaign tests.
pub trait Survey {
    fn survey(&self, digests: &mut Digests) -> Result<Tested>;

    fn compare(&self) -> Compare;
}

/// Shell commands that run in a directory of Ordeal's, so that only absolute paths and `PATH` lead to their files.
pub struct Scripts(pub Vec<String>);

impl Survey for Scripts {
    fn survey(&self, digests: &mut Digests) -> Result<Tested> {
        let nowhere = Path::new("");
        let mut files = Files::new(nowhere, &[], digests);
        for script in &self.0 {
            files.add_load(script, nowhere);
        }
        Ok(files.into_tested())
    }

    fn compare(&self) -> Compare {
        Compare::All
    }
}

/// The targets of runs.
pub struct Subject {
    /// A run of each of its targets. They must always give the same plans.
    pub requests: Vec<RunRequest>,
    /// The settings that its runs must share, by name.
    pub settings: BTreeMap<String, String>,
    /// The program `ordeal`, which contains the built-in targets.
    pub program: PathBuf,
    pub compare: Compare,
}

impl Survey for Subject {
    fn survey(&self, digests: &mut Digests) -> Result<Tested> {
        let mut tested = Tested { settings: self.settings.clone(), ..Tested::default() };
        for request in &self.requests {
            tested.extend(self.survey_one(&ordeal_planner::resolve(request)?, digests)?);
        }
        Ok(tested)
    }

    fn compare(&self) -> Compare {
        self.compare
    }
}

impl Subject {
    /// The target of one run.
    pub fn of(request: RunRequest, program: &Path) -> Self {
        Subject {
            requests: vec![request],
            settings: BTreeMap::new(),
            program: program.to_owned(),
            compare: Compare::All,
        }
    }

    fn survey_one(&self, Resolved { plan, target, .. }: &Resolved, digests: &mut Digests) -> Result<Tested> {
        let mut own = BTreeMap::new();
        let shipped = ordeal_targets::shipped::find(&plan.target).map(|system| {
            let scratch = Scratch::new()?;
            system.write_to(scratch.path()).map(|()| scratch)
        });
        let shipped = shipped.transpose()?;
        if plan.target == URL_ENTRY.name {
            return usage(
                "many runs need a service that Ordeal starts afresh; give `--target` in place of `--url`",
            );
        }
        let mut inputs = Inputs::default();
        if ordeal_targets::find(&plan.target).is_some() {
            own.insert("the build of ordeal".to_owned(), digests.of_file(&self.program, true));
            let launch = first_launch(&**target, plan.nodes, plan.joining)?;
            inputs.commands.extend(launch.map(|launch| vec![launch.program.display().to_string()]));
        } else {
            let manifest =
                Selection::of(plan).read(shipped.as_ref().map_or(Path::new(&plan.target), Scratch::path))?;
            inputs = Inputs::of(&manifest, &plan.options);
            inputs.files.extend(plan.settings.requests.iter().flatten().map(Into::into));
            let name = manifest.imported().map_or("the manifest", |_| "the Compose file or its variables");
            own.insert(name.to_owned(), of_text(&inputs.text));
        }
        let mut images: Vec<_> = plan.settings.images.clone().into_iter().flatten().collect();
        images.sort_by(|(_, a), (_, b)| a.cmp(b));
        for (reference, digest) in images {
            let name = format!("the image {}", reference.rsplit('/').next().unwrap_or_default());
            own.entry(name).or_default().push_str(&digest);
        }

        let mut files = Files::new(&inputs.folder, &inputs.outputs, digests);
        for path in &inputs.files {
            files.add_given(path);
        }
        for command in &inputs.commands {
            files.add_command(command, &inputs.folder);
        }
        for word in &inputs.words {
            files.add_word(word, &inputs.folder);
        }
        for check in &plan.checks {
            match &check.command[..] {
                [.., folder, script] if plan.load_command() == Some(check) => {
                    files.add_load(script, Path::new(folder));
                }
                // The manifest has the same command, without the place of the image.
                [_, arguments @ ..] if folder_in_image(arguments).is_some() => {}
                command => files.add_command(command, &inputs.folder),
            }
        }
        // Faults can start another program.
        for step in &plan.faults {
            let texts = step.args.as_object().into_iter().flatten().filter_map(|(_, value)| value.as_str());
            for program in texts.filter(|text| text.starts_with('/') || step.fault == ordeal_nemesis::UPGRADE)
            {
                files.add_program(program, &inputs.folder);
            }
        }
        // Other commands, such as checks, may write the files that they name.
        if let Ok(Some(launch)) = first_launch(&**target, plan.nodes, plan.joining) {
            for word in &launch.args {
                files.mark_configuration(word);
            }
        }
        let mut tested = files.into_tested();
        tested.programs.extend(own.keys().cloned());
        tested.digests.extend(own);
        Ok(tested)
    }
}
