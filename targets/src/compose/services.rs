//! Selects the services that start: those that are named, with their dependencies, and without those that are left out.

use std::collections::BTreeSet;
use std::fmt;

use ordeal_core::names;
use ordeal_core::suite::IDLE;

use super::files::Selection;
use super::notes::Notes;
use super::service::EXTENSION;
use super::yaml::Node;

/// Programs that only run tests, and those that do so with the argument `test`.
const RUNNERS: &str =
    "pytest unittest tox behave jest vitest mocha cypress playwright newman rspec phpunit gotestsum bats";
const TOOLS: &str = "npm yarn pnpm bun deno run go cargo mix make rake rails dotnet mvn mvnw gradle gradlew manage.py artisan";
/// Words in the names of services that hold tests.
const NAMES: &str = "test tests tester sut e2e";

#[derive(Debug)]
pub(super) struct NoService {
    flag: &'static str,
    name: String,
    known: Vec<String>,
}

impl fmt::Display for NoService {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NoService { flag, name, known } = self;
        let meant = names::meant(name, known.iter().map(String::as_str));
        write!(out, "{flag}: there is no service `{name}`{meant}; there are: {}", known.join(", "))
    }
}

pub(super) fn select(root: &mut Node, selection: &Selection, notes: &mut Notes) -> Result<(), NoService> {
    let Some(Node::Map(services)) = root.get_mut("services") else { return Ok(()) };
    let Selection { without, named, tests_in, .. } = selection;
    let known: Vec<String> = services.iter().map(|(name, _)| name.clone()).collect();
    for (flag, given) in [("--without", &without[..]), ("--services", named), ("--in", tests_in.as_slice())] {
        if let Some(name) = given.iter().find(|name| !known.contains(name)) {
            return Err(NoService { flag, name: name.clone(), known });
        }
    }
    let is_home = |name: &str| tests_in.as_deref() == Some(name);
    let is_left_out = |name: &str| !is_home(name) && without.iter().any(|it| it == name);
    let asked = with_dependencies(services, named.iter().chain(tests_in), is_left_out, dependencies);
    let required =
        with_dependencies(services, named.iter().chain(tests_in), is_left_out, required_dependencies);
    let stays = |name: &str| !is_left_out(name) && (named.is_empty() || asked.contains(name));
    for name in without.iter().filter(|name| is_left_out(name)) {
        notes.note(name, "left out, because of --without");
    }
    services.retain(|(name, _)| stays(name));
    let is_needed = services.iter().flat_map(|(_, service)| dependencies(service)).any(is_home);
    for (name, service) in services.iter_mut().filter(|(name, _)| asked.contains(name)) {
        let is_optional = !is_needed && !named.contains(name);
        if is_home(name)
            && (without.contains(name) || (is_optional && (!named.is_empty() || holds_tests(name, service))))
        {
            notes.note(
                name,
                "the tests take the place of its command; to start that too, name it in --services",
            );
            make_idle(service);
        }
        // As with Compose, naming a service activates it, and what it cannot do without.
        if required.contains(name) {
            remove(service, &["profiles"]);
        }
    }
    for keys in ["services.*.depends_on", "services.*.links"] {
        root.each(keys, &mut |node| match node {
            Node::Map(entries) => entries.retain(|(name, _)| !is_left_out(name)),
            Node::List(links) => links.retain(|link| !linked(link).is_some_and(is_left_out)),
            _ => {}
        });
    }
    Ok(())
}

fn with_dependencies<'a>(
    services: &'a [(String, Node)],
    named: impl Iterator<Item = &'a String>,
    is_left_out: impl Fn(&str) -> bool,
    dependencies: fn(&Node) -> Vec<&str>,
) -> BTreeSet<String> {
    let mut pending: Vec<&str> = named.map(String::as_str).collect();
    let mut found = BTreeSet::new();
    while let Some(name) = pending.pop() {
        if !is_left_out(name) && found.insert(name.to_owned()) {
            pending
                .extend(services.iter().filter(|(own, _)| own == name).flat_map(|(_, it)| dependencies(it)));
        }
    }
    found
}

fn dependencies(service: &Node) -> Vec<&str> {
    let named_at = |key| match service.get(key) {
        Some(Node::Map(entries)) => entries.iter().map(|(name, _)| &**name).collect(),
        Some(Node::List(links)) => links.iter().filter_map(linked).collect(),
        _ => Vec::new(),
    };
    [named_at("depends_on"), named_at("links")].concat()
}

