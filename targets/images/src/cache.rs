//! The cache of unpacked images, which concurrent processes share.
//!
//! ```text
//! lock             shared while the cache is used; exclusive to clear it
//! HEX/             an image; it gets this name by a rename, when it is complete
//! names/HASH       the digest that a name, a file or an engine's ID had last, and that key
//! work/HASH/       where one key is fetched or unpacked, while work/HASH.lock is held
//! ```

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::digest::Digest;
use crate::error::{ImageError, at};
use crate::image::Image;
use crate::layer::remove;
use crate::listing::{Listed, choose, list};
use crate::progress::Progress;
use crate::reference::{Name, Reference};
use crate::store::Store;
use crate::tools::{EngineImage, download};
use crate::unpack::unpack;

const LOCK: &str = "lock";
const NAMES: &str = "names";
const WORK: &str = "work";
/// The prefix of keys that stand for one state of a file or of an engine's image. Users do not see them.
const STATE_PREFIX: &str = "state ";

/// The cache.
#[derive(Debug)]
pub struct Cache {
    folder: PathBuf,
    in_use: Arc<File>,
}

/// An image of the cache, with the names and paths that refer to it.
#[derive(Debug)]
#[non_exhaustive]
pub struct Cached {
    /// The image.
    pub image: Image,
    /// Its names and paths.
    pub references: Vec<String>,
}

/// Whether an image that has a name may be downloaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Download<'a> {
    /// If neither a container engine nor the cache has it.
    IfMissing,
    /// Unless a container engine has it.
    Again,
    /// No: this command builds it.
    Never(&'a str),
}

/// An empty folder that only this process uses. It is deleted on drop, or else by its next user.
struct WorkFolder {
    folder: PathBuf,
    _lock: File,
}

impl Drop for WorkFolder {
    fn drop(&mut self) {
        let _ = remove(&self.folder);
    }
}

impl Cache {
    /// Opens the user's cache: `images` in `$ORDEAL_CACHE`, `$XDG_CACHE_HOME/ordeal` or `~/.cache/ordeal`.
    ///
    /// # Errors
    /// If none of these is set, or the folder cannot be written.
    pub fn open() -> Result<Self, ImageError> {
        let places = [("ORDEAL_CACHE", ""), ("XDG_CACHE_HOME", "ordeal"), ("HOME", ".cache/ordeal")];
        let place = |(variable, below): (&str, &str)| {
            Some(Path::new(&std::env::var_os(variable).filter(|value| !value.is_empty())?).join(below))
        };
        let folder = places.into_iter().find_map(place);
        let folder = folder.ok_or_else(|| ImageError::Cache("set HOME or ORDEAL_CACHE".to_owned()))?;
        Cache::open_in(&folder.join("images"))
    }

    pub(crate) fn open_in(folder: &Path) -> Result<Self, ImageError> {
        let open = || -> io::Result<Cache> {
            fs::create_dir_all(folder)?;
            let in_use = File::create(folder.join(LOCK))?;
            in_use.lock_shared()?;
            [NAMES, WORK].into_iter().try_for_each(|name| fs::create_dir_all(folder.join(name)))?;
            Ok(Cache { folder: folder.canonicalize()?, in_use: Arc::new(in_use) })
        };
        open()
            .map_err(|e| ImageError::Cache(format!("{}; set ORDEAL_CACHE to another folder", at(folder)(e))))
    }

    /// Its folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The image with this name, path or digest; it is fetched and unpacked if necessary. Paths are relative to `folder`.
    ///
    /// # Errors
    /// If it cannot be found, is damaged, is for another machine, or is beyond the limits.
    pub fn get(&self, reference: &str, folder: &Path, download: Download<'_>) -> Result<Image, ImageError> {
        let get = || {
            let parsed = Reference::parse(reference, folder)?;
            let work = self.work(&parsed.key())?;
            let image = match &parsed {
                Reference::Digest(digest) => {
                    return self.image(digest)?.ok_or("it is not in the cache".to_owned());
                }
                Reference::File(path, tag) => self.of_file(path, tag.as_deref(), reference, &work)?,
                Reference::Name(name) => self.of_name(name, download, &work)?,
            };
            self.remember(&parsed.key(), &image).map(|()| image)
        };
        get().map_err(refused(reference))
    }

    /// The image in this [folder](Image::folder) of a cache.
    ///
    /// # Errors
    /// If there is none.
    pub fn image_at(folder: &Path) -> Result<Image, ImageError> {
        let digest = folder.file_name().and_then(|name| Digest::from_hex(name.to_str()?));
        let found = match digest.zip(folder.parent()).filter(|_| folder.exists()) {
            Some((digest, cache)) => Cache::open_in(cache)?.image(&digest).map_err(ImageError::Cache)?,
            None => None,
        };
        found.ok_or_else(|| ImageError::Cache(format!("{} no longer exists", folder.display())))
    }

