//! Finds the images in a store, and verifies their manifests and configurations.
//!
//! There are three formats: that of `docker save` (`manifest.json` with a list), an OCI layout (`index.json`), and a
//! folder that skopeo writes (`manifest.json` with one manifest).

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::digest::Digest;
use crate::image::{Configuration, Platform};
use crate::reference::Name;
use crate::store::Store;

const MANIFEST: &str = "manifest.json";
const INDEX: &str = "index.json";
/// The annotations with an image's name or tag.
const NAMES: [&str; 2] = ["io.containerd.image.name", "org.opencontainers.image.ref.name"];
/// How deep indices may be nested.
const DEPTH_MAX: usize = 4;

/// An image in a store.
pub(crate) struct Listed {
    pub(crate) names: Vec<String>,
    source: Source,
}

enum Source {
    Saved(Saved),
    Blob(Descriptor),
    Manifest(Manifest),
}

/// What is needed to unpack an image.
pub(crate) struct Contents {
    pub(crate) digest: Digest,
    pub(crate) configuration: Vec<u8>,
    /// The file of each layer, and the digest of its contents.
    pub(crate) layers: Vec<(String, Digest)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Vec<String>,
}

/// The manifest of an image, or an index of several.
#[derive(Deserialize)]
struct Manifest {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: Digest,
    size: u64,
    platform: Option<Platform>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
}

/// The images of a store.
pub(crate) fn list(store: &Store) -> Result<Vec<Listed>, String> {
    if store.length(MANIFEST).is_some() {
        let text = store.small(MANIFEST)?;
        if !text.trim_ascii_start().starts_with(b"[") {
            return Ok(vec![Listed { names: Vec::new(), source: Source::Manifest(parse(MANIFEST, &text)?) }]);
        }
        let listed = |mut saved: Saved| Listed {
            names: saved.repo_tags.take().unwrap_or_default(),
            source: Source::Saved(saved),
        };
        return Ok(parse::<Vec<Saved>>(MANIFEST, &text)?.into_iter().map(listed).collect());
    }
    if store.length(INDEX).is_none() {
        return Err(format!(
            "it has neither {MANIFEST} nor {INDEX}. It is cut off, or no image: use `docker save`, not `docker export`"
        ));
    }
    let all = parse::<Manifest>(INDEX, &store.small(INDEX)?)?.manifests.unwrap_or_default();
    let listed = |image: Descriptor| Listed {
        names: NAMES.iter().filter_map(|key| image.annotations.get(*key).cloned()).collect(),
        source: Source::Blob(image),
    };
    Ok(for_this_machine(all)?.into_iter().map(listed).collect())
}

/// The image with this name or tag; without one, the only image.
pub(crate) fn choose(mut images: Vec<Listed>, tag: Option<&str>) -> Result<Listed, String> {
    let names: Vec<&str> =
        images.iter().filter_map(|image| image.names.first()).map(String::as_str).collect();
    let names = if names.is_empty() { "no names".to_owned() } else { names.join(", ") };
    let full = |name: &str| Name::parse(name).map(|name| name.full).ok();
    let is_named =
        |name: &String, tag: &str| name == tag || (full(name).is_some() && full(name) == full(tag));
    images.retain(|image| tag.is_none_or(|tag| image.names.iter().any(|name| is_named(name, tag))));
    match (images.len(), tag) {
        (1, _) | (2.., Some(_)) => Ok(images.swap_remove(0)),
        (0, None) => Err("it holds no image".to_owned()),
        (_, None) => Err(format!("it holds several images ({names}); choose one with `PATH:NAME`")),
        (_, Some(tag)) => Err(format!("it holds no image `{tag}`; it has {names}")),
    }
}

impl Listed {
    /// Reads the image's configuration, and checks that its layers are there.
    pub(crate) fn contents(self, store: &Store) -> Result<Contents, String> {
        let (configuration, files) = match self.source {
            Source::Saved(Saved { config, layers, .. }) => {
                let bytes = store.small(&config)?;
                let name = config.rsplit(['/', ':']).next().unwrap_or_default().trim_end_matches(".json");
                if let Some(digest) = Digest::from_hex(name) {
                    digest.verify("its configuration", &Digest::of(&bytes))?;
                }
                layers.iter().try_for_each(|layer| store.needed_length(layer).map(drop))?;
                (bytes, layers)
            }
            Source::Blob(image) => image.manifest(store)?.files(store, 0)?,
            Source::Manifest(manifest) => manifest.files(store, 0)?,
        };
        let Configuration { platform, rootfs, .. } = parse("its configuration", &configuration)?;
        if platform != Platform::here() {
            return Err(Platform::refusal(&[platform]));
        }
        let digests = rootfs.diff_ids.unwrap_or_default();
        if digests.len() != files.len() {
            return Err(format!(
                "it has {} layers, but its configuration lists {}",
                files.len(),
                digests.len()
            ));
        }
        let layers = files.into_iter().zip(digests).collect();
        Ok(Contents { digest: Digest::of(&configuration), configuration, layers })
    }
}

impl Manifest {
    /// The configuration, and the files of the layers.
    fn files(self, store: &Store, depth: usize) -> Result<(Vec<u8>, Vec<String>), String> {
        if let Some(config) = self.config {
            let layers = self.layers.iter().flatten().map(|layer| layer.file(store));
            return Ok((config.read(store, "its configuration")?, layers.collect::<Result<_, _>>()?));
        }
        let images = for_this_machine(self.manifests.unwrap_or_default())?;
        let image = images.first().filter(|_| depth < DEPTH_MAX);
        let image = image.ok_or("its manifest is neither one of OCI nor one of Docker's schema 2")?;
        image.manifest(store)?.files(store, depth + 1)
    }
}

impl Descriptor {
    /// The name of its file, which has the right length.
    fn file(&self, store: &Store) -> Result<String, String> {
        let hex = self.digest.hex();
        let name = if store.length(hex).is_some() { hex.to_owned() } else { format!("blobs/sha256/{hex}") };
        match store.needed_length(&name)? {
            length if length == self.size => Ok(name),
            length => Err(format!(
                "{name} has {length} bytes, not {}. It is cut off or damaged: get the image again",
                self.size
            )),
        }
    }

    fn read(&self, store: &Store, what: &str) -> Result<Vec<u8>, String> {
        let bytes = store.small(&self.file(store)?)?;
        self.digest.verify(what, &Digest::of(&bytes)).map(|()| bytes)
    }

    fn manifest(&self, store: &Store) -> Result<Manifest, String> {
        parse("its manifest", &self.read(store, "its manifest")?)
    }
}

fn for_this_machine(mut images: Vec<Descriptor>) -> Result<Vec<Descriptor>, String> {
    // Attestations have the platform `unknown`.
    let offered = images.iter().filter_map(|image| image.platform.clone()).filter(|it| it.os != "unknown");
    let offered: Vec<Platform> = offered.collect();
    images.retain(|image| image.platform.as_ref().is_none_or(|platform| *platform == Platform::here()));
    if images.is_empty() && !offered.is_empty() { Err(Platform::refusal(&offered)) } else { Ok(images) }
}

fn parse<T: DeserializeOwned>(what: &str, json: &[u8]) -> Result<T, String> {
    serde_json::from_slice(json).map_err(|e| format!("{what} cannot be read: {:.200}", e.to_string()))
}
