//! `ordeal image`: manages the cache of container images. Also runs the harness's commands in an image.

use std::convert::Infallible;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;
use ordeal_core::Mount;
use ordeal_engine::{Error, Exit};
use ordeal_images::{Cache, Cached, ImageError, evict_unused};
use ordeal_os::program::{CANNOT_START, check_first_line};

use crate::args::ImageCommand;
use crate::exit::{print_wrapped, usage};
use crate::terminal::warn;

/// How the names of the variables begin that a command in an image gets from the harness.
const PASSED: [&str; 2] = ["ORDEAL_", "ANTITHESIS_"];

pub(crate) fn main(command: &ImageCommand) -> anyhow::Result<Exit> {
    let refused = |e: ImageError| Error::Usage(e.to_string());
    let cache = Cache::open().map_err(refused)?;
    let folder = cache.folder().display().to_string();
    match command {
        ImageCommand::Add { images, name } => {
            if name.is_some() && images.len() > 1 {
                return usage("--name is for one image");
            }
            for image in images {
                cache.add(image, name.as_deref()).map_err(refused)?.iter().for_each(show);
            }
            evict_unused(cache);
        }
        ImageCommand::List => {
            let all = cache.list().map_err(refused)?;
            all.iter().for_each(show);
            print_wrapped(&format!("{} in {folder}\n", ordeal_report::count(all.len() as u64, "image")));
        }
        ImageCommand::Clear => {
            cache.clear().map_err(refused)?;
            print_wrapped(&format!("{folder} has no images now\n"));
        }
    }
    Ok(Exit::Valid)
}

fn show(Cached { image, references, .. }: &Cached) {
    let names = if references.is_empty() { "no name".to_owned() } else { references.join(", ") };
    print_wrapped(&format!("{}  {:>5} MB  {names}\n", image.digest(), image.bytes().div_ceil(1_000_000)));
}

/// `ordeal __in-image IMAGE FOLDER PROGRAM ARGS…`: becomes the program, or returns an exit code.
pub(crate) fn run_in(args: &[OsString]) -> u8 {
    let [image, folder, program, args @ ..] = args else { return Exit::Usage as u8 };
    let Err(error) = exec(image.as_ref(), folder.as_ref(), Command::new(program).args(args));
    warn(&format!("ordeal: {error:#}"));
    CANNOT_START
}

/// The program sees the manifest's folder, the current one and that for assertions. Its other changes are lost.
fn exec(image: &Path, folder: &Path, command: &mut Command) -> anyhow::Result<Infallible> {
    let image = Cache::image_at(image)?;
    let (mut container, env) = image.container(None, &[]).map_err(anyhow::Error::msg)?;
    container.workdir = std::env::current_dir()?;
    let assertions = std::env::var_os("ANTITHESIS_OUTPUT_DIR").map(PathBuf::from).filter(|it| it.exists());
    let seen = [folder.to_owned(), container.workdir.clone()].into_iter().chain(assertions);
    container.mounts = seen.map(|path| Mount::new(&path, &path)).collect();
    ordeal_runner::sandbox::enter_container(&container)?;
    let is_passed = |name: &OsString| PASSED.iter().any(|start| name.to_string_lossy().starts_with(start));
    let passed: Vec<_> = std::env::vars_os().filter(|(name, _)| is_passed(name)).collect();
    command.env_clear().envs(env).envs(passed);
    let error = check_first_line(command).err().unwrap_or_else(|| command.exec());
    Err(error).with_context(|| format!("cannot start {} in its image", command.get_program().display()))
}
