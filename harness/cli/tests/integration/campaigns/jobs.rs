//! A part of a campaign as the job of an engine. `harness/package/jobs/try` has the tests with the engines themselves.

use std::fs;
use std::process::{Child, Command};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::tested::{search, start, with_node};
use crate::common::{Folder, Printed, wait_for};
use crate::user::need_disks;

const CRASH_TEST: &str = "crash-test --accept-loss --load 'mkdir a b c' --check true";

fn folder() -> Folder {
    need_disks();
    with_node("exec sleep 1000")
}

/// The command with only these variables, since the tests may be a job themselves.
fn in_job(dir: &Folder, variables: &str, line: &str) -> Command {
    let mut command = dir.command(line);
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("ORDEAL_ENGINE", "none");
    command.envs(variables.split(' ').filter_map(|variable| variable.split_once('=')));
    command
}

/// The processes of a job, parents first.
fn family(job: &Child) -> Vec<Pid> {
    let with_parent = |entry: fs::DirEntry| -> Option<(i32, i32)> {
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        let parent = stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()?;
        Some((entry.file_name().to_str()?.parse().ok()?, parent))
    };
    let mut others = Vec::from_iter(fs::read_dir("/proc").unwrap().flatten().filter_map(with_parent));
    let mut family = vec![job.id() as i32];
    while let Some(at) = others.iter().position(|(_, parent)| family.contains(parent)) {
        family.push(others.swap_remove(at).0);
    }
    assert!(family.len() > 2);
    family.into_iter().map(Pid::from_raw).collect()
}

/// Signals every process of a job, as Slurm does.
fn evict(processes: impl IntoIterator<Item = Pid>, job: Child, signal: Signal) {
    for pid in processes {
        let _ = kill(pid, signal);
    }
    let evicted = Printed::from(job.wait_with_output().unwrap());
    assert_eq!(evicted.code, (signal == Signal::SIGTERM).then_some(3), "{evicted}");
}

#[test]
#[ignore = "long"]
fn parts_number_themselves_and_begin_on_empty_volumes() {
    for line in [search("--budget 1s PART", "true"), format!("{CRASH_TEST} PART")] {
        let dir = folder();
        let part = |variables: &str, out: &str| {
            let line = line.replace("PART", &format!("--shard auto --out {out}"));
            Printed::of(&mut in_job(&dir, variables, &line))
        };
        for empty in ["lost+found", "a", "b/lost+found"] {
            fs::create_dir_all(dir.path(empty)).unwrap();
        }
        // What a kill during the first save leaves.
        dir.write("b/runs.jsonl", "");
        dir.write("b/.7-0.new", "{");
        let second = "SLURM_ARRAY_TASK_ID=10 ORDEAL_PARTS=0-10:10";
        part("", "a").exits(2).logs("no variable says which part");
        part("JOB_COMPLETION_INDEX=0 ORDEAL_PARTS=2", "a").exits(0).logs("part 1/2 has");
        dir.call("merge a b").exits(3).prints("1 of 2 parts are missing");
        for merge in ["merge a absent", "merge absent a"] {
            dir.call(merge).exits(3).prints("1 of 2 parts are missing").logs("absent does not exist");
        }
        dir.call("merge absent").exits(2);
        part(second, "a").exits(2).logs("was begun with --shard 1/2");
        part(second, "b").exits(0);
        dir.call("merge a b lost+found").exits(0);
    }
}

#[test]
#[ignore = "long"]
fn an_evicted_search_accuses_nobody_and_continues() {
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        // When its child is ended, this node looks as if it had crashed.
        let dir = with_node("trap : TERM; sleep 1000; exit 2");
        let line = search("--budget 1h --out s", "n=run; mkdir $n-1 || ! mkdir $n-2 || sleep 1000");
        let job = start(&dir, &line);
        wait_for("the second run", || dir.path("run-2").exists());
        evict(family(&job), job, signal);
        let before = dir.read("s/runs.jsonl");
        assert_eq!(before.lines().count(), 1, "{before}");

        let mut job = start(&dir, &line);
        wait_for("a further run", || dir.read("s/runs.jsonl").len() > before.len());
        kill(Pid::from_raw(job.id() as i32), Signal::SIGTERM).unwrap();
        job.wait().unwrap();
        dir.call(&line.replace("1h", "0s")).exits(0);
        assert!(dir.read("s/runs.jsonl").starts_with(&before));
    }
}

#[test]
#[ignore = "long"]
fn a_crash_test_continues_after_an_eviction_in_each_phase() {
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        let dir = folder();
        // It waits once in the recording, once in a control, and once in a state in the middle.
        let once = format!("case $1 in load|5|3) ! mkdir {}/at-$1 || sleep 1000; esac", dir.root().display());
        dir.write("once.sh", once);
        let once = format!("sh {}", dir.path("once.sh").display());
        let line = format!(
            "crash-test --accept-loss --load 'mkdir a b c d e; {once} load' --check '{once} $(ls | wc -l)' --jobs 1 --out out"
        );
        for phase in ["at-load", "at-5", "at-3"] {
            let job = start(&dir, &line);
            wait_for(phase, || dir.path(phase).exists());
            evict(family(&job).into_iter().rev(), job, signal);
        }
        dir.call(&line).exits(0).concludes("No violation in 6 crash states");
        assert_eq!(dir.json("out/crash-test.json")["passed"], 6);
    }
}

#[test]
#[ignore = "long"]
fn a_part_keeps_within_what_slurm_has_allotted() {
    let dir = folder();
    let line = format!("{CRASH_TEST} --shard 1/1");
    Printed::of(&mut in_job(&dir, "SLURM_CPUS_PER_TASK=1 SLURM_MEM_PER_CPU=200", &line))
        .exits(0)
        .logs("has 1 processor and 200 MiB of memory");
    // This check fails beside another one.
    let busy = dir.path("busy").display().to_string();
    let line = line.replace("true", &format!("'mkdir {busy} && sleep 0.3 && rmdir {busy}'"));
    Printed::of(&mut in_job(&dir, "SLURM_MEM_PER_NODE=1", &line)).exits(0);
}
