//! Reads a service of a Compose file.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::arguments::time_us;
use ordeal_core::{ComposeService, ContainerDetails, MissingFeature};
use ordeal_images::signal_name;

use super::fields::Fields;
use super::limits::Limits;
use super::mounts::Mounts;
use super::ports::published;
use super::project::Project;
use super::yaml::Node;

/// The key under which a Compose file or a service has keys of the manifest.
pub(super) const EXTENSION: &str = "x-ordeal";
/// Keys that cannot work, with the reason and the remedy.
const REFUSED: &[(&str, &str)] = &[
    ("network_mode", "each node needs its own network, so that faults can cut it off"),
    ("runtime", "nodes are processes of this machine, not of another runtime"),
    ("devices gpus device_cgroup_rules", "nodes get no devices"),
    ("pid ipc uts", "a node shares no namespace with the host or with another node"),
    ("use_api_socket provider models", "there is no container engine in a run"),
    ("volumes_from", "name the volumes in both services instead"),
    ("post_start pre_stop", "hooks are not run; use `setup` in the manifest, or the entrypoint"),
];

/// Ignored keys that allow a service more.
const PRIVILEGES: [&str; 6] =
    ["cap_add", "privileged", "security_opt", "group_add", "userns_mode", "sysctls"];

/// What a service needs of another one before it starts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    Started,
    Healthy,
    Completed,
}

#[derive(Default)]
pub(super) struct Service {
    pub(super) name: String,
    pub(super) image: String,
    /// The command that builds the image.
    pub(super) build: Option<String>,
    pub(super) count: usize,
    pub(super) entrypoint: Option<Vec<String>>,
    pub(super) command: Option<Vec<String>>,
    pub(super) env: BTreeMap<String, String>,
    /// Keys of the manifest that take one text.
    pub(super) settings: Vec<(&'static str, String)>,
    pub(super) aliases: Vec<String>,
    /// Other names under which it knows other services: the service, and the name.
    pub(super) links: Vec<(String, String)>,
    /// The name of its containers, without their numbers.
    pub(super) container: String,
    /// Its `extra_hosts`: names and addresses.
    pub(super) hosts: Vec<(String, String)>,
    pub(super) is_root: bool,
    pub(super) is_stdin_open: bool,
    pub(super) serves_dns: bool,
    pub(super) addresses: Vec<String>,
    pub(super) depends_on: Vec<(String, Condition)>,
    /// Its TCP ports.
    pub(super) ports: Vec<u16>,
    /// The entries of the manifest's `publish`.
    pub(super) publish: Vec<String>,
    pub(super) health: Option<Vec<String>>,
    /// How long Compose would wait for it to become healthy.
    pub(super) health_timeout_ms: u64,
    /// When Docker would first check its health, if the file says so.
    pub(super) first_check_ms: Option<u64>,
    /// The full names of its networks.
    pub(super) networks: BTreeSet<String>,
    pub(super) limits: Limits,
    pub(super) lacks: BTreeSet<MissingFeature>,
    pub(super) mounts: Mounts,
    /// Keys of the manifest that the user has given.
    pub(super) extension: Vec<(String, Node)>,
}

impl Project<'_> {
    /// `None` if the service is not started.
    pub(super) fn service(&mut self, name: &str, node: Node) -> Result<Option<Service>, String> {
        let mut fields = Fields::of(node, "")?;
        let profiles = fields.texts("profiles")?;
        let active = self.variables.values.get("COMPOSE_PROFILES").map_or("", String::as_str);
        let is_active = |profile: &String| {
            active.split(',').map(str::trim).any(|active| active == profile || active == "*")
        };
        let mut deploy = fields.map("deploy")?;
        let count = deploy.text("replicas")?.or(fields.text("scale")?).map_or(Ok(1), |count| count.parse());
        let count = count.map_err(|_| "`replicas` must be a number")?;
        if count == 0 || !(profiles.is_empty() || profiles.iter().any(is_active)) {
            self.notes.note(
                name,
                "left out, because of `replicas: 0` or a profile that is not in COMPOSE_PROFILES",
            );
            return Ok(None);
        }
        refuse(&mut fields)?;
        let mut service = Service { name: name.to_owned(), count, ..Service::default() };
        (service.image, service.build) = self.image(&mut fields, name)?;
        service.entrypoint = self.words(&mut fields, "entrypoint", name)?;
        service.command = self.words(&mut fields, "command", name)?;
        service.env = self.environment(&mut fields, name)?;
        self.settings(&mut fields, &mut deploy, &mut service)?;
        self.network(&mut fields, &mut service)?;
        self.dependencies(&mut fields, &mut service)?;
        self.health(fields.map("healthcheck")?, &mut service)?;
        service.mounts = self.mounts(&mut fields, name)?;
        service.limits = Limits::of(&mut fields, &deploy, name, &mut self.notes);
        service.lacks = std::mem::take(&mut service.mounts.lacks);
        let is_set = |value: &Node| match value {
            Node::List(items) => {
                items.iter().any(|it| !it.text().unwrap_or_default().starts_with("no-new-privileges"))
            }
            value => *value != Node::Null && value.text() != Some("false"),
        };
        if PRIVILEGES.iter().filter_map(|key| fields.peek(key)).any(is_set) {
            service.lacks.insert(MissingFeature::Privileges);
        }
        service.extension = fields.map(EXTENSION)?.entries();
        self.notes.ignore_rest(name, fields);
        self.notes.ignore_rest(name, deploy);
        self.find_secrets(&service);
        Ok(Some(service))
    }

