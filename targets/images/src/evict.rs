//! Deletes images and layers from the cache.
//!
//! That is decided while no other process has the cache open, so none is about to use one. A run holds the lock of each
//! of its images. What is deleted is moved away first, so that an interruption leaves nothing that looks complete.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use crate::digest::Digest;
use crate::error::at;
use crate::layer::remove;
use crate::storage::{BUILDS, Key, LAYERS, NAMES, Storage, TRASH, WORK, children, digest_at};
use crate::time::Time;

/// How long an image that can be read again stays without being used.
const IDLE_MAX: Duration = Duration::from_secs(30 * 86_400);

/// Deletes what is no longer needed, unless another process has the cache open.
pub(crate) fn unused(storage: Storage) -> Result<(), String> {
    if !storage.lock_exclusively()? {
        return Ok(());
    }
    let keys = storage.keys()?;
    let (unused, kept): (Vec<Digest>, Vec<Digest>) =
        storage.digests()?.into_iter().partition(|digest| is_unused(&storage, digest, &keys));
    let layers: BTreeSet<Digest> = kept.iter().flat_map(|digest| storage.layers_of(digest)).collect();
    let mut paths = children(&storage.folder.join(LAYERS))?;
    paths.retain(|layer| digest_at(layer).is_some_and(|digest| !layers.contains(&digest)));
    paths.extend(unused.iter().map(|digest| storage.folder.join(digest.hex())));
    paths.extend(
        keys.iter().filter(|key| !kept.contains(&key.image)).map(|key| storage.file_of(NAMES, &key.text)),
    );
    paths.extend(children(&storage.folder.join(WORK))?);
    delete(storage, &paths)
}

fn is_unused(storage: &Storage, digest: &Digest, keys: &[Key]) -> bool {
    let has = |kind: fn(&Key) -> bool| keys.iter().any(|key| key.image == *digest && kind(key));
    let last_use = storage.last_use(digest);
    let is_expendable = match has(Key::is_name) {
        true => has(Key::is_state) && last_use.is_some_and(|time| time.age() > IDLE_MAX),
        // Without any record, it may be one that the user has added.
        false => has(Key::is_state) || last_use.is_some(),
    };
    is_expendable && !has(Key::is_added) && !storage.is_in_use(digest)
}

/// Deletes everything.
pub(crate) fn all(storage: Storage) -> Result<(), String> {
    let is_alone = storage.lock_exclusively()?;
    let digests = storage.digests()?;
    if !is_alone || digests.iter().any(|digest| storage.is_in_use(digest)) {
        return Err("a run uses it; try again when that has ended".to_owned());
    }
    let names = digests.iter().map(Digest::hex).chain([NAMES, LAYERS, BUILDS, WORK]);
    let paths: Vec<PathBuf> = names.map(|name| storage.folder.join(name)).collect();
    delete(storage, &paths)
}

fn delete(storage: Storage, paths: &[PathBuf]) -> Result<(), String> {
    let trash = storage.folder.join(TRASH);
    let now = Time::now().0.as_nanos();
    for (index, path) in paths.iter().enumerate() {
        fs::rename(path, trash.join(format!("{now}-{index}"))).map_err(at(path))?;
    }
    // The others need not wait for the slow part.
    drop(storage);
    children(&trash)?.iter().try_for_each(|path| remove(path).map_err(at(path)))
}
