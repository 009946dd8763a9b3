//! Finds out what has refused a step of the sandbox, and says what to change.
//!
//! Seccomp, AppArmor and a masked `/proc` all cause the same errors, so the process's state in `/proc` decides.

use nix::errno::Errno;

/// The command that loads the program's AppArmor profile.
const APPARMOR_COMMAND: &str = "ordeal doctor --apparmor | sudo apparmor_parser --replace";

const DOCKER_RUN: &str = include_str!("../../../package/docker-run");
const SECCOMP: &str = "--security-opt seccomp=unconfined";
const SYSTEM_PATHS: &str = "--security-opt systempaths=unconfined";
const APPARMOR: &str = "--security-opt apparmor=unconfined";
const USER: &str = "--user 1000";
const CAPABILITIES: &str = "--cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add SYS_PTRACE";

/// The steps that fail for reasons of their own.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SetupCall {
    CreateNamespaces,
    MountProc,
    Link,
    ChangeRoot,
    Other,
}

/// The most likely remedy on this machine.
pub(super) fn remedy(step: SetupCall, errno: Errno) -> String {
    Refusal::here(step, errno).remedy()
}

/// Whether this process gets user namespaces only with an AppArmor profile.
pub fn needs_apparmor_profile() -> bool {
    Refusal::here(SetupCall::CreateNamespaces, Errno::EPERM).needs_profile()
}

fn read_proc(file: &str) -> String {
    let bytes = std::fs::read(format!("/proc/{file}")).unwrap_or_default();
    String::from_utf8_lossy(&bytes).trim().to_owned()
}

/// The remedy if root cannot give a file to a node's user.
pub(super) fn for_other_user(errno: Errno) -> String {
    let ordinary = format!("Run Ordeal as an ordinary user (in a container, `{USER}`)");
    match errno {
        Errno::EINVAL => format!(
            "Root is in a user namespace here, which lacks that user. {ordinary}, or give the container \
             `{CAPABILITIES}`"
        ),
        _ => ordinary,
    }
}

struct Refusal<'a> {
    step: SetupCall,
    errno: Errno,
    is_root: bool,
    /// Reads a file below `/proc`. A missing one is empty.
    read: &'a dyn Fn(&str) -> String,
}

