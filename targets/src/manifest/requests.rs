//! The key `requests`: a `.http` file as the workload.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_core::{Plan, Restart, TargetError};
use ordeal_workloads::Service;
use ordeal_workloads::requests::NAME;

use super::{Manifest, RoleConfig};

/// The file of requests that a manifest names.
pub fn requests_file(manifest: &Manifest) -> Option<PathBuf> {
    manifest.requests.as_ref().map(|file| manifest.folder.join(file))
}

/// Makes this file the default workload of a manifest, as `--requests` does.
///
/// # Errors
/// If the manifest does not tell where the requests should go.
pub fn set_requests(manifest: &mut Manifest, file: &Path) -> Result<(), TargetError> {
    manifest.requests = Some(file.to_owned());
    let usual = std::mem::take(&mut manifest.workload);
    manifest.workloads.push(usual);
    let checked = manifest.check_requests();
    let checked = checked.and_then(|()| {
        if manifest.roles.is_empty() { manifest.check_node(true) } else { manifest.check_roles(false) }
    });
    checked.map_err(|why| manifest.refuse(&why))
}

/// What all requests to the nodes of a manifest have. They follow no redirect to another node.
///
/// # Errors
/// If one of its headers cannot be sent.
pub fn service_of(manifest: &Manifest) -> Result<Service, TargetError> {
    Service::new(&manifest.headers, BTreeMap::new()).map_err(|why| manifest.refuse(&why.to_string()))
}

impl RoleConfig {
    /// Gives a part of the application its default policy. Many exit while their store is away, and count on a supervisor.
    fn supervise(&mut self) {
        if self.clients {
            self.restart.get_or_insert(Restart::Always);
        } else if !self.after.is_empty() {
            // It may be a job that ends.
            self.restart.get_or_insert(Restart::OnFailure);
        }
    }

    /// The port at which others reach it.
    fn entrance(&self) -> Option<u16> {
        let published = self.publish.iter().flatten().map(|it| it.port);
        let of_service = self.service.iter().flatten().flat_map(|it| it.ports.iter().copied());
        self.port.flatten().into_iter().chain(published).chain(of_service).next()
    }
}

impl Manifest {
    /// Makes `requests` the default workload unless the manifest names another, and finds the role of the server.
    pub(super) fn check_requests(&mut self) -> Result<(), String> {
        if self.requests.is_none() {
            let is_named = self.workloads.iter().chain([&self.workload]).any(|name| name == NAME);
            return if is_named {
                Err(format!("the workload `{NAME}` needs a file: `{NAME} = \"api.http\"`"))
            } else {
                Ok(())
            };
        }
        if self.has_client_program() || self.speaks_maelstrom() {
            return Err(
                "`requests` cannot be combined with a `client` or a `protocol`: Ordeal sends them itself"
                    .to_owned(),
            );
        }
        if self.workload.is_empty() || self.workload == Plan::COMMAND {
            NAME.clone_into(&mut self.workload);
        }
        self.workloads.push(NAME.to_owned());
        if !self.roles.values().any(|role| role.clients) {
            // The server is the one role with a port that no other role waits for.
            let awaited = Vec::from_iter(self.roles.values().flat_map(|role| role.after.clone()));
            let mut servers = Vec::from_iter(self.roles.iter_mut());
            servers.retain(|(name, role)| role.entrance().is_some() && !awaited.contains(name.get_ref()));
            if let [(_, server)] = &mut servers[..] {
                server.clients = true;
            }
        }
        for server in self.roles.values_mut().filter(|role| role.clients) {
            server.port = server.entrance().map(Some).or(server.port);
        }
        if self.workload == NAME && self.restart == Restart::Never {
            self.roles.values_mut().for_each(RoleConfig::supervise);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STACK: &str = r#"name = "shop"
        workload = "command"
        roles.db = { program = "db", port = 5432 }
        roles.worker = { program = "worker", ready = { log = "up" }, after = ["db"] }
        roles.api = { program = "api", ready = { log = "up" }, after = ["db"], publish = ["8001:8000"] }
    "#;

    fn with_requests(text: &str) -> Result<Manifest, TargetError> {
        let mut manifest = Manifest::parse(text, Path::new("/")).unwrap();
        set_requests(&mut manifest, Path::new("/api.http")).map(|()| manifest)
    }

    #[test]
    fn requests_go_to_the_only_role_with_a_port_that_none_waits_for() {
        let manifest = with_requests(STACK).unwrap();
        let servers = manifest.roles.iter().filter(|(_, role)| role.clients);
        let servers = Vec::from_iter(servers.map(|(name, role)| (name.get_ref().as_str(), role.port)));
        assert_eq!((&*manifest.workload, servers), (NAME, vec![("api", Some(Some(8000)))]));
        let with_admin = format!(r#"{STACK}roles.admin = {{ program = "admin", port = 81 }}"#);
        assert!(with_requests(&with_admin).unwrap_err().to_string().contains("`clients = true`"));
    }

    #[test]
    fn the_application_is_supervised_unless_it_says_otherwise() {
        let restarts = |text: &str| {
            let manifest = with_requests(text).unwrap();
            Vec::from_iter(manifest.roles.values().filter_map(|role| role.restart))
        };
        assert_eq!(restarts(STACK), [Restart::Always, Restart::OnFailure]);
        assert_eq!(
            restarts(&STACK.replace("publish", r#"restart = "never", publish"#)),
            [Restart::Never, Restart::OnFailure]
        );
    }
}
