//! Records the container images and the Compose file of a run in its plan, because both can change unseen.

use ordeal_core::{Plan, Promise, Target};

const SEPARATOR: &str = ", ";

/// The setting that has them.
pub(crate) const IMAGES: Promise = Promise {
    name: Plan::IMAGES,
    about: "the digests of the images; each run records them itself",
    default: "",
    check: |_| Ok(()),
};

/// The one for a Compose file.
pub(crate) const COMPOSE: Promise = Promise {
    name: Plan::COMPOSE,
    about: "the digest of the Compose file with its variables; each run records it itself",
    ..IMAGES
};

/// Records the digest of a Compose file. Returns a note if the plan had another.
pub(crate) fn record_compose(plan: &mut Plan, digest: Option<&str>) -> Option<String> {
    let before = plan.promise.remove(Plan::COMPOSE);
    plan.promise.insert(Plan::COMPOSE.to_owned(), digest?.to_owned());
    before.filter(|before| Some(&**before) != digest).map(|_| {
        "the Compose file, or a variable that it uses, has changed since the plan was made".to_owned()
    })
}

/// Records the digests of the images that a target has needed. Returns a note for each that the plan knew as another.
pub(crate) fn record(plan: &mut Plan, target: &dyn Target) -> Vec<String> {
    let (images, before) = (target.images(), plan.promise.remove(Plan::IMAGES).unwrap_or_default());
    if !images.is_empty() {
        let all: Vec<String> = images.iter().map(|(name, digest)| format!("{name}={digest}")).collect();
        plan.promise.insert(Plan::IMAGES.to_owned(), all.join(SEPARATOR));
    }
    let changed = |(name, old): (&str, &str)| {
        let new = images.get(name).filter(|new| *new != old)?;
        Some(format!("the image {name} has changed since the plan was made: it was {old}, and is now {new}"))
    };
    before.split(SEPARATOR).filter_map(|image| image.rsplit_once('=')).filter_map(changed).collect()
}
