//! Keeps several batches of an import in flight, so that the cluster works while a batch waits for its commits.
//! Invariant: all items of a customer or a conversation use one lane at a time, and a lane has one batch in flight. So
//! they are stored in order.

use crate::batch::{Item, Stored};
use crate::hash;
use anyhow::anyhow;
use std::thread::JoinHandle;

/// The number of lanes is small, because live messages wait behind the import's commands.
pub const LANES: usize = 3;

#[derive(Default)]
pub struct Lane {
    /// The items of the next batch, and their size.
    pub items: Vec<Item>,
    pub bytes: usize,
    in_flight: Option<JoinHandle<anyhow::Result<Stored>>>,
}

impl Lane {
    /// Waits for the batch in flight, and returns its result.
    pub fn finish(&mut self) -> anyhow::Result<Stored> {
        let Some(thread) = self.in_flight.take() else { return Ok(Stored::default()) };
        thread.join().map_err(|_| anyhow!("sending a batch failed"))?
    }

    /// Runs `send` in the background. Call [`Lane::finish`] first.
    pub fn start(&mut self, send: impl FnOnce() -> anyhow::Result<Stored> + Send + 'static) -> anyhow::Result<()> {
        assert!(self.in_flight.is_none(), "a lane has one batch in flight");
        self.in_flight = Some(std::thread::Builder::new().spawn(send)?);
        Ok(())
    }
}

pub fn lane_of(item: &Item) -> usize {
    let id = item.customer.as_ref().map(|one| &one.id).or(item.conversation.as_ref().map(|one| &one.id));
    id.map_or(0, |id| (hash(id) % LANES as u128) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::{Conversation, Customer};
    use std::collections::BTreeSet;

    #[test]
    fn customers_are_spread_over_lanes_and_each_stays_in_one() {
        let lane = |customer: u32, conversation: u32| {
            lane_of(&Item {
                customer: Some(Customer { id: customer.to_string(), ..Customer::default() }),
                conversation: Some(Conversation { id: conversation.to_string(), ..Conversation::default() }),
                ..Item::default()
            })
        };
        assert_eq!((0..100).map(|id| lane(id, 1)).collect::<BTreeSet<_>>().len(), LANES);
        assert_eq!((0..100).map(|id| lane(1, id)).collect::<BTreeSet<_>>().len(), 1);
    }

    #[test]
    fn result_of_each_batch_is_returned_once() {
        let mut lane = Lane::default();
        lane.start(|| Ok(Stored { sessions: vec![None], ..Stored::default() })).unwrap();
        assert_eq!(lane.finish().unwrap().sessions.len(), 1);
        lane.start(|| Err(anyhow!("down"))).unwrap();
        assert_eq!(lane.finish().unwrap_err().to_string(), "down");
        assert!(lane.finish().is_ok());
    }
}
