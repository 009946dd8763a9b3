//! Records the container images and the Compose file of a run in its plan, because both can change unseen.

use ordeal_core::{Settings, Target};

/// Records the digest of a Compose file. Returns a note if the plan had another.
pub(crate) fn record_compose(settings: &mut Settings, digest: Option<&str>) -> Option<String> {
    let before = std::mem::replace(&mut settings.compose, digest.map(str::to_owned));
    (before? != digest?).then(|| {
        "warning: the Compose file, or a variable that it uses, has changed since the plan was made"
            .to_owned()
    })
}

/// Records the digests of the images that a target has needed. Returns a note for each that the plan knew as another.
pub(crate) fn record(settings: &mut Settings, target: &dyn Target) -> Vec<String> {
    let images = target.images();
    let changed = |(name, old): (String, String)| {
        let new = images.get(&name).filter(|new| **new != old)?;
        Some(format!("the image {name} has changed since the plan was made: it was {old}, and is now {new}"))
    };
    let notes = settings.images.take().into_iter().flatten().filter_map(changed).collect();
    settings.images = Some(images).filter(|images| !images.is_empty());
    notes
}