    fn find_secrets(&mut self, service: &Service) {
        service.env.iter().for_each(|(name, value)| self.secrets.environment(name, value));
        for command in [&service.entrypoint, &service.command, &service.health].into_iter().flatten() {
            self.secrets.settings(&service.name, &command.join(" "));
        }
        let settings = service.settings.iter().map(|(_, value)| value);
        let volumes =
            service.mounts.volumes.iter().flat_map(|volume| volume.source.iter().chain([&volume.at]));
        let texts = service.mounts.texts.iter().map(|(path, _)| path);
        let names = [&service.name, &service.image].into_iter().chain(&service.aliases);
        names.chain(settings).chain(volumes).chain(texts).for_each(|name| self.secrets.name(name.clone()));
        self.secrets.extension(&service.extension);
    }

    /// A name without a value gets that of the variable, or is left out.
    pub(super) fn with_values(
        &mut self,
        pairs: Vec<(String, Node)>,
    ) -> Result<Vec<(String, String)>, String> {
        let with_value = |(name, value): (String, Node)| match value {
            Node::Null => self.variables.get(&name).transpose().map(|value| Ok((name, value?))),
            Node::Text(value) | Node::Bare(value) => Some(Ok((name, value))),
            _ => Some(Err(format!("the value of {name} must be a text; put it in quotes"))),
        };
        pairs.into_iter().filter_map(with_value).collect()
    }

    fn settings(
        &mut self,
        fields: &mut Fields,
        deploy: &mut Fields,
        service: &mut Service,
    ) -> Result<(), String> {
        let mut policy = deploy.map("restart_policy")?;
        let restart = policy.text("condition")?.or(fields.text("restart")?).unwrap_or_default();
        let restart = match restart.split(':').next().unwrap_or_default() {
            "" | "no" | "none" | "false" => None,
            "always" | "unless-stopped" | "any" => Some("always".to_owned()),
            "on-failure" => Some("on-failure".to_owned()),
            _ => {
                return Err(format!(
                    "`restart` must be no, always, on-failure or unless-stopped, not `{restart}`"
                ));
            }
        };
        self.notes.ignore_rest(&service.name, policy);
        let mut user = fields.text("user")?.filter(|user| !user.starts_with(':'));
        service.is_root = user.take_if(|user| matches!(user.split(':').next(), Some("root" | "0"))).is_some();
        service.is_stdin_open = [fields.flag("stdin_open")?, fields.flag("tty")?].contains(&Some(true));
        let signal = fields.text("stop_signal")?;
        let signal = signal.map(|text| signal_name(&text).map_or(text, str::to_owned));
        let hostname = fields.text("hostname")?;
        service.aliases.extend(fields.text("container_name")?.into_iter().chain(hostname.clone()));
        let all = [
            ("user", user),
            ("workdir", fields.text("working_dir")?),
            ("hostname", hostname),
            ("stop-signal", signal),
            ("restart", restart),
        ];
        service.settings = all.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
        Ok(())
    }

    fn network(&mut self, fields: &mut Fields, service: &mut Service) -> Result<(), String> {
        for (name, network) in fields.pairs("networks")? {
            let mut network = Fields::of(network, "networks")?;
            service.aliases.extend(network.texts("aliases")?);
            if let Some(address) = network.text("ipv4_address")? {
                service.addresses.push(address);
                self.notes.ignore(&service.name, "networks.ipv4_address", "");
            }
            self.notes.ignore_rest(&service.name, network);
            service.networks.insert(self.network_name(&name));
            self.networks.insert(name);
        }
        if service.networks.is_empty() {
            service.networks.insert(self.network_name("default"));
        }
        service.container = format!("{}-{}", self.name, service.name);
        service.hosts = extra_hosts(fields)?;
        let mut seen = BTreeSet::new();
        for port in [fields.list("ports")?, fields.list("expose")?].concat() {
            let mut port = Fields::of_entry(port, "ports", "target")?;
            let text = port.text("target")?.unwrap_or_default();
            let (inside, protocol) = text.split_once('/').unwrap_or((&text, "tcp"));
            let first =
                inside.rsplit(':').next().and_then(|range| range.split('-').next()?.parse::<u16>().ok());
            let first = first.ok_or_else(|| format!("`{text}` is not a port like 80 or 8080:80"))?;
            let local = port.text("published")?.map_or_else(String::new, |local| local + ":");
            if port.text("protocol")?.as_deref().unwrap_or(protocol) == "tcp" {
                service.publish.extend(published(&(local + inside)));
                service.ports.extend(seen.insert(first).then_some(first));
            } else {
                service.serves_dns |= first == 53;
            }
            self.notes.ignore_rest(&service.name, port);
        }
        Ok(())
    }

