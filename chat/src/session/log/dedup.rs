//! Detects duplicate sends by storing the reply to every send, per device.
//! Invariant: every retry of a send gets the original reply, with no time limit.

use crate::limits::{CIDS_CACHED_MAX, DEVICES_CACHED_MAX, PAGES_CACHED_MAX, SENDS_PER_PAGE};
use crate::outcome::ApplyError;
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, Changes, DeviceRow, PageRow, Rows, SentRow, corrupt};
use proto::ids::SessionId;
use proto::log::command::Party;
use proto::testing::mutants::Mutant;
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// The devices that have sent in one session. Devices that are not cached are stored in rows.
#[derive(Default)]
pub(crate) struct Devices {
    /// Sorted by party and name.
    #[expect(clippy::vec_box, reason = "a session may have thousands of devices, and boxes keep insertion cheap")]
    cached: Vec<Box<Device>>,
    /// The number of all devices, in memory or not.
    pub total: u32,
    bytes: usize,
}

/// One device's sends in one session.
pub(crate) struct Device {
    party: Party,
    name: String,
    pub last_n: u64,
    /// The total number of sends that have only a client message ID (`cid`) and no send number. If `cids` holds all of
    /// them, an unknown `cid` is new, and no row needs to be read.
    cid_total: u64,
    /// The sends of the last page, which is not full yet.
    page: Vec<SentRow>,
    /// Full pages, by number.
    full: BTreeMap<u64, (Vec<SentRow>, DirtyState)>,
    cids: BTreeMap<String, (SentRow, DirtyState)>,
    dirty_state: DirtyState,
    last_used: u64,
}

/// The result of looking up a send in memory.
pub(crate) enum Lookup {
    Sent(SentRow),
    New,
    /// The send is not cached, so a row must be read.
    NotCached,
}

const DEVICE_BYTES: usize = size_of::<Device>() + 64 + SENDS_PER_PAGE as usize * size_of::<SentRow>();
const CID_BYTES: usize = 128;
const PAGE_BYTES: usize = 64 + SENDS_PER_PAGE as usize * size_of::<SentRow>();

impl Devices {
    pub(crate) fn with_total(total: u32) -> Devices {
        Devices { total, ..Devices::default() }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// True if all devices are in memory, so that an unknown one has no row either.
    pub(crate) fn is_complete(&self) -> bool {
        self.cached.len() == self.total as usize
    }

    pub(crate) fn find(&self, party: Party, name: &str) -> Result<usize, usize> {
        self.cached.binary_search_by(|device| device.order(party, name))
    }

    pub(crate) fn get(&self, at: usize) -> &Device {
        &self.cached[at]
    }

    /// Loads a device from its row. The inner `Err` holds the index at which a new device belongs.
    pub(crate) fn load(
        &mut self,
        rows: &dyn Rows,
        session: SessionId,
        party: Party,
        name: &str,
    ) -> Result<Result<usize, usize>, ApplyError> {
        let at = match self.find(party, name) {
            Err(at) if !self.is_complete() => at,
            found => return Ok(found),
        };
        if Mutant::DedupeForgotten.is_on() {
            return Ok(Err(at));
        }
        let Some(device) = Device::load(rows, session, party, name)? else { return Ok(Err(at)) };
        self.cached.insert(at, Box::new(device));
        self.bytes += DEVICE_BYTES;
        Ok(Ok(at))
    }

    /// Returns the index of the device in a `slot` from [`Self::load`]. A new device is added with its first send.
    pub(crate) fn get_or_add(&mut self, slot: Result<usize, usize>, party: Party, name: &str) -> usize {
        slot.unwrap_or_else(|at| {
            self.cached.insert(at, Box::new(Device::new(party, name)));
            self.total += 1;
            self.bytes += DEVICE_BYTES;
            at
        })
    }

    /// Stores the reply to a new send.
    pub(crate) fn record(&mut self, at: usize, tick: u64, (n, cid): (u64, &str), sent: SentRow) {
        if n == 0 { self.record_cid(at, tick, cid, sent) } else { self.record_numbered(at, tick, sent) }
    }

    /// Stores the reply to the numbered send `last_n + 1`.
    fn record_numbered(&mut self, at: usize, tick: u64, sent: SentRow) {
        let device = &mut self.cached[at];
        device.dirty_state.touch();
        device.last_used = tick;
        device.last_n += 1;
        device.page.push(sent);
        if device.last_n.is_multiple_of(SENDS_PER_PAGE) {
            let page = std::mem::replace(&mut device.page, Vec::with_capacity(SENDS_PER_PAGE as usize));
            device.full.insert(device.last_n / SENDS_PER_PAGE - 1, (page, DirtyState::Dirty));
            self.bytes += PAGE_BYTES;
        }
    }

    /// Stores the reply to a new unnumbered send.
    fn record_cid(&mut self, at: usize, tick: u64, cid: &str, sent: SentRow) {
        let device = &mut self.cached[at];
        device.dirty_state.touch();
        device.last_used = tick;
        device.cid_total += 1;
        device.cids.insert(cid.to_owned(), (sent, DirtyState::Dirty));
        self.bytes += CID_BYTES + cid.len();
    }

    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        for device in &mut self.cached {
            device.save(session, out);
        }
    }