    /// Gets an image by its name again, or all images of a file under the names that they have there. `name`: a
    /// further name for the only image.
    ///
    /// # Errors
    /// As [`Cache::get`].
    pub fn add(&self, reference: &str, name: Option<&str>) -> Result<Vec<Cached>, ImageError> {
        let name = name.map(|name| Name::parse(name).map_err(refused(name))).transpose()?;
        let mut added = match Reference::parse(reference, Path::new(".")).map_err(refused(reference))? {
            Reference::File(path, tag) => {
                let only_one = tag.is_some() || name.is_some();
                self.add_file(&path, only_one.then_some(tag.as_deref())).map_err(refused(reference))?
            }
            other => {
                let image = self.get(reference, Path::new("."), Download::Again)?;
                vec![Cached { image, references: vec![other.key()] }]
            }
        };
        for Cached { image, references } in &mut added {
            references.extend(name.iter().map(|name| name.full.clone()));
            references.iter().try_for_each(|key| self.remember(key, image)).map_err(ImageError::Cache)?;
        }
        Ok(added)
    }

    /// `only`: take one image, with this tag if there is one.
    fn add_file(&self, path: &Path, only: Option<Option<&str>>) -> Result<Vec<Cached>, String> {
        let shown = path.display().to_string();
        let work = self.work(&shown)?;
        let store = Store::open(path, &work.folder)?;
        let images = match only {
            Some(tag) => vec![choose(list(&store)?, tag)?],
            None => list(&store)?,
        };
        let add = |listed: Listed| {
            // A layout's tag alone, such as `latest`, is no name. Podman puts `localhost/` before the names it builds.
            let names = listed.names.iter().filter(|name| name.contains([':', '/']));
            let names = names.map(|name| Name::parse(name.strip_prefix("localhost/").unwrap_or(name)));
            let mut references: Vec<String> = names.flatten().map(|name| name.full).collect();
            references.dedup();
            let name = listed.names.first().map_or_else(|| shown.clone(), |name| format!("{shown}:{name}"));
            let image = self.unpacked(&store, listed, &name)?;
            Ok(Cached { image, references })
        };
        images.into_iter().map(add).collect()
    }

    /// All images.
    ///
    /// # Errors
    /// If the cache cannot be read.
    pub fn list(&self) -> Result<Vec<Cached>, ImageError> {
        let list = || {
            let mut keys: Vec<(Digest, String)> =
                children(&self.folder.join(NAMES))?.iter().filter_map(|file| read_key(file)).collect();
            keys.retain(|(_, key)| !key.starts_with(STATE_PREFIX));
            keys.sort();
            let mut all = Vec::new();
            for child in children(&self.folder)? {
                let digest = child.file_name().and_then(|name| Digest::from_hex(name.to_str()?));
                let Some(image) = digest.map(|digest| self.image(&digest)).transpose()?.flatten() else {
                    continue;
                };
                let references = keys.iter().filter(|(digest, _)| digest == image.id());
                all.push(Cached { references: references.map(|(_, key)| key.clone()).collect(), image });
            }
            all.sort_by(|a, b| a.references.cmp(&b.references));
            Ok(all)
        };
        list().map_err(ImageError::Cache)
    }

    /// Deletes all images, and what interrupted work has left.
    ///
    /// # Errors
    /// If another process uses the cache, or a file cannot be deleted.
    pub fn clear(self) -> Result<(), ImageError> {
        let clear = || {
            match self.in_use.try_lock() {
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => {
                    return Err("a run uses it; try again when that has ended".to_owned());
                }
                Err(TryLockError::Error(error)) => return Err(at(&self.folder)(error)),
            }
            let work = self.folder.join(WORK);
            for child in children(&self.folder)? {
                let name = child.file_name().unwrap_or_default().to_string_lossy();
                // Moved first, so that an interruption leaves nothing that looks complete.
                if name == NAMES || Digest::from_hex(&name).is_some() {
                    let moved = work.join(format!("{name}.deleted"));
                    remove(&moved).and_then(|()| fs::rename(&child, moved)).map_err(at(&child))?;
                }
            }
            remove(&work).map_err(at(&work))
        };
        clear().map_err(ImageError::Cache)
    }

    fn of_name(&self, name: &Name, policy: Download<'_>, work: &WorkFolder) -> Result<Image, String> {
        // An engine comes first, because the user may have built the image again.
        if let Some(local) = EngineImage::find(name, &work.folder) {
            let state = format!("{STATE_PREFIX}{}", local.id);
            return self
                .once(&state, || self.read(&local.save(name, &work.folder)?, None, &name.given, work));
        }
        match (self.remembered(&name.full)?, policy) {
            (Some(image), Download::IfMissing | Download::Never(_)) => Ok(image),
            (None, Download::Never(build)) => Err(format!(
                "it is not built yet. Run `{build}`; if that is on another machine, `docker save` it there, and \
                 `ordeal image add` the file here"
            )),
            _ => self.read(&download(name, &work.folder)?, None, &name.given, work),
        }
    }