    fn network_name(&self, key: &str) -> String {
        let setting = |name| self.files.get(&("networks", key.to_owned()))?.get(name)?.text();
        let own = setting("name").or((setting("external") == Some("true")).then_some(key));
        own.map_or_else(|| format!("{}_{key}", self.name), str::to_owned).replace(char::is_whitespace, "-")
    }

    fn dependencies(&mut self, fields: &mut Fields, service: &mut Service) -> Result<(), String> {
        for (other, needs) in fields.pairs("depends_on")? {
            let mut needs = Fields::of(needs, "depends_on")?;
            let condition = match needs.text("condition")?.as_deref() {
                None | Some("service_started") => Condition::Started,
                Some("service_healthy") => Condition::Healthy,
                Some("service_completed_successfully") => Condition::Completed,
                Some(other) => return Err(format!("`depends_on` has no condition `{other}`")),
            };
            service.depends_on.push((other, condition));
            self.notes.ignore_rest(&service.name, needs);
        }
        for link in fields.texts("links")? {
            let (other, alias) = link.split_once(':').unwrap_or((&link, &link));
            service.depends_on.push((other.to_owned(), Condition::Started));
            service.links.push((other.to_owned(), alias.to_owned()));
        }
        Ok(())
    }

    fn health(&mut self, mut check: Fields, service: &mut Service) -> Result<(), String> {
        let shell = |script: &[String]| [&["/bin/sh".to_owned(), "-c".to_owned()], script].concat();
        let is_disabled = check.flag("disable")? == Some(true);
        service.health = match check.texts("test")?.split_first() {
            _ if is_disabled => Some(Vec::new()),
            None => None,
            Some((kind, _)) if kind == "NONE" => Some(Vec::new()),
            Some((kind, command)) if kind == "CMD" => Some(command.to_vec()),
            Some((kind, script)) if kind == "CMD-SHELL" => Some(shell(&[script.join(" ")])),
            Some((script, [])) => Some(shell(std::slice::from_ref(script))),
            Some(_) => return Err("`healthcheck.test` must begin with CMD, CMD-SHELL or NONE".to_owned()),
        };
        let mut ms = |key| check.text(key).map(|time| time.as_deref().and_then(duration_ms).unwrap_or(0));
        let (start_ms, interval_ms) = (ms("start_period")?, ms("interval")?);
        let first_check_ms = ContainerDetails::first_check_of(interval_ms, start_ms, ms("start_interval")?);
        service.first_check_ms = (start_ms > 0 || interval_ms > 0).then_some(first_check_ms);
        let retries = check.text("retries")?.and_then(|retries| retries.parse().ok()).unwrap_or(3);
        service.health_timeout_ms = start_ms.saturating_add(interval_ms.saturating_mul(retries));
        self.notes.ignore_rest(&service.name, check);
        Ok(())
    }
}

/// Reads `NAME=ADDRESS` and `NAME:ADDRESS`, or a mapping from names to one or more addresses.
fn extra_hosts(fields: &mut Fields) -> Result<Vec<(String, String)>, String> {
    let mut hosts = Vec::new();
    for (entry, value) in fields.pairs("extra_hosts")? {
        let (name, addresses) = match (&value, entry.split_once(':')) {
            (Node::Null, Some((name, address))) => (name, vec![Some(address)]),
            (Node::List(addresses), _) => (&*entry, addresses.iter().map(Node::text).collect()),
            (address, _) => (&*entry, vec![address.text()]),
        };
        for address in addresses.into_iter().flat_map(|it| it.unwrap_or_default().split(',')) {
            let address = address.trim_matches(['[', ']']);
            let is_address =
                address == ComposeService::HOST_GATEWAY || address.parse::<std::net::IpAddr>().is_ok();
            if !is_address || name.is_empty() || name.contains(char::is_whitespace) {
                return Err(format!(
                    "`extra_hosts`: `{entry}` needs a name and an address, as in db=10.0.0.1"
                ));
            }
            hosts.push((name.to_owned(), address.to_owned()));
        }
    }
    Ok(hosts)
}

fn refuse(fields: &mut Fields) -> Result<(), String> {
    let all = REFUSED.iter().flat_map(|(keys, why)| keys.split(' ').map(move |key| (key, why)));
    for (key, why) in all {
        let value = fields.take(key);
        // These values ask for what every node has.
        if value != Node::Null
            && !matches!(value.text(), Some("" | "bridge" | "default" | "runc" | "private"))
        {
            return Err(format!("`{key}` cannot work: {why}"));
        }
    }
    Ok(())
}

/// Reads a duration such as `1m30s`.
fn duration_ms(mut text: &str) -> Option<u64> {
    let mut total_us: u64 = 0;
    while !text.is_empty() {
        let unit = text.find(char::is_alphabetic)?;
        let end = text[unit..].find(|c: char| !c.is_alphabetic()).map_or(text.len(), |length| unit + length);
        total_us = total_us.saturating_add(time_us(&text[..end])?);
        text = &text[end..];
    }
    Some(total_us / 1_000)
}