/// Those without `required: false`.
fn required_dependencies(service: &Node) -> Vec<&str> {
    let required = |name| service.get("depends_on")?.get(name)?.get("required")?.text();
    dependencies(service).into_iter().filter(|name| required(name) != Some("false")).collect()
}

fn linked(link: &Node) -> Option<&str> {
    link.text()?.split(':').next()
}

/// Whether its name or its command says that it serves nothing.
fn holds_tests(name: &str, service: &Node) -> bool {
    let is_among = |list: &str, word: &str| list.split(' ').any(|it| it == word);
    let texts = ["entrypoint", "command"].into_iter().flat_map(|key| match service.get(key) {
        Some(Node::List(words)) => words.iter().filter_map(Node::text).collect(),
        other => Vec::from_iter(other.and_then(Node::text)),
    });
    let words = texts
        .flat_map(str::split_whitespace)
        .filter_map(|word| word.trim_matches(['"', '\'']).rsplit('/').next());
    let words: Vec<&str> = words.collect();
    let serves = ["ports", "expose", "healthcheck"].iter().any(|key| service.get(key).is_some());
    words.iter().any(|word| is_among(RUNNERS, word))
        || words.windows(2).any(|pair| is_among(TOOLS, pair[0]) && pair[1].split(':').next() == Some("test"))
        || name.split(['-', '_']).any(|word| is_among(RUNNERS, word) || (!serves && is_among(NAMES, word)))
        || (!serves && service.get("profiles").is_some())
}

/// Leaves it what `docker compose run` keeps.
fn make_idle(service: &mut Node) {
    remove(service, &["command", "ports", "expose", "healthcheck", "restart", "scale", "deploy"]);
    let Node::Map(entries) = service else { return };
    let mut extension = match entries.extract_if(.., |(key, _)| key == EXTENSION).next() {
        Some((_, Node::Map(keys))) => keys,
        _ => Vec::new(),
    };
    extension.retain(|(key, _)| key != "once" && key != "ready");
    extension.push(("once".to_owned(), Node::Bare("true".to_owned())));
    entries.push((EXTENSION.to_owned(), Node::Map(extension)));
    entries.push(("command".to_owned(), Node::texts([IDLE.to_owned()])));
}

fn remove(service: &mut Node, keys: &[&str]) {
    if let Node::Map(entries) = service {
        entries.retain(|(key, _)| !keys.contains(&&**key));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "services:
  db: {image: a}
  api: {command: rails server -e test, depends_on: {db: {}, mail: {required: false}}, ports: ['80:80']}
  mail: {profiles: [optional]}
  app: {command: yarn test, links: ['db:store'], ports: ['81:80']}
  checks: {profiles: [ci], depends_on: {api: {}}}
  worker: {image: a}";

    /// The services that start, with a star at the one that is idle.
    fn started(named: &str, without: &str, tests_in: &str) -> Result<String, NoService> {
        let list = |names: &str| Vec::from_iter(names.split_whitespace().map(str::to_owned));
        let selection = Selection {
            named: list(named),
            without: list(without),
            tests_in: list(tests_in).pop(),
            files: Vec::new(),
        };
        let mut root = crate::compose::yaml::parse(FILE).unwrap().remove(0).root;
        select(&mut root, &selection, &mut Notes::default())?;
        let Some(Node::Map(services)) = root.get("services") else { panic!() };
        let active = services.iter().filter(|(_, it)| it.get("profiles").is_none());
        Ok(Vec::from_iter(active.map(|(name, it)| name.clone() + it.get(EXTENSION).map_or("", |_| "*")))
            .join(" "))
    }

    #[test]
    fn named_services_start_with_their_dependencies_and_one_that_holds_tests_is_idle() {
        for (named, without, tests_in, expected) in [
            ("checks", "", "", "db api checks"),
            ("checks", "api", "", "checks"),
            ("app", "", "", "db app"),
            ("api mail", "", "", "db api mail"),
            ("", "", "api", "db api app worker"),
            ("", "", "worker", "db api app worker"),
            ("", "worker", "worker", "db api app worker*"),
            ("", "", "app", "db api app* worker"),
            ("app", "", "app", "db app"),
            ("db", "", "api", "db api*"),
            ("", "", "checks", "db api app checks* worker"),
        ] {
            assert_eq!(started(named, without, tests_in).unwrap(), expected);
        }
        assert!(
            started("", "", "wroker")
                .unwrap_err()
                .to_string()
                .starts_with("--in: there is no service `wroker`")
        );
    }
}
