//! Disks that can be full, or lose power.

use std::fs::{self, File};
use std::io::{BufWriter, copy, repeat};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::process::until;

/// A small file system, which is gone when this is dropped or this process ends.
#[derive(Debug)]
pub struct SmallDisk {
    folder: String,
    as_root: &'static str,
    end: Child,
}

impl SmallDisk {
    /// Mounts one of this size, such as `1m`.
    pub fn mount(size: &str) -> Self {
        Self::mount_with(|_| format!("-t tmpfs -o size={size},mode=777 session-disk"))
    }

    /// Mounts with the arguments that `prepare` returns. It gets the path for an image.
    fn mount_with(prepare: impl FnOnce(&str) -> String) -> Self {
        static MOUNTED: AtomicU32 = AtomicU32::new(0);
        let number = MOUNTED.fetch_add(1, Ordering::Relaxed);
        let name = format!("session-disk-{}-{number}", std::process::id());
        let folder = std::env::temp_dir().join(name);
        fs::create_dir_all(&folder).unwrap();
        let folder = folder.to_str().unwrap().to_owned();
        let is_root = Command::new("id").arg("-u").output().unwrap().stdout == b"0\n";
        let as_root = if is_root { "" } else { "sudo -n " };

        let image = image(&folder);
        mount(as_root, &prepare(&image), &folder);

        let remove = format!("rmdir {folder}; rm -f {image}");
        let unmount = format!("cat >/dev/null; {as_root}umount -l {folder}; {remove}");
        let end = Command::new("sh")
            .args(["-c", &unmount])
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        Self {
            folder,
            as_root,
            end,
        }
    }

    /// The path of a file on it.
    pub fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.folder)
    }

    /// Gives it another size.
    pub fn resize(&self, size: &str) {
        mount(
            self.as_root,
            &format!("-o remount,size={size}"),
            &self.folder,
        );
    }

    /// Fills it up.
    pub fn fill(&self) {
        let mut writer = BufWriter::new(File::create(self.path("filler")).unwrap());
        assert!(copy(&mut repeat(0), &mut writer).is_err());
        // What is left in the buffer does not fit, either.
        let _ = writer.into_parts();
    }

    /// Frees the space again.
    pub fn empty(&self) {
        fs::remove_file(self.path("filler")).unwrap();
    }
}

/// A small ext4 file system on a loop device, which has only what the system has written to it.
#[derive(Debug)]
pub struct BlockDisk(SmallDisk);

impl BlockDisk {
    /// The file system's journal is not committed by a timer during a test.
    const OPTIONS: &str = "-t ext4 -o loop,commit=600";

    /// Mounts an empty one.
    pub fn mount() -> Self {
        Self(SmallDisk::mount_with(|image| {
            File::create(image).unwrap().set_len(64 << 20).unwrap();
            let mut format = Command::new("/sbin/mkfs.ext4");
            format.args(["-q", "-b", "4096", "-E", "root_owner", image]);
            assert!(format.status().unwrap().success());
            format!("{} {image}", Self::OPTIONS)
        }))
    }

    /// The path of a file on it.
    pub fn path(&self, name: &str) -> String {
        self.0.path(name)
    }

    /// Mounts a copy of the device, without what is still in the system's cache.
    #[must_use]
    pub fn after_power_cut(&self) -> Self {
        Self(SmallDisk::mount_with(|copy| {
            // The copy must show one instant, so it is repeated if the device was used meanwhile.
            let is_copied = until(|| {
                let before = self.counters();
                fs::copy(image(&self.0.folder), copy).unwrap();
                self.counters() == before
            });
            assert!(is_copied, "the disk is never idle");
            format!("{} {copy}", Self::OPTIONS)
        }))
    }

    /// The number of times that the device was told to flush its cache.
    pub fn flushes(&self) -> u64 {
        self.counters().into_iter().nth(15).unwrap()
    }

    /// The fields of <https://docs.kernel.org/block/stat.html>.
    fn counters(&self) -> Vec<u64> {
        let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap();
        let folder = format!(" {} ", self.0.folder);
        let mount = mounts.lines().find(|mount| mount.contains(&folder));
        let device = mount.unwrap().split(' ').nth(2).unwrap();

        let counters = fs::read_to_string(format!("/sys/dev/block/{device}/stat")).unwrap();
        let counters = counters.split_whitespace();
        counters.map(|counter| counter.parse().unwrap()).collect()
    }
}

fn image(folder: &str) -> String {
    format!("{folder}.img")
}

fn mount(as_root: &str, options: &str, folder: &str) {
    let mount = format!("{as_root}mount {options} {folder}");
    let mounted = Command::new("sh").args(["-c", &mount]).status().unwrap();
    assert!(
        mounted.success(),
        "no small file system can be mounted: run as root, or let sudo mount without a password"
    );
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        self.end.stdin = None;
        let _ = self.end.wait();
    }
}
