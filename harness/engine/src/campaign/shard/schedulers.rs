//! `--shard auto`: finds the part in the variables of the scheduler that has started this process.

use ordeal_campaign::Shard;

use crate::error::{Error, Result, usage};

/// Describes the whole where the scheduler does not: by the number of parts, or by their indices.
const PARTS: &str = "ORDEAL_PARTS";

struct Scheduler {
    name: &'static str,
    /// The variable with the index of this part.
    index: &'static str,
    whole: Whole,
}

/// How a scheduler tells the indices of all parts.
#[derive(Clone, Copy)]
enum Whole {
    SlurmArray,
    /// The first index, and the variable with their number.
    Counted(u32, &'static str),
}

/// The first whose index is set counts. A job inherits the variables of the CI that has submitted it.
const SCHEDULERS: [Scheduler; 5] = [
    Scheduler { name: "Slurm", index: "SLURM_ARRAY_TASK_ID", whole: Whole::SlurmArray },
    Scheduler { name: "Kubernetes", index: "JOB_COMPLETION_INDEX", whole: Whole::Counted(0, PARTS) },
    Scheduler { name: "GitLab", index: "CI_NODE_INDEX", whole: Whole::Counted(1, "CI_NODE_TOTAL") },
    Scheduler { name: "CircleCI", index: "CIRCLE_NODE_INDEX", whole: Whole::Counted(0, "CIRCLE_NODE_TOTAL") },
    Scheduler {
        name: "Buildkite",
        index: "BUILDKITE_PARALLEL_JOB",
        whole: Whole::Counted(0, "BUILDKITE_PARALLEL_JOB_COUNT"),
    },
];

/// Evenly spaced indices.
struct Indices {
    first: u32,
    step: u32,
    count: u32,
}

impl Indices {
    fn between(first: u32, last: u32, step: u32) -> Option<Indices> {
        Some(Indices { first, step, count: last.checked_sub(first)?.checked_div(step)?.checked_add(1)? })
    }

    /// Reads `1-20` or `0-38:2`.
    fn parse(text: &str) -> Option<Indices> {
        let (range, step) = text.split_once(':').unwrap_or((text, "1"));
        let (first, last) = range.split_once('-')?;
        Indices::between(first.parse().ok()?, last.parse().ok()?, step.parse().ok()?)
    }

