//! The memory limit of the container in which this process runs.

use std::fs;
use std::path::Path;

/// A limit of at least this many bytes is how control groups of version 1 say "unlimited".
const UNLIMITED: u64 = 1 << 60;

/// Returns the lowest memory limit of this process's control groups, in bytes. One beyond the
/// address space is no limit.
pub(crate) fn limit() -> Option<usize> {
    limit_below(Path::new("/"))
}

/// Reads the limits of control groups, version 2 and 1, in a file system with this root.
fn limit_below(root: &Path) -> Option<usize> {
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).ok()?;
    groups
        .lines()
        .filter_map(|line| group_limit(root, line))
        .min()
        .filter(|limit| *limit < UNLIMITED)
        .and_then(|limit| usize::try_from(limit).ok())
}

/// Reads the limit for one line of `/proc/self/cgroup`, which has the form `id:controllers:path`.
fn group_limit(root: &Path, line: &str) -> Option<u64> {
    let mut fields = line.splitn(3, ':').skip(1);
    let controllers = fields.next()?;
    let path = fields.next()?;

    // Version 2 lists no controllers.
    let (mount, file) = if controllers.is_empty() {
        ("sys/fs/cgroup", "memory.max")
    } else if controllers.split(',').any(|name| name == "memory") {
        ("sys/fs/cgroup/memory", "memory.limit_in_bytes")
    } else {
        return None;
    };

    // The groups above a group limit it, too. A container may be shown its path on the host, which
    // does not exist inside it. Its limit is then at the root of the mount.
    Path::new(path.trim_start_matches('/'))
        .ancestors()
        .filter_map(|group| {
            let limit = fs::read_to_string(root.join(mount).join(group).join(file)).ok()?;
            limit.trim().parse().ok()
        })
        .min()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes files below a new root, and reads the limit there.
    fn limit_of(files: &[(&str, &str)]) -> Option<usize> {
        let root = tempfile::tempdir().unwrap();
        for (path, content) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        limit_below(root.path())
    }

    #[test]
    fn the_lowest_limit_of_all_groups_counts() {
        let files = [
            ("proc/self/cgroup", "0::/pods/shop\n"),
            ("sys/fs/cgroup/pods/shop/memory.max", "max\n"),
            ("sys/fs/cgroup/pods/memory.max", "268435456\n"),
            ("sys/fs/cgroup/memory.max", "536870912\n"),
        ];
        assert_eq!(limit_of(&files), Some(268_435_456));
        assert_eq!(limit_of(&files[..2]), None);
    }

    #[test]
    fn a_container_that_sees_its_host_path_finds_its_limit_at_the_root() {
        let groups = "5:cpu:/docker/1\n4:hugetlb,memory:/docker/1\n0::/\n";
        let limit = "sys/fs/cgroup/memory/memory.limit_in_bytes";
        let of = |bytes| limit_of(&[("proc/self/cgroup", groups), (limit, bytes)]);
        assert_eq!(of("83886080\n"), Some(83_886_080));
        assert_eq!(of("9223372036854771712\n"), None);
    }

    #[test]
    fn there_is_no_limit_outside_of_control_groups() {
        assert_eq!(limit_of(&[]), None);
    }
}
