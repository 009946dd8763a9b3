//! Why the sandbox is unavailable, and what to do about it.

use std::path::PathBuf;

use nix::errno::Errno;

/// Why the sandbox is unavailable. The message names the remedy.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The kernel refused a request.
    #[error("cannot {action}: {errno}. {remedy}")]
    Refused {
        /// What was attempted.
        action: &'static str,
        /// What the kernel said.
        errno: Errno,
        /// What to do about it.
        remedy: String,
    },
    /// The capture file cannot be created.
    #[error("cannot create {}: {error}", path.display())]
    Capture {
        /// The file.
        path: PathBuf,
        /// What the file system said.
        error: std::io::Error,
    },
}

impl SandboxError {
    pub(super) fn new(action: &'static str, errno: Errno) -> Self {
        let setting = |path: &str| std::fs::read_to_string(path).unwrap_or_default().trim().to_owned();
        let root = nix::unistd::geteuid().is_root();
        SandboxError::Refused { action, errno, remedy: remedy(errno, root, setting) }
    }

    pub(super) fn of_io(action: &'static str, error: &std::io::Error) -> Self {
        SandboxError::new(action, error.raw_os_error().map_or(Errno::EIO, Errno::from_raw))
    }

    /// The error for a switch without packet sockets.
    pub(super) fn packet_socket(errno: Errno) -> Self {
        let do_without = "or avoid the switch: leave out faults on single links and packet capture";
        let remedy = match errno {
            Errno::EAFNOSUPPORT | Errno::ENOPROTOOPT => {
                format!(
                    "This kernel lacks packet sockets (Linux 4.20 or later is required): try `sudo modprobe af_packet`, {do_without}"
                )
            }
            _ => format!(
                "Inside a container, run it with `--cap-add NET_RAW --security-opt seccomp=unconfined`; elsewhere \
                 run as root; {do_without}"
            ),
        };
        SandboxError::Refused { action: "open packet sockets for the switch", errno, remedy }
    }
}

/// The most likely remedy, judging by this machine's settings.
fn remedy(errno: Errno, root: bool, setting: impl Fn(&str) -> String) -> String {
    if !root && setting("/proc/sys/kernel/apparmor_restrict_unprivileged_userns") == "1" {
        return "AppArmor restricts user namespaces here (Ubuntu 23.10 and later): run as root, or `sudo sysctl -w \
                kernel.apparmor_restrict_unprivileged_userns=0`"
            .to_owned();
    }
    if !root && setting("/proc/sys/kernel/unprivileged_userns_clone") == "0" {
        return "user namespaces are switched off here: run as root, or `sudo sysctl -w \
                kernel.unprivileged_userns_clone=1`"
            .to_owned();
    }
    let limits = ["user", "mnt", "net", "pid", "ipc", "uts"].map(|kind| format!("max_{kind}_namespaces"));
    let limit = |name: &String| setting(&format!("/proc/sys/user/{name}"));
    // A limit of 0 forbids namespaces.
    let mut reached: Vec<&String> = limits.iter().filter(|name| limit(name) == "0").collect();
    if reached.is_empty() && errno == Errno::ENOSPC {
        reached = limits.iter().collect();
    }
    if !reached.is_empty() {
        let now: Vec<String> = reached.iter().map(|name| format!("{name} is {}", limit(name))).collect();
        let more: Vec<String> = reached.iter().map(|name| format!("user.{name}=10000")).collect();
        // Root needs no user namespace.
        let or = if !root && *reached == [&limits[0]] { "run as root, or " } else { "" };
        return format!(
            "This machine allows no more namespaces ({}): {or}`sudo sysctl -w {}`",
            now.join(", "),
            more.join(" ")
        );
    }
    "Inside a container, start it with `--privileged`; or with `--security-opt seccomp=unconfined --security-opt \
     apparmor=unconfined` and either `--security-opt systempaths=unconfined` or, as root in it, `--cap-add SYS_ADMIN \
     --cap-add NET_ADMIN`. Elsewhere run as root"
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remedy_names_the_setting_that_refused() {
        let with = |errno, root, settings: &[(&str, &str)]| {
            remedy(errno, root, |path| {
                let found = settings.iter().find(|(end, _)| path.ends_with(end));
                found.map_or_else(String::new, |(_, value)| (*value).to_owned())
            })
        };
        let apparmor = [("apparmor_restrict_unprivileged_userns", "1")];
        assert!(with(Errno::EPERM, false, &apparmor).contains("AppArmor restricts"));
        assert!(with(Errno::EPERM, true, &apparmor).contains("Inside a container"));
        let networks =
            with(Errno::ENOSPC, true, &[("max_user_namespaces", "9"), ("max_net_namespaces", "0")]);
        assert!(networks.contains("(max_net_namespaces is 0)"), "{networks}");
        assert!(networks.ends_with("`sudo sysctl -w user.max_net_namespaces=10000`"), "{networks}");
        let users = with(Errno::ENOSPC, false, &[("max_user_namespaces", "0")]);
        assert!(users.contains("run as root, or `sudo sysctl -w user.max_user_namespaces"), "{users}");
        let some = with(Errno::ENOSPC, false, &[("max_user_namespaces", "9"), ("max_pid_namespaces", "7")]);
        assert!(
            some.contains("max_user_namespaces is 9") && some.contains("max_pid_namespaces is 7"),
            "{some}"
        );
    }
}