impl Refusal<'_> {
    fn here(step: SetupCall, errno: Errno) -> Self {
        Refusal { step, errno, is_root: nix::unistd::geteuid().is_root(), read: &read_proc }
    }

    fn remedy(&self) -> String {
        match (self.step, self.errno) {
            (_, Errno::EPERM | Errno::EACCES | Errno::ENOSYS) => self.for_denial(),
            (SetupCall::CreateNamespaces, Errno::ENOSPC) => self.for_limits(),
            (SetupCall::Link, Errno::EOPNOTSUPP) => {
                "The kernel lacks virtual network devices: try `sudo modprobe -a bridge veth`".to_owned()
            }
            (SetupCall::ChangeRoot, Errno::EINVAL) => {
                "That is impossible on an initial RAM disk: run Ordeal on another root file system".to_owned()
            }
            _ => "`ordeal doctor` shows whether the cause is this machine or only this run".to_owned(),
        }
    }

    fn for_denial(&self) -> String {
        let mut remedies = Vec::new();
        if self.needs_profile() {
            remedies.push(format!(
                "AppArmor gives user namespaces only to programs with a profile here. Load one until the next boot \
                 with `{APPARMOR_COMMAND}`"
            ));
        }
        if !self.is_root && (self.read)("sys/kernel/unprivileged_userns_clone") == "0" {
            let remedy = "User namespaces are switched off here: run as root, or allow them to all users with \
                          `sudo sysctl -w kernel.unprivileged_userns_clone=1`";
            remedies.push(remedy.to_owned());
        }
        remedies.extend(self.for_container());
        if remedies.is_empty() {
            let who = if self.is_root { "Run Ordeal" } else { "Run Ordeal as root, or" };
            return format!(
                "{who} outside any chroot or security policy, such as SELinux's, that forbids this"
            );
        }
        remedies.join(". ")
    }

    /// The AppArmor profile of this process, with its mode.
    fn profile(&self) -> String {
        (self.read)("self/attr/apparmor/current")
    }

    /// Ubuntu either refuses the namespace, or moves the process to a profile without capabilities.
    fn needs_profile(&self) -> bool {
        let is_restricted = (self.read)("sys/kernel/apparmor_restrict_unprivileged_userns") == "1";
        let profile = self.profile();
        profile.starts_with("unprivileged_userns")
            || (is_restricted && !self.is_root && profile == "unconfined")
    }

    /// The kernel gives a user namespace no new `/proc` if mounts hide parts of the old one.
    fn is_proc_masked(&self) -> bool {
        // These are empty folders that exist to be mounted on.
        let hides = |below: &str| !["sys/fs/binfmt_misc", "fs/nfsd", "xen"].contains(&below);
        let mounts = (self.read)("self/mountinfo");
        mounts.lines().filter_map(|line| line.split(' ').nth(4)?.strip_prefix("/proc/")).any(hides)
    }

    fn for_container(&self) -> Option<String> {
        let is_masked =
            matches!(self.step, SetupCall::CreateNamespaces | SetupCall::MountProc) && self.is_proc_masked();
        // Other mounts have succeeded before that of `/proc`.
        let is_filtered = self.step != SetupCall::MountProc
            && self.errno != Errno::EACCES
            && (self.read)("self/status").contains("Seccomp:\t2");
        let is_confined = self.profile().ends_with("(enforce)") && !self.needs_profile();
        let obstacles = [
            (is_filtered, "a seccomp filter", SECCOMP),
            (is_masked, "a masked /proc", SYSTEM_PATHS),
            (is_confined, "an AppArmor profile", APPARMOR),
        ];
        let (causes, flags): (Vec<_>, Vec<_>) = obstacles
            .into_iter()
            .filter_map(|(is_there, cause, flag)| is_there.then_some((cause, flag)))
            .unzip();
        (!flags.is_empty()).then(|| {
            format!(
                "This process has {}: a container needs `{}`. In a clone of Ordeal, this command starts one in which \
                 everything works: {}",
                causes.join(" and "),
                flags.join(" "),
                DOCKER_RUN.trim_end()
            )
        })
    }

    fn for_limits(&self) -> String {
        let limits = ["user", "mnt", "net", "pid", "ipc", "uts"].map(|kind| format!("max_{kind}_namespaces"));
        let limit = |name: &String| (self.read)(&format!("sys/user/{name}"));
        let forbidden = Vec::from_iter(limits.iter().filter(|name| limit(name) == "0"));
        let (reached, first) = match forbidden[..] {
            [] => (limits.iter().collect(), "start fewer runs at a time"),
            // Root needs no user namespace.
            [only] if !self.is_root && *only == limits[0] => (forbidden, "run as root"),
            _ => (forbidden, "use another one"),
        };
        let now = Vec::from_iter(reached.iter().map(|name| format!("{name} is {}", limit(name))));
        let more = Vec::from_iter(reached.iter().map(|name| format!("user.{name}=10000")));
        format!(
            "This machine allows no more namespaces ({}): {first}, or `sudo sysctl -w {}`",
            now.join(", "),
            more.join(" ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UBUNTU: (&str, &str) = ("apparmor_restrict_unprivileged_userns", "1");
    const FILTERED: (&str, &str) = ("status", "Seccomp:\t2");

    /// The remedy for an ordinary user, if the files whose names end like this have these contents.
    fn with(step: SetupCall, errno: Errno, files: &[(&str, &str)]) -> String {
        let read = |path: &str| {
            let found = files.iter().find(|(end, _)| path.ends_with(end));
            found.map_or_else(String::new, |(_, text)| (*text).to_owned())
        };
        Refusal { step, errno, is_root: false, read: &read }.remedy()
    }

    #[test]
    fn a_profile_is_advised_only_to_a_program_without_one() {
        let under = |profile| with(SetupCall::Other, Errno::EACCES, &[UBUNTU, ("current", profile)]);
        for remedy in ["unconfined", "unprivileged_userns (enforce)"].map(under) {
            assert!(remedy.contains(APPARMOR_COMMAND), "{remedy}");
            assert!(!remedy.contains("sysctl") && !remedy.contains("container"), "{remedy}");
        }
        assert!(!under("ordeal (unconfined)").contains("AppArmor"));
        assert!(under("docker-default (enforce)").contains(&format!("needs `{APPARMOR}`")));
    }

    #[test]
    fn containers_are_mentioned_only_if_something_of_theirs_has_refused() {
        let host = ("mountinfo", "1 0 0:1 / /proc rw\n2 1 0:2 / /proc/sys/fs/binfmt_misc rw");
        assert!(!with(SetupCall::MountProc, Errno::EPERM, &[host]).contains("container"));
        assert!(!with(SetupCall::Other, Errno::ENOENT, &[FILTERED]).contains("container"));
        assert!(with(SetupCall::Other, Errno::EPERM, &[FILTERED]).contains("container"));
    }

    #[test]
    fn a_limit_on_namespaces_is_named() {
        let full = |limits: &[(&str, &str)]| with(SetupCall::CreateNamespaces, Errno::ENOSPC, limits);
        let networks = full(&[("max_user_namespaces", "9"), ("max_net_namespaces", "0")]);
        assert!(networks.contains("(max_net_namespaces is 0)"), "{networks}");
        assert!(networks.ends_with("`sudo sysctl -w user.max_net_namespaces=10000`"), "{networks}");
        let users = full(&[("max_user_namespaces", "0")]);
        assert!(users.contains("run as root, or `sudo sysctl -w user.max_user_namespaces"), "{users}");
        let some = full(&[("max_user_namespaces", "9"), ("max_pid_namespaces", "7")]);
        assert!(some.contains("user_namespaces is 9") && some.contains("pid_namespaces is 7"), "{some}");
        assert!(!with(SetupCall::Other, Errno::ENOSPC, &[]).contains("namespaces"), "that is a full disk");
    }
}
