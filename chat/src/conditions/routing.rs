//! Supplies the facts of a routing request, which routes, bots and experiments test.
//! Invariant: a page cannot forge the channel, or an email's mailbox and subject.

use super::{Value, all_hold, before_v7, holds};
use crate::desk::email_facts::is_email_fact;
use proto::model::desk::{Channel, Condition, RoutingRequest};
use proto::version::Feature;

/// Whether a conversation meets the conditions, under the rules of this format version.
pub fn matches_all(when: &[Condition], routing: &RoutingRequest, version: u16) -> bool {
    if !Feature::Conditions.is_in(version) {
        return when.iter().all(|one| before_v7::is_met(one, routing, version));
    }
    all_hold(when, |Condition { fact, test }| {
        let values = routing.facts.iter().filter(|(name, _)| name == fact).map(|(_, value)| value.as_str());
        match () {
            () if fact == "channel" => holds(test, [Value::Text(routing.channel.name())]),
            () if is_email_fact(fact) => {
                // `Re: ` must match `RE: 发票`, whose wording has no space, so a difference in case alone counts too.
                let values = values.filter(|_| routing.channel == Channel::EMAIL);
                holds(test, values.flat_map(|value| [Value::Text(value), Value::Address(value)]))
            }
            () => holds(test, values.map(Value::of)),
        }
    })
}