    /// Ends a checkpoint, and drops the written data from memory, except for the most recently used devices.
    pub(crate) fn saved(&mut self, written: bool) {
        for device in &mut self.cached {
            self.bytes -= device.saved(written);
        }
        let surplus = self.cached.len().saturating_sub(DEVICES_CACHED_MAX);
        if surplus == 0 {
            return;
        }
        let mut uses: Vec<u64> =
            self.cached.iter().filter(|device| device.is_clean()).map(|device| device.last_used).collect();
        uses.sort_unstable();
        let Some(oldest) = uses.get(surplus.min(uses.len()).saturating_sub(1)).copied() else { return };
        let bytes = &mut self.bytes;
        self.cached.retain(|device| {
            let keep = !device.is_clean() || device.last_used > oldest;
            if !keep {
                *bytes -= device.bytes();
            }
            keep
        });
    }
}

impl Device {
    fn new(party: Party, name: &str) -> Device {
        Device {
            party,
            name: name.to_owned(),
            last_n: 0,
            cid_total: 0,
            page: Vec::new(),
            full: BTreeMap::new(),
            cids: BTreeMap::new(),
            dirty_state: DirtyState::Clean,
            last_used: 0,
        }
    }

    pub(crate) fn load(
        rows: &dyn Rows,
        session: SessionId,
        party: Party,
        name: &str,
    ) -> Result<Option<Device>, ApplyError> {
        let Some(row) = rows::read::<DeviceRow>(rows, "device", &keys::device(session, party, name))? else {
            return Ok(None);
        };
        rows::check_counters("device", &[row.last_n, row.cids])?;
        if row.page.len() as u64 != row.last_n % SENDS_PER_PAGE {
            return Err(corrupt("device", "the page does not end at the last number"));
        }
        let mut device = Device::new(party, name);
        (device.last_n, device.cid_total, device.page) = (row.last_n, row.cids, row.page);
        Ok(Some(device))
    }

    fn order(&self, party: Party, name: &str) -> Ordering {
        self.party.cmp(&party).then_with(|| self.name.as_str().cmp(name))
    }

    /// Looks up a send in memory. If `n` is 0, `cid` identifies it.
    pub(crate) fn lookup(&self, n: u64, cid: &str) -> Lookup {
        if n == 0 {
            return match self.cids.get(cid) {
                Some((sent, _)) => Lookup::Sent(*sent),
                None if self.cids.len() as u64 == self.cid_total => Lookup::New,
                None => Lookup::NotCached,
            };
        }
        if n > self.last_n {
            return Lookup::New;
        }
        let (page, index) = ((n - 1) / SENDS_PER_PAGE, ((n - 1) % SENDS_PER_PAGE) as usize);
        if page == self.last_n / SENDS_PER_PAGE {
            return Lookup::Sent(self.page[index]);
        }
        self.full.get(&page).map_or(Lookup::NotCached, |(page, _)| Lookup::Sent(page[index]))
    }

    /// Returns the stored reply to a duplicate send, or `None` if the send is new.
    pub(crate) fn sent(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        n: u64,
        cid: &str,
    ) -> Result<Option<SentRow>, ApplyError> {
        match self.lookup(n, cid) {
            Lookup::Sent(sent) => Ok(Some(sent)),
            Lookup::New => Ok(None),
            Lookup::NotCached if n == 0 => rows::read(rows, "cid", &keys::cid(session, self.party, &self.name, cid)),
            Lookup::NotCached => {
                let (number, index) = ((n - 1) / SENDS_PER_PAGE, ((n - 1) % SENDS_PER_PAGE) as usize);
                let key = keys::page(session, self.party, &self.name, number);
                let page: Option<PageRow> = rows::read(rows, "page", &key)?;
                let sent = page.as_ref().and_then(|page| page.sent.get(index));
                sent.copied().map(Some).ok_or_else(|| corrupt("page", "a page below the last number is missing"))
            }
        }
    }

    fn is_clean(&self) -> bool {
        self.dirty_state.is_clean()
    }

    fn bytes(&self) -> usize {
        let cids: usize = self.cids.keys().map(|cid| CID_BYTES + cid.len()).sum();
        DEVICE_BYTES + PAGE_BYTES * self.full.len() + cids
    }

    fn save(&mut self, session: SessionId, out: &mut Changes) {
        if !self.dirty_state.begin() {
            return;
        }
        let row = DeviceRow { last_n: self.last_n, cids: self.cid_total, page: self.page.clone() };
        rows::save(out, keys::device(session, self.party, &self.name), &row);
        for (number, (page, dirty_state)) in &mut self.full {
            if dirty_state.begin() {
                let key = keys::page(session, self.party, &self.name, *number);
                rows::save(out, key, &PageRow { sent: page.clone() });
            }
        }
        for (cid, (sent, dirty_state)) in &mut self.cids {
            if dirty_state.begin() {
                rows::save(out, keys::cid(session, self.party, &self.name, cid), sent);
            }
        }
    }

    /// Ends the checkpoint, and returns the number of bytes that were freed.
    fn saved(&mut self, written: bool) -> usize {
        self.dirty_state.end(written);
        let before = self.bytes();
        let mut surplus = self.full.len().saturating_sub(PAGES_CACHED_MAX);
        self.full.retain(|_, (_, dirty_state)| {
            dirty_state.end(written);
            let evict = surplus > 0 && dirty_state.is_clean();
            surplus -= usize::from(evict);
            !evict
        });
        let mut surplus = self.cids.len().saturating_sub(CIDS_CACHED_MAX);
        self.cids.retain(|_, (_, dirty_state)| {
            dirty_state.end(written);
            let evict = surplus > 0 && dirty_state.is_clean();
            surplus -= usize::from(evict);
            !evict
        });
        before - self.bytes()
    }
}