    fn of_file(
        &self,
        path: &Path,
        tag: Option<&str>,
        shown: &str,
        work: &WorkFolder,
    ) -> Result<Image, String> {
        let file = path.metadata().map_err(at(path))?;
        if file.is_dir() {
            return self.read(path, tag, shown, work);
        }
        // A compressed archive would have to be read whole, only to learn its digest.
        let state = (file.dev(), file.ino(), file.len(), file.ctime(), file.ctime_nsec(), tag);
        self.once(&format!("{STATE_PREFIX}{state:?}"), || self.read(path, tag, shown, work))
    }

    /// The image that this key had before; else the one that `get` returns.
    fn once(&self, key: &str, get: impl FnOnce() -> Result<Image, String>) -> Result<Image, String> {
        let image = self.remembered(key)?.map_or_else(get, Ok)?;
        self.remember(key, &image).map(|()| image)
    }

    fn read(&self, path: &Path, tag: Option<&str>, shown: &str, work: &WorkFolder) -> Result<Image, String> {
        let store = Store::open(path, &work.folder)?;
        self.unpacked(&store, choose(list(&store)?, tag)?, shown)
    }

    /// The image, which is unpacked unless the cache has it.
    fn unpacked(&self, store: &Store, listed: Listed, shown: &str) -> Result<Image, String> {
        let contents = listed.contents(store)?;
        let folder = self.folder.join(contents.digest.hex());
        let work = self.work(&contents.digest.to_string())?;
        if !folder.exists() {
            unpack(store, &contents, shown, &work.folder)?;
            fs::rename(&work.folder, &folder).map_err(at(&folder))?;
        }
        Image::open(contents.digest, folder, Arc::clone(&self.in_use))
    }

    fn image(&self, digest: &Digest) -> Result<Option<Image>, String> {
        let folder = self.folder.join(digest.hex());
        folder.exists().then(|| Image::open(digest.clone(), folder, Arc::clone(&self.in_use))).transpose()
    }

    fn file_of(&self, folder: &str, key: &str) -> PathBuf {
        self.folder.join(folder).join(Digest::of(key.as_bytes()).hex())
    }

    fn remembered(&self, key: &str) -> Result<Option<Image>, String> {
        read_key(&self.file_of(NAMES, key)).map_or(Ok(None), |(digest, _)| self.image(&digest))
    }

    fn remember(&self, key: &str, image: &Image) -> Result<(), String> {
        let file = self.file_of(NAMES, key);
        if read_key(&file).is_some_and(|(digest, _)| digest == *image.id()) {
            return Ok(());
        }
        let work = self.work(&format!("{NAMES} {key}"))?;
        let new = work.folder.join("new");
        fs::write(&new, format!("{} {key}", image.id()))
            .and_then(|()| fs::rename(new, &file))
            .map_err(at(&file))
    }

    /// Waits until no other process works on this key.
    fn work(&self, key: &str) -> Result<WorkFolder, String> {
        let folder = self.file_of(WORK, key);
        let prepare = || {
            let lock = File::create(folder.with_extension(LOCK))?;
            if !is_locked_soon(&lock) {
                Progress::begin(format!("waiting for another run that is getting {key}"));
                lock.lock()?;
            }
            remove(&folder)?;
            fs::create_dir(&folder).map(|()| lock)
        };
        Ok(WorkFolder { _lock: prepare().map_err(at(&folder))?, folder })
    }
}

/// Tries to take a lock for about a second, within which another process only looks an image up.
fn is_locked_soon(lock: &File) -> bool {
    (0..200).any(|_| {
        let is_locked = lock.try_lock().is_ok();
        if !is_locked {
            std::thread::sleep(std::time::Duration::from_millis(5));
        }
        is_locked
    })
}

fn read_key(file: &Path) -> Option<(Digest, String)> {
    let text = fs::read_to_string(file).ok()?;
    text.split_once(' ').and_then(|(digest, key)| Some((Digest::parse(digest)?, key.to_owned())))
}

fn children(folder: &Path) -> Result<Vec<PathBuf>, String> {
    fs::read_dir(folder).and_then(|all| all.map(|child| Ok(child?.path())).collect()).map_err(at(folder))
}

fn refused(reference: &str) -> impl FnOnce(String) -> ImageError + '_ {
    move |why| ImageError::Refused { reference: reference.to_owned(), why }
}
