//! The manifest of a backup, with its checksum. Invariant: a manifest that was changed is not accepted.

use super::chunk::{hash_of, is_name};
use super::manifest_file::{self, PART_BYTES};
use super::objects::ArchiveCopy;
use super::{BackupError, BackupLocation};
use at_rest::{Key, KeyId, MasterKeys};
use proto::ids::{ClusterId, NodeId, ShardId};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// The format of a plain backup.
pub const FORMAT: u16 = 1;
/// The format of an encrypted backup.
const FORMAT_ENCRYPTED: u16 = 2;
/// The format of a backup with archive objects or a manifest in parts, and the newest that this build can read.
pub const FORMAT_ARCHIVE: u16 = 3;

/// One backup of a whole cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    pub format: u16,
    /// Begins with the time of the backup, so that ids sort by age.
    pub id: String,
    pub started_ms: u64,
    pub finished_ms: u64,
    /// The version of the program that made the backup.
    pub everdesk: String,
    /// The cluster's active format version at the time of the backup.
    pub cluster_version: u16,
    pub cluster: ClusterId,
    /// The cluster's name for operators. It stays the same when the cluster is restored.
    pub name: ClusterId,
    pub shards: u32,
    /// The data shards, then the meta group, which is read last and therefore has everything that they refer to.
    pub groups: Vec<Group>,
    /// `None` if the backup contains no archive objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveCopy>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<Encrypted>,
}

/// Marks a backup whose chunks are encrypted. The manifest stays readable, so that listing and pruning need no key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Encrypted {
    pub master_key: KeyId,
    /// Authenticates the other fields of the manifest.
    hmac: String,
}

/// The rows of one group at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    pub shard: ShardId,
    /// The node that led the group.
    pub node: NodeId,
    /// Term and index of the last log entry that the rows contain.
    pub term: u64,
    pub index: u64,
    /// The running hash that `everdesk status --json` shows; `None` for the meta group.
    pub state_hash: Option<String>,
    pub rows: u64,
    pub bytes: u64,
    /// SHA-256 over the names of the chunks.
    pub hash: String,
    pub chunks: Vec<ChunkRef>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChunkRef {
    pub name: String,
    pub rows: u64,
    pub bytes: u64,
}

/// The stored form of a manifest.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Sealed {
    manifest: Manifest,
    /// SHA-256 of the manifest in the form that this program writes.
    sha256: String,
}

/// The only field that every format has.
#[derive(Deserialize)]
struct AnySealed {
    manifest: AnyManifest,
}

#[derive(Deserialize)]
struct AnyManifest {
    format: u64,
}

