//! The program that runs on every file system: a seeded sequence of file calls. Some of them fail, everywhere alike.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use nix::fcntl::{
    AT_FDCWD, FallocateFlags, PosixFadviseAdvice, RenameFlags, fallocate, posix_fadvise, renameat2,
};
use nix::libc::{O_DSYNC, O_SYNC};
use ordeal_core::Rng;

pub(super) const FILES: [&str; 8] = ["a", "d/a", "e/a", "b", "d/b", "e/b", "f/a", "d/f/a"];
pub(super) const DIRECTORIES: [&str; 4] = ["d", "e", "f", "d/f"];

type Name = &'static str;

#[derive(Clone, Debug)]
pub(super) enum FileOperation {
    Create(Name),
    Mkdir(Name),
    Remove(Name),
    Link(Name, Name),
    Rename(Name, Name, RenameFlags),
    /// Without an offset, it appends.
    Write {
        name: Name,
        at: Option<u64>,
        bytes: u64,
        value: u8,
        flags: i32,
    },
    Truncate(Name, u64),
    Allocate(Name, Range<u64>, FallocateFlags),
    /// Starts what the kernel may do at any time.
    WriteBack(Name, Range<u64>),
    Fsync(Name),
    Fdatasync(Name),
    Syncfs,
}

/// Creates the files that exist before the first step.
pub(super) fn prepare(root: &Path) {
    DIRECTORIES[..2].iter().for_each(|name| fs::create_dir_all(root.join(name)).unwrap());
    for (name, size) in FILES.iter().zip([10_000, 8_192, 100]) {
        fs::write(root.join(name), vec![255; size]).unwrap();
    }
}

/// Draws a sequence. Each is about a few files, so that its calls meet.
pub(super) fn draw(seed: u64) -> Vec<FileOperation> {
    let rng = &mut Rng::new(seed);
    let files = [*rng.pick(&FILES[..3]), *rng.pick(&FILES[..5]), *rng.pick(&FILES)];
    (1..=rng.between(3, 24)).map(|value| draw_step(rng, &files, value as u8)).collect()
}

fn draw_step(rng: &mut Rng, files: &[Name], value: u8) -> FileOperation {
    let [name, other] = [(); 2].map(|()| *rng.pick(files));
    let [directory, other_directory] = [(); 2].map(|()| *rng.pick(&DIRECTORIES));
    let [at, bytes] =
        [(); 2].map(|()| rng.below(4) * 4_096 + if rng.chance(0.6) { rng.below(2_000) } else { 0 });
    let bytes = bytes.max(1);
    let rename = if rng.chance(0.15) { RenameFlags::RENAME_EXCHANGE } else { RenameFlags::empty() };
    let punch = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
    match rng.below(50) {
        0..=6 => FileOperation::Create(name),
        7..=8 => FileOperation::Mkdir(directory),
        9..=10 => FileOperation::Remove(name),
        11 => FileOperation::Remove(directory),
        12..=13 => FileOperation::Link(name, other),
        14..=17 => FileOperation::Rename(name, other, rename),
        18 => FileOperation::Rename(directory, other_directory, rename),
        19..=31 => {
            let flags = *rng.pick(&[0, 0, 0, 0, 0, O_DSYNC, O_SYNC]);
            FileOperation::Write { name, at: rng.chance(0.6).then_some(at), bytes, value, flags }
        }
        32..=34 => FileOperation::Truncate(name, at),
        35..=36 => {
            FileOperation::Allocate(name, at..at + bytes, *rng.pick(&[FallocateFlags::empty(), punch]))
        }
        37..=39 => FileOperation::WriteBack(name, at..at + bytes),
        40..=42 => FileOperation::Fsync(name),
        43..=45 => FileOperation::Fdatasync(name),
        46..=48 => FileOperation::Fsync(if rng.chance(0.4) { "" } else { directory }),
        _ => FileOperation::Syncfs,
    }
}

impl FileOperation {
    pub(super) fn run(&self, root: &Path) -> io::Result<()> {
        let path = |name: Name| root.join(name);
        let open = |name: Name, flags| File::options().write(true).custom_flags(flags).open(path(name));
        let length = |range: &Range<u64>| (range.end - range.start) as i64;
        match *self {
            FileOperation::Create(name) => File::create_new(path(name)).map(drop),
            FileOperation::Mkdir(name) => fs::create_dir(path(name)),
            FileOperation::Remove(name) => {
                fs::remove_file(path(name)).or_else(|_| fs::remove_dir(path(name)))
            }
            FileOperation::Link(from, to) => fs::hard_link(path(from), path(to)),
            FileOperation::Rename(from, to, flags) => {
                Ok(renameat2(AT_FDCWD, &path(from), AT_FDCWD, &path(to), flags)?)
            }
            FileOperation::Write { name, at, bytes, value, flags } => {
                let file = open(name, flags)?;
                file.write_all_at(&vec![value; bytes as usize], at.unwrap_or(file.metadata()?.len()))
            }
            FileOperation::Truncate(name, size) => open(name, 0)?.set_len(size),
            FileOperation::Allocate(name, ref range, mode) => {
                Ok(fallocate(open(name, 0)?, mode, range.start as i64, length(range))?)
            }
            FileOperation::WriteBack(name, ref range) => {
                let advice = PosixFadviseAdvice::POSIX_FADV_DONTNEED;
                Ok(posix_fadvise(open(name, 0)?, range.start as i64, length(range), advice)?)
            }
            FileOperation::Fsync(name) => File::open(path(name))?.sync_all(),
            FileOperation::Fdatasync(name) => File::open(path(name))?.sync_data(),
            FileOperation::Syncfs => Ok(nix::unistd::syncfs(File::open(root)?)?),
        }
    }
}