    fn shard(&self, index: u32) -> Option<Shard> {
        let place =
            index.checked_sub(self.first).filter(|offset| offset.is_multiple_of(self.step))? / self.step;
        if place < self.count { Some(Shard { part: place + 1, parts: self.count }) } else { None }
    }
}

/// `variable` reads the environment.
pub(super) fn detect(variable: impl Fn(&str) -> Option<String>) -> Result<Shard> {
    let variable = |name: &str| variable(name).filter(|value| !value.is_empty());
    let Some(scheduler) = SCHEDULERS.iter().find(|scheduler| variable(scheduler.index).is_some()) else {
        let known =
            SCHEDULERS.map(|scheduler| format!("{} ({})", scheduler.index, scheduler.name)).join(", ");
        return usage(format!(
            "no variable says which part this is; looked for {known}. Start it as a job array or a parallel job, or \
             name the part, like 3/20"
        ));
    };
    let number = |name: &str| match variable(name) {
        Some(text) => {
            text.parse::<u32>().or_else(|_| usage(format!("{name} must be a number, not `{text}`")))
        }
        None => usage(format!(
            "{} is set, but not {name}, so the number of parts is unknown: set it",
            scheduler.index
        )),
    };
    let indices = match (scheduler.whole, variable(PARTS)) {
        (Whole::Counted(first, count), _) => Indices { first, step: 1, count: number(count)? },
        (Whole::SlurmArray, Some(text)) => Indices::parse(&text).ok_or_else(|| {
            Error::Usage(format!(
                "with Slurm, {PARTS} must be the whole array, like 1-20 or 0-38:2, not `{text}`"
            ))
        })?,
        (Whole::SlurmArray, None) => {
            let of_array = |what: &str| number(&format!("SLURM_ARRAY_TASK_{what}"));
            let count = of_array("COUNT")?;
            let indices = Indices::between(of_array("MIN")?, of_array("MAX")?, of_array("STEP")?);
            indices.filter(|indices| indices.count == count).ok_or_else(|| {
                Error::Usage(format!(
                    "this job array has gaps, so its parts cannot be numbered. Submit a range; to submit some parts \
                     again, set {PARTS} to the whole array, like 1-20"
                ))
            })?
        }
    };
    let index = number(scheduler.index)?;
    indices.shard(index).ok_or_else(|| {
        let Indices { first, step, count } = indices;
        let source = if let Whole::Counted(_, name) = scheduler.whole { name } else { PARTS };
        Error::Usage(format!(
            "{} is {index}, but {source} says that there are {count} parts, from {first} in steps of {step}: let it \
             describe all parts",
            scheduler.index
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The part, or the error. `@` stands for the prefix of Slurm's variables.
    fn detected(variables: &str) -> String {
        let variables = variables.replace('@', "SLURM_ARRAY_TASK_");
        let variable = |name: &str| {
            variables.split(' ').find_map(|it| Some(it.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        };
        detect(variable).map_or_else(|error| error.to_string(), |shard| shard.to_string())
    }

    #[test]
    fn each_engine_names_the_part() {
        for (variables, part) in [
            ("@ID=20 @MIN=1 @MAX=20 @STEP=1 @COUNT=20", "20/20"),
            ("@ID=0 @MIN=0 @MAX=19 @STEP=1 @COUNT=20", "1/20"),
            ("@ID=15 @MIN=5 @MAX=35 @STEP=10 @COUNT=4 CI_NODE_INDEX=1 CI_NODE_TOTAL=2", "2/4"),
            ("@ID=7 @MIN=7 @MAX=7 @STEP=1 @COUNT=1 ORDEAL_PARTS=1-20", "7/20"),
            ("@ID=8 @MIN=2 @MAX=8 @STEP=1 @COUNT=2 ORDEAL_PARTS=0-9:2", "5/5"),
            ("JOB_COMPLETION_INDEX=0 ORDEAL_PARTS=20 @ID=", "1/20"),
            ("CI_NODE_INDEX=4 CI_NODE_TOTAL=4", "4/4"),
            ("CIRCLE_NODE_INDEX=3 CIRCLE_NODE_TOTAL=4", "4/4"),
            ("BUILDKITE_PARALLEL_JOB=0 BUILDKITE_PARALLEL_JOB_COUNT=4", "1/4"),
        ] {
            assert_eq!(detected(variables), part, "{variables}");
        }
    }

    #[test]
    fn a_part_is_never_guessed() {
        for (variables, error) in [
            ("CI_NODE_TOTAL=1", "no variable says which part"),
            ("@ID=3 @MIN=3 @MAX=7 @STEP=1 @COUNT=2", "has gaps"),
            ("@ID=3 ORDEAL_PARTS=20", "must be the whole array"),
            ("@ID=3 ORDEAL_PARTS=1-20:0", "must be the whole array"),
            ("@ID=3 ORDEAL_PARTS=0-4294967295", "must be the whole array"),
            ("@ID=3 ORDEAL_PARTS=0-8:2", "5 parts, from 0 in steps of 2"),
            ("JOB_COMPLETION_INDEX=0", "but not ORDEAL_PARTS"),
            ("JOB_COMPLETION_INDEX=20 ORDEAL_PARTS=20", "is 20, but ORDEAL_PARTS"),
            ("CI_NODE_INDEX=0 CI_NODE_TOTAL=4", "is 0, but CI_NODE_TOTAL"),
            ("CI_NODE_INDEX=x CI_NODE_TOTAL=4", "must be a number"),
        ] {
            assert!(detected(variables).contains(error), "{variables}: {}", detected(variables));
        }
    }
}
