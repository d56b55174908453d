//! Sends batches to a node.
//! Invariant: a refusal ends the import only if the node refuses a batch without items too.

use crate::api::{Answer, Api, required};
use crate::batch::{Batch, Item, Rejected, Stored};

const PATH: &str = "/v1/imports";
pub const BYTES: (&str, &str) = ("content-type", "application/octet-stream");

pub fn post(api: &Api, batch: &Batch) -> anyhow::Result<Stored> {
    store(batch, &|batch| try_post(api, batch))
}

pub fn try_post(api: &Api, batch: &Batch) -> Answer {
    api.send("POST", PATH, &[BYTES], &serde_json::to_vec(batch)?)
}

/// A proxy can refuse a batch for its size or for one text. Halving the batch finds the items at fault.
fn store(batch: &Batch, send: &impl Fn(&Batch) -> Answer) -> anyhow::Result<Stored> {
    let refusal = match send(batch)? {
        Err(refusal) if !batch.items.is_empty() => refusal,
        answer => return Ok(serde_json::from_value(required(PATH, Ok(answer))?)?),
    };
    let with = |items: &[Item]| store(&Batch { items: items.to_vec(), ..batch.clone() }, send);
    if let [item] = batch.items.as_slice() {
        with(&[])?;
        let lines = item.messages.iter().map(|piece| piece.line).chain([item.line]);
        let rejected = lines.map(|line| Rejected { line, cause: format!("the server refused it: {}", refusal.detail) });
        return Ok(Stored { sessions: vec![None], rejected: rejected.collect(), ..Stored::default() });
    }
    let mut all = Stored::default();
    for half in batch.items.chunks(batch.items.len().div_ceil(2)) {
        let stored = with(half)?;
        all.sessions.extend(stored.sessions);
        all.rejected.extend(stored.rejected);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Refusal;
    use serde_json::json;

    #[test]
    fn refused_batch_costs_only_the_item_at_fault() {
        let batch = Batch { items: (1..=5).map(|line| Item { line, ..Item::default() }).collect(), ..Batch::default() };
        let refusal = || Ok(Err(Refusal { status: 403, detail: "status 403".into() }));
        let send = |batch: &Batch| match batch.items.iter().any(|item| item.line == 3) {
            true => refusal(),
            false => Ok(Ok(json!({ "sessions": vec!["a"; batch.items.len()], "rejected": [] }))),
        };
        let stored = store(&batch, &send).unwrap();
        assert_eq!(json!(stored.sessions), json!(["a", "a", null, "a", "a"]));
        assert_eq!(stored.rejected, [Rejected { line: 3, cause: "the server refused it: status 403".into() }]);
        assert!(store(&batch, &|_| refusal()).is_err(), "a key without its scope ends the import");
    }
}
