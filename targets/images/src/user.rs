//! Chooses the user that the programs of an image appear to run as.
//!
//! Without root, a container has one user, who owns all files. It should not be root: an entrypoint that finds itself
//! root changes to the service's user and starts itself again, for ever.

use std::path::PathBuf;

const PASSWD: &str = "/etc/passwd";
const GROUP: &str = "/etc/group";
/// The user and group of an image that gives no hint.
const FALLBACK_ID: u32 = 1000;

pub(crate) struct User {
    /// The user and the group.
    pub(crate) ids: (u32, u32),
    pub(crate) home: String,
    /// The list of users, if the image's own lacks this one.
    pub(crate) passwd: Option<(PathBuf, String)>,
}

/// The user that was asked for; else the image's own, unless that is root; else the owner of its data. `read` returns
/// a file of the image.
pub(crate) fn choose(
    read: impl Fn(&str) -> Option<String>,
    asked: Option<&str>,
    own: &str,
    owner: Option<(u32, u32)>,
) -> Result<User, String> {
    let (passwd, groups) = (read(PASSWD), read(GROUP).unwrap_or_default());
    let users = passwd.as_deref().unwrap_or_default();
    let home_of =
        |user: &str| entry(users, user).and_then(|fields| fields.get(5).map(|home| (*home).to_owned()));
    if let Some(named) = asked.or(Some(own).filter(|own| !is_root(own))) {
        let (user, group) = named.split_once(':').map_or((named, None), |(user, group)| (user, Some(group)));
        let gid = match group {
            Some(group) => id(&groups, group, "group")?,
            None => entry(users, user).and_then(|fields| fields.get(3)?.parse().ok()).unwrap_or(0),
        };
        let home = home_of(user).unwrap_or_else(|| "/".to_owned());
        return Ok(User { ids: (id(users, user, "user")?, gid), home, passwd: None });
    }
    let ids @ (uid, gid) = owner.unwrap_or((FALLBACK_ID, FALLBACK_ID));
    let own_home = owner.and_then(|_| home_of(&uid.to_string()));
    let home = own_home.or_else(|| home_of("0")).unwrap_or_else(|| "/".to_owned());
    // Many programs refuse a user without a name.
    let is_nameless = passwd.is_some() && entry(users, &uid.to_string()).is_none();
    let passwd = is_nameless
        .then(|| (PASSWD.into(), format!("{}\nordeal:x:{uid}:{gid}::{home}:/bin/sh\n", users.trim_end())));
    Ok(User { ids, home, passwd })
}

pub(crate) fn is_root(user: &str) -> bool {
    ["", "0", "root"].contains(&user.split(':').next().unwrap_or_default())
}

/// The fields of the line with this name or number, in the format of passwd(5) or group(5).
fn entry<'t>(table: &'t str, name: &str) -> Option<Vec<&'t str>> {
    let mut entries = table.lines().map(|line| line.split(':').collect::<Vec<_>>());
    entries.find(|fields| fields[0] == name || fields.get(2) == Some(&name))
}

fn id(table: &str, name: &str, kind: &str) -> Result<u32, String> {
    let listed = || entry(table, name)?.get(2)?.parse().ok();
    let id = name.parse().ok().or_else(listed).or((name == "root").then_some(0));
    id.ok_or_else(|| format!("the image has no {kind} `{name}`; use another name, or a number"))
}