/// The id of a backup that begins now.
/// # Errors
/// `Invalid`: the system provides no random bytes, or the clock is wrong.
pub fn new_id(now_ms: u64) -> Result<String, BackupError> {
    let mut random = [0; 4];
    getrandom::fill(&mut random)
        .map_err(|error| BackupError::Invalid(format!("cannot generate random numbers: {error}")))?;
    let now = i64::try_from(now_ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    let now = now.ok_or_else(|| BackupError::Invalid("the clock is wrong".into()))?;
    Ok(format!("{}-{}", now.strftime("%Y%m%dT%H%M%SZ"), hex::encode(random)))
}

fn seal(manifest: &Manifest) -> String {
    hex::encode(Sha256::digest(serde_json::to_vec(manifest).expect("a manifest is plain data")))
}

impl Manifest {
    /// Records that the chunks are encrypted with `master`.
    pub fn sign(&mut self, master: &Key) {
        (self.format, self.encryption) = (self.format.max(FORMAT_ENCRYPTED), None);
        let hmac = master.mac("everdesk manifest", &serde_json::to_vec(self).expect("a manifest is plain data"));
        self.encryption = Some(Encrypted { master_key: master.id(), hmac });
    }

    /// Returns the key of the chunks, or `None` if the backup is not encrypted.
    /// # Errors
    /// `Key`: it is not among `masters`. `Damaged`: someone without the key has changed the manifest.
    pub fn key(&self, masters: &MasterKeys) -> Result<Option<Key>, BackupError> {
        let Some(encrypted) = &self.encryption else { return Ok(None) };
        let master = masters.find(encrypted.master_key, &format!("backup {}", self.id))?;
        let mut signed = self.clone();
        signed.sign(master);
        if signed != *self {
            return Err(BackupError::Damaged(format!("the manifest of {} is damaged: its HMAC is wrong", self.id)));
        }
        Ok(Some(master.clone()))
    }

    /// # Errors
    /// `Location`.
    pub async fn write(&self, place: &BackupLocation) -> Result<(), BackupError> {
        Box::pin(manifest_file::write(place, &self.id, self.sealed(), PART_BYTES)).await
    }

    /// The stored form, with its checksum.
    pub fn sealed(&self) -> Vec<u8> {
        let sealed = Sealed { manifest: self.clone(), sha256: seal(self) };
        serde_json::to_vec(&sealed).expect("a manifest is plain data")
    }

    /// # Errors
    /// `Damaged`: missing, changed, or written by a newer program. `Location`.
    pub async fn read(place: &BackupLocation, id: &str) -> Result<Manifest, BackupError> {
        Manifest::parse(id, &Box::pin(manifest_file::read(place, id)).await?)
    }

    /// Reads the stored form of the manifest `id`.
    /// # Errors
    /// `Damaged`: changed, or written by a newer program.
    pub fn parse(id: &str, bytes: &[u8]) -> Result<Manifest, BackupError> {
        let damaged = |reason: String| BackupError::Damaged(format!("the manifest of {id} is damaged: {reason}"));
        let any = serde_json::from_slice::<AnySealed>(bytes).map_err(|error| damaged(error.to_string()))?;
        let format = any.manifest.format;
        if format > u64::from(FORMAT_ARCHIVE) {
            let text = format!(
                "backup {id} has format {format}, but this build reads up to {FORMAT_ARCHIVE}: use a newer version of Everdesk"
            );
            return Err(BackupError::Damaged(text));
        }
        let Sealed { manifest, sha256 } = serde_json::from_slice(bytes).map_err(|error| damaged(error.to_string()))?;
        if seal(&manifest) != sha256 {
            return Err(damaged("its checksum is wrong".into()));
        }
        manifest.check(id).map_err(damaged)?;
        Ok(manifest)
    }

    /// Checks that the manifest is consistent, which a correct checksum does not prove.
    fn check(&self, id: &str) -> Result<(), String> {
        if self.id != id {
            return Err(format!("it belongs to backup {}", self.id));
        }
        let mut shards: Vec<u32> = self.groups.iter().map(|group| group.shard.0).collect();
        shards.sort_unstable();
        if !shards.into_iter().eq(0..=self.shards) {
            return Err("groups are missing".into());
        }
        let sum = |sizes: (u64, u64), group: &Group| {
            Some((sizes.0.checked_add(group.rows)?, sizes.1.checked_add(group.bytes)?))
        };
        if self.groups.iter().try_fold((0, 0), sum).is_none() {
            return Err("its group sizes are out of range".into());
        }
        if self.archive.as_ref().is_some_and(|archive| !archive.has_valid_names()) {
            return Err("an archive object has an invalid name".into());
        }
        for group in &self.groups {
            let rows = group.chunks.iter().try_fold(0_u64, |sum, chunk| sum.checked_add(chunk.rows));
            let names = group.chunks.iter().map(|chunk| chunk.name.as_str());
            if rows != Some(group.rows) || hash_of(names) != group.hash {
                return Err(format!("the chunks of {} do not match the group's hash or totals", group.shard));
            }
            if !group.chunks.iter().all(|chunk| is_name(&chunk.name)) {
                return Err(format!("a chunk of {} has an invalid name", group.shard));
            }
        }
        Ok(())
    }

    /// Every chunk with the shard that it belongs to.
    pub fn chunks(&self) -> impl Iterator<Item = (ShardId, &ChunkRef)> {
        self.groups.iter().flat_map(|group| group.chunks.iter().map(move |chunk| (group.shard, chunk)))
    }

    /// The names of the lists of archive objects.
    pub fn lists(&self) -> impl Iterator<Item = &String> {
        self.archive.iter().flat_map(|archive| &archive.lists)
    }

    pub fn bytes(&self) -> u64 {
        self.groups.iter().map(|group| group.bytes).sum()
    }

    pub fn rows(&self) -> u64 {
        self.groups.iter().map(|group| group.rows).sum()
    }
}

/// The ids of all backups, oldest first.
/// # Errors
/// `Location`.
pub async fn ids(place: &BackupLocation) -> Result<Vec<String>, BackupError> {
    let names = place.list("manifests/").await?;
    let mut ids: Vec<String> = names.iter().filter_map(|name| name.strip_suffix(".json")).map(str::to_owned).collect();
    ids.sort_unstable();
    Ok(ids)
}

/// The names of the clusters that have a readable backup at this location.
/// # Errors
/// `Location`.
pub async fn cluster_names(place: &BackupLocation) -> Result<BTreeSet<ClusterId>, BackupError> {
    let mut names = BTreeSet::new();
    for id in ids(place).await? {
        // A damaged backup must not prevent restoring another one, or deleting it.
        if let Ok(manifest) = Manifest::read(place, &id).await {
            names.insert(manifest.name);
        }
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> Manifest {
        let chunk = ChunkRef { name: "ab".repeat(32), rows: 3, bytes: 70 };
        let group = |shard| Group {
            shard: ShardId(shard),
            node: NodeId(1),
            term: 2,
            index: 9,
            state_hash: None,
            rows: 3,
            bytes: 70,
            hash: hash_of([chunk.name.as_str()].into_iter()),
            chunks: vec![chunk.clone()],
        };
        let (cluster, name) = (ClusterId(7), ClusterId(7));
        let everdesk = "0.1.0".to_owned();
        let id = "20251121T000000Z-00000000".to_owned();
        let groups = vec![group(1), group(0)];
        Manifest {
            archive: None,
            encryption: None,
            format: FORMAT,
            id,
            started_ms: 1,
            finished_ms: 2,
            everdesk,
            cluster_version: 1,
            cluster,
            name,
            shards: 1,
            groups,
        }
    }

    #[test]
    fn an_encrypted_manifest_cannot_be_changed_without_its_key() {
        let (mut signed, masters) = (manifest(), MasterKeys(vec![Key::generate()]));
        signed.sign(&masters.0[0]);
        let key =
            |manifest: &Manifest, masters| Manifest::parse(&manifest.id, &manifest.sealed()).unwrap().key(masters);
        let none = MasterKeys::default();
        assert!(matches!(key(&signed, &masters), Ok(Some(_))));
        assert!(matches!(key(&signed, &none), Err(BackupError::Key(_))));
        signed.started_ms += 1;
        assert!(matches!(key(&signed, &masters), Err(BackupError::Damaged(_))));
    }

    #[tokio::test]
    async fn manifest_round_trips_and_changes_are_detected() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        let manifest = manifest();
        manifest.write(&place).await.unwrap();
        assert_eq!(Manifest::read(&place, &manifest.id).await.unwrap(), manifest);
        assert_eq!(ids(&place).await.unwrap(), std::slice::from_ref(&manifest.id));
        let file = dir.path().join("manifests").join(format!("{}.json", manifest.id));
        let text = std::fs::read_to_string(&file).unwrap();
        for (from, to) in [
            ("\"index\":9", "\"index\":8"),
            ("\"rows\":3", "\"rows\":4"),
            ("{", "["),
            ("\"shard\":\"g1\"", "\"shard\":\"g2\""),
        ] {
            std::fs::write(&file, text.replacen(from, to, 1)).unwrap();
            assert!(matches!(Manifest::read(&place, &manifest.id).await, Err(BackupError::Damaged(_))), "{from}");
        }
        std::fs::write(&file, text.replacen("\"format\":1", "\"format\":4", 1)).unwrap();
        let message = Manifest::read(&place, &manifest.id).await.unwrap_err().to_string();
        assert!(message.contains("use a newer version"), "{message}");
    }

    #[tokio::test]
    async fn cluster_names_count_a_restored_cluster_once_and_skip_damage() {
        let dir = tempfile::tempdir().unwrap();
        let place = BackupLocation::open(dir.path().to_str().unwrap(), true).unwrap();
        for (at_ms, cluster, name) in [(1_000, 7, 7), (2_000, 8, 7), (3_000, 9, 9)] {
            let id = new_id(at_ms).unwrap();
            let manifest = Manifest { id, cluster: ClusterId(cluster), name: ClusterId(name), ..manifest() };
            manifest.write(&place).await.unwrap();
        }
        place.put(&format!("manifests/{}.json", new_id(0).unwrap()), b"{".to_vec()).await.unwrap();
        assert_eq!(cluster_names(&place).await.unwrap(), BTreeSet::from([ClusterId(7), ClusterId(9)]));
    }

    /// The fuzz target `backup_manifest` found that such sizes overflowed the sums in `everdesk backup list`.
    #[test]
    fn overflowing_sizes_are_reported_as_damage() {
        let mut many_bytes = manifest();
        many_bytes.groups.iter_mut().for_each(|group| group.bytes = u64::MAX);
        let mut many_rows = manifest();
        for group in &mut many_rows.groups {
            group.rows = u64::MAX;
            group.chunks[0].rows = u64::MAX;
        }
        for manifest in [many_bytes, many_rows] {
            let read = Manifest::parse(&manifest.id, &manifest.sealed());
            assert!(matches!(read, Err(BackupError::Damaged(_))), "{read:?}");
        }
    }

    #[test]
    fn backup_names_sort_by_age() {
        let (a, b) = (new_id(1_763_700_000_000).unwrap(), new_id(1_763_700_001_000).unwrap());
        assert!(a < b && a.starts_with("20251121T"), "{a} {b}");
    }
}
