//! Describes where a data directory is physically stored, so that a node can recognize a copy of it.
//! Invariant: no value changes with a reboot, a remount or a container restart. A value that might is left out.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::UNIX_EPOCH;

const BTRFS: u32 = 0x9123_683E;
const ZFS: u32 = 0x2FC1_2FC1;
/// The file systems that keep inode numbers and birth times: Btrfs, ZFS, ext4, XFS, F2FS, NFS, CephFS, tmpfs and
/// overlayfs. Others, such as FUSE and SMB, can generate them at each mount.
const STABLE_FILE_SYSTEMS: [u32; 9] =
    [BTRFS, ZFS, 0xEF53, 0x5846_5342, 0xF2F5_2010, 0x6969, 0x00C3_6400, 0x0102_1994, 0x794C_7630];
/// The files in a block device's sysfs directory that identify it, for device mapper, NVMe, SCSI and virtio.
const DEVICE_IDS: [&str; 4] = ["dm/uuid", "wwid", "device/wwid", "serial"];

/// Returns the values that identify `dir` and its volume, by name. Each value is one line. Unknown values are omitted.
#[must_use]
pub fn origin_of(dir: &Path) -> BTreeMap<&'static str, String> {
    // A node never replaces this file, but changes it so often that rsync does not skip it.
    let anchor = dir.join(crate::watermark_file::FILE_NAME);
    let (Ok(file), Ok(system)) = (std::fs::metadata(&anchor), rustix::fs::statfs(&anchor)) else {
        return BTreeMap::new();
    };
    let (major, minor) = (rustix::fs::major(file.dev()), rustix::fs::minor(file.dev()));
    let mut origin = device_ids(Path::new(&format!("/sys/dev/block/{major}:{minor}")));
    let kind = system.f_type as u32;
    if STABLE_FILE_SYSTEMS.contains(&kind) {
        origin.insert("inode", file.ino().to_string());
        let birth = file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        origin.extend(birth.filter(|birth| !birth.is_zero()).map(|birth| ("birth", birth.as_nanos().to_string())));
    }
    // Btrfs and ZFS snapshots keep their inodes but get a new file system ID. Other file systems may have no stable ID:
    // XFS, for example, derives it from the device number.
    if [BTRFS, ZFS].contains(&kind) {
        origin.extend(rustix::fs::statvfs(&anchor).ok().map(|volume| ("fsid", volume.f_fsid.to_string())));
    }
    origin
}

fn device_ids(device: &Path) -> BTreeMap<&'static str, String> {
    let disk = if device.join("partition").exists() { device.join("..") } else { device.to_owned() };
    let read = |name: &'static str| {
        let text = std::fs::read_to_string(disk.join(name)).ok()?;
        let id = text.split_whitespace().collect::<Vec<_>>().join(" ");
        (!id.is_empty()).then_some((name, id))
    };
    DEVICE_IDS.into_iter().filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origin_survives_writes_and_renames_but_not_a_copy() {
        let root = tempfile::tempdir().unwrap();
        let [first, renamed, copy] = ["first", "renamed", "copy"].map(|name| root.path().join(name));
        assert!(origin_of(&first).is_empty());
        let marks = crate::Watermarks::open(&first).unwrap();
        let origin = origin_of(&first);
        marks.admit(proto::ids::ReplicaId(1), 1).unwrap();
        std::fs::rename(&first, &renamed).unwrap();
        crate::Watermarks::open(&renamed).unwrap();
        assert_eq!(origin_of(&renamed), origin);

        std::fs::create_dir(&copy).unwrap();
        std::fs::copy(renamed.join("watermarks"), copy.join("watermarks")).unwrap();
        assert_ne!(origin_of(&copy)["inode"], origin["inode"]);
    }

    #[test]
    fn a_partition_has_the_ids_of_its_disk() {
        let disk = tempfile::tempdir().unwrap();
        std::fs::create_dir(disk.path().join("p1")).unwrap();
        for (file, text) in [("wwid", "t10.ATA   disk 7\n"), ("serial", "\n"), ("p1/partition", "1\n")] {
            std::fs::write(disk.path().join(file), text).unwrap();
        }
        let expected = BTreeMap::from([("wwid", "t10.ATA disk 7".to_owned())]);
        assert_eq!(device_ids(disk.path()), expected);
        assert_eq!(device_ids(&disk.path().join("p1")), expected);
    }
}
