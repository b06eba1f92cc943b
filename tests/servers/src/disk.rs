//! A disk that can be full.

use std::fs::File;
use std::io::{BufWriter, copy, repeat};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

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
        static MOUNTED: AtomicU32 = AtomicU32::new(0);
        let number = MOUNTED.fetch_add(1, Ordering::Relaxed);
        let name = format!("session-disk-{}-{number}", std::process::id());
        let folder = std::env::temp_dir().join(name);
        std::fs::create_dir_all(&folder).unwrap();
        let folder = folder.to_str().unwrap().to_owned();
        let is_root = Command::new("id").arg("-u").output().unwrap().stdout == b"0\n";
        let as_root = if is_root { "" } else { "sudo -n " };
        let options = format!("-t tmpfs -o size={size},mode=777 session-disk");
        mount(as_root, &options, &folder);
        let unmount = format!("cat >/dev/null; {as_root}umount -l {folder}; rmdir {folder}");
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
        std::fs::remove_file(self.path("filler")).unwrap();
    }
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
