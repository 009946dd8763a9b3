//! Finds a target by name: in the registry, among the systems that ship with Ordeal, or in a manifest of the user.

use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use ordeal_core::{Plan, Target, names};
use ordeal_targets::BUILD_HINT;
use ordeal_targets::manifest::Manifest;

use super::{Scratch, this_program};
use crate::exit::{UsageError, usage};

/// A target of the registry, or one that a manifest describes.
pub(super) enum System {
    Known(&'static ordeal_targets::Entry),
    /// The name in plans (an absolute path, or the name of a system that ships with Ordeal), the manifest, and the
    /// temporary folder of a system that ships with Ordeal.
    Described(String, Box<Manifest>, Option<Scratch>),
}

impl System {
    /// Its name in plans.
    pub(super) fn name(&self) -> &str {
        match self {
            System::Known(entry) => entry.name,
            System::Described(name, ..) => name,
        }
    }

    /// The manifest, unless the target is in the registry.
    pub(super) fn manifest(&self) -> Option<&Manifest> {
        match self {
            System::Known(_) => None,
            System::Described(_, manifest, _) => Some(manifest),
        }
    }

    /// The default number of nodes that join; `None` if none can.
    pub(super) fn joining(&self) -> Option<usize> {
        match self {
            System::Known(entry) => entry.joining,
            System::Described(_, manifest, _) => manifest.joining,
        }
    }

    /// The option that sets the version in which nodes start; `None` if there is only one version.
    pub(super) fn version_option(&self) -> Option<&'static str> {
        match self {
            System::Known(entry) => entry.version_option(),
            System::Described(_, manifest, _) => manifest.version_option(),
        }
    }
}

/// The system with this name, or with its manifest at this path.
pub(super) fn find_target(name: &str) -> anyhow::Result<System> {
    if let Some(entry) = ordeal_targets::find(name) {
        return Ok(System::Known(entry));
    }
    let read = |path: &Path| Manifest::read(path).map_err(|e| UsageError(e.to_string()));
    if let Some(shipped) = ordeal_targets::shipped::find(name) {
        let files = Scratch::new().context("cannot create a directory for the system's files")?;
        shipped.write_to(files.path()).context("cannot write the system's files")?;
        let manifest = read(files.path())?;
        return Ok(System::Described(name.to_owned(), Box::new(manifest), Some(files)));
    }
    if name.ends_with(".toml") || name.contains('/') || Path::new(name).is_dir() {
        let path = std::path::absolute(name).with_context(|| name.to_owned())?;
        return Ok(System::Described(path.display().to_string(), Box::new(read(&path)?), None));
    }
    let known = ordeal_targets::TARGETS.iter().map(|target| target.name);
    let known: Vec<&str> =
        known.chain(ordeal_targets::shipped::SYSTEMS.iter().map(|system| system.name)).collect();
    let meant = names::meant(name, known.iter().copied());
    usage(format!(
        "there is no target `{name}`{meant}; there are: {}, manifests ending in .toml, and their folders{BUILD_HINT}",
        known.join(", ")
    ))
}

/// The option that sets the version in which nodes of this target start.
pub(crate) fn version_option(target: &str) -> anyhow::Result<Option<&'static str>> {
    Ok(find_target(target)?.version_option())
}

/// The target of a plan, and the temporary folder that it needs, if any.
pub(super) fn build_target(
    system: System,
    plan: &Plan,
) -> anyhow::Result<(Arc<dyn Target>, Option<Scratch>)> {
    let config = ordeal_targets::Config {
        bug: plan.bug.clone(),
        options: plan.options.clone(),
        nodes: plan.nodes,
        joining: plan.joining,
        ordeal: this_program()?,
    };
    let (target, files) = match system {
        System::Known(entry) => {
            entry.bug_shows_in(plan.bug.as_deref(), &plan.workload).map_err(|e| UsageError(e.to_string()))?;
            (entry.configure(&config), None)
        }
        System::Described(_, manifest, files) => (manifest.target(&config), files),
    };
    Ok((Arc::from(target.map_err(|e| UsageError(e.to_string()))?), files))
}
