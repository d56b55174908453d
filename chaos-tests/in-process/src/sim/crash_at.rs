//! Crashes a machine when it reaches a fail point in the code. `faults` starts the machine again.
//! Invariant: nothing that the machine does after this point reaches a disk or another machine.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use proto::testing::failpoints::{FailPoint, put};
use tokio::runtime::Handle;

use super::node::{Machine, host};

/// A crash that waits until a machine reaches its fail point.
pub(super) struct ArmedFailPoint {
    pub point: FailPoint,
    hit: Arc<Mutex<Option<u64>>>,
}

impl ArmedFailPoint {
    /// Crashes the machine that passes the fail point for the `times`th time, if it is one of `machines`.
    pub fn at(point: FailPoint, times: u64, machines: &[Arc<Machine>], machine_count: u64) -> ArmedFailPoint {
        let hit = Arc::new(Mutex::new(None));
        let (reached, remaining) = (hit.clone(), AtomicU64::new(times.max(1)));
        let machines = machines.to_vec();
        let on_hit = move || {
            let here = Handle::try_current().ok().map(|handle| handle.id());
            let is_here = |machine: &&Arc<Machine>| machine.runtime().map(|runtime| runtime.id()) == here;
            let Some(machine) = machines.iter().find(is_here).filter(|_| here.is_some()) else { return };
            if remaining.load(Ordering::Relaxed) == 0 || remaining.fetch_sub(1, Ordering::Relaxed) != 1 {
                return;
            }
            machine.engine().power_off_after(0);
            let others = (1..=machine_count).filter(|other| *other != machine.number).map(host);
            for other in others.chain(["clients".to_owned()]) {
                turmoil::partition(host(machine.number), other);
            }
            *reached.lock() = Some(machine.number);
        };
        put(point, Some(Box::new(on_hit)));
        ArmedFailPoint { point, hit }
    }

    /// Returns the machine that crashed at the fail point. Only the first call after the crash returns it.
    pub fn hit(&self) -> Option<u64> {
        self.hit.lock().take()
    }
}

impl Drop for ArmedFailPoint {
    fn drop(&mut self) {
        put(self.point, None);
    }
}
