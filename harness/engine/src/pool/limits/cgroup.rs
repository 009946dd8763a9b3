//! The memory limits of a process's cgroup, and of those above it (cgroups(7)).

use std::fs;
use std::path::Path;

/// A limit, and what counts against it.
#[derive(Clone, Copy, Debug)]
pub struct Memory {
    pub limit_bytes: u64,
    pub used_bytes: u64,
}

impl Memory {
    pub(crate) fn left_bytes(&self) -> u64 {
        self.limit_bytes.saturating_sub(self.used_bytes)
    }
}

struct Version {
    file_system: &'static str,
    /// As `/proc/self/cgroup` lists it.
    controller: &'static str,
    limit_files: &'static [&'static str],
    /// The lines of `memory.stat` with what the kernel cannot drop, unlike the page cache.
    used: [&'static str; 2],
}

const VERSIONS: [Version; 2] = [
    Version {
        file_system: "cgroup",
        controller: "memory",
        limit_files: &["memory.limit_in_bytes"],
        used: ["total_rss", "total_shmem"],
    },
    Version {
        file_system: "cgroup2",
        controller: "",
        limit_files: &["memory.max", "memory.high"],
        used: ["anon", "shmem"],
    },
];

/// The limits of a process with these files in `/proc`.
pub(super) fn memory(cgroup: &str, mountinfo: &str) -> Vec<Memory> {
    let mut limits = Vec::new();
    for version in &VERSIONS {
        let Some(own) = cgroup.lines().find_map(|line| version.group(line)) else { continue };
        for (root, mount_point) in mountinfo.lines().filter_map(|line| version.mount(line)) {
            // A container may see only a part of the tree.
            let groups = own.strip_prefix(root).into_iter().flat_map(Path::ancestors);
            limits.extend(groups.filter_map(|group| version.memory(&mount_point.join(group))));
        }
    }
    limits
}

impl Version {
    fn group<'a>(&self, line: &'a str) -> Option<&'a Path> {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        if controllers.split(',').any(|it| it == self.controller) { Some(Path::new(path)) } else { None }
    }

    /// The cgroup that is mounted, and where. The mounts of other controllers have no files about memory.
    fn mount<'a>(&self, line: &'a str) -> Option<(&'a Path, &'a Path)> {
        let (mount, source) = line.split_once(" - ")?;
        if source.split(' ').next() != Some(self.file_system) {
            return None;
        }
        let mut paths = mount.split(' ').skip(3).map(Path::new);
        Some((paths.next()?, paths.next()?))
    }

    fn memory(&self, group: &Path) -> Option<Memory> {
        let read = |name: &str| fs::read_to_string(group.join(name)).unwrap_or_default();
        let stat = read("memory.stat");
        let own = self.limit_files.iter().filter_map(|name| read(name).trim().parse().ok());
        // Version 1 also tells the limit of the cgroups that a container cannot see.
        let limit_bytes = own.chain(number(&stat, "hierarchical_memory_limit")).min()?;
        Some(Memory {
            limit_bytes,
            used_bytes: self.used.iter().filter_map(|name| number(&stat, name)).sum(),
        })
    }
}

/// The number in the line whose first word is this name.
pub(super) fn number(text: &str, name: &str) -> Option<u64> {
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.split_whitespace().next()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bytes left under each limit, if the cgroup `root` is mounted and has these files.
    fn left(cgroup: &str, file_system: &str, root: &str, files: &[(&str, &str)]) -> Vec<u64> {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let file = dir.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        let mountinfo =
            format!("40 36 0:36 {root} {} rw shared:9 - {file_system} none rw", dir.path().display());
        memory(cgroup, &mountinfo).iter().map(Memory::left_bytes).collect()
    }

    #[test]
    fn version_2_has_limits_at_any_level() {
        let files = [
            ("memory.max", "9000\n"),
            ("job/memory.max", "1000\n"),
            ("job/memory.stat", "anon_thp 7\nanon 300\nfile 600\nshmem 100\n"),
            ("job/step/memory.max", "max\n"),
            ("job/step/memory.high", "800\n"),
            ("job/step/task/memory.max", "max\n"),
            ("other/memory.max", "1\n"),
        ];
        assert_eq!(left("0::/job/step/task", "cgroup2", "/", &files), [800, 600, 9000]);
        assert_eq!(left("0::/", "cgroup2", "/", &files), [9000]);
    }

    #[test]
    fn version_1_has_them_also_above_what_is_mounted() {
        let files = [
            ("memory.limit_in_bytes", "9223372036854771712\n"),
            ("memory.stat", "rss 1\nhierarchical_memory_limit 1000\ntotal_rss 300\ntotal_shmem 100\n"),
            ("step/memory.limit_in_bytes", "900\n"),
        ];
        let cgroup = "5:cpu,cpuacct:/\n4:memory:/pods/one/step\n0::/";
        assert_eq!(left(cgroup, "cgroup", "/pods/one", &files), [900, 600]);
        assert!(left(cgroup, "cgroup", "/pods/two", &files).is_empty());
    }
}
