//! Records the container images and the Compose file of a run in its plan, because both can change unseen.

use ordeal_core::internal::Settings;
use ordeal_core::{Plan, Target};

/// Records the digest of a Compose file. Returns a note if the plan had another.
pub(crate) fn record_compose(plan: &mut Plan, digest: Option<&str>) -> Option<String> {
    let before = Settings::of(plan).compose;
    Settings::edit(plan, |settings| settings.compose = digest.map(str::to_owned));
    (before? != digest?).then(|| {
        "warning: the Compose file, or a variable that it uses, has changed since the plan was made"
            .to_owned()
    })
}

/// Records the digests of the images that a target has needed. Returns a note for each that the plan knew as another.
pub(crate) fn record(plan: &mut Plan, target: &dyn Target) -> Vec<String> {
    let images = target.images();
    let changed = |(name, old): (String, String)| {
        let new = images.get(&name).filter(|new| **new != old)?;
        Some(format!("the image {name} has changed since the plan was made: it was {old}, and is now {new}"))
    };
    let notes = Settings::of(plan).images.into_iter().flatten().filter_map(changed).collect();
    Settings::edit(plan, |settings| settings.images = Some(images).filter(|images| !images.is_empty()));
    notes
}
