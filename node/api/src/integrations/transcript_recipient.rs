//! Restricts the recipients of transcripts that an API key without the scope `conversations:read` sends by email.
//! Invariant: such a transcript is never sent to an address that an API key could have chosen, or whose source is
//! unknown.

use crate::gateway::emails::{CONFIRM_DEVICE, address_of};
use crate::gateway::visitors::IDENTITY_DEVICE;
use actix_web::http::StatusCode;
use lettre::Address;
use node_base::http::problem::Problem;
use node_channels::mailer::address;
use node_services::app::App;
use node_services::transcript::newest;
use node_sockets::calls::sessions::SessionView;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::{Act, Whose};

/// # Errors
/// `to` is not the customer's address, or did not come from the customer, their identity proof or an agent.
pub(super) async fn check_not_chosen_by_key(app: &App, view: &SessionView, to: &Address) -> Result<(), Problem> {
    let is_to = |text: &str| address(text).as_ref() == Some(to);
    // A key could plant an address through a merge, which copies missing details from the other customer.
    let has_merges = !view.merged.is_empty();
    let is_allowed = if address_of(view).as_ref() != Some(to) {
        false
    } else if view.identity.as_ref().and_then(|identity| identity.get("email")).is_some_and(is_to) {
        true
    } else if view.attributes.visitor.get("email").is_some_and(|text| is_to(text)) {
        let (events, _) = newest(app, view).await?;
        events.iter().rev().find_map(address_change).is_some_and(|(from, device, value)| {
            let is_customers = device == IDENTITY_DEVICE || device == CONFIRM_DEVICE && !has_merges;
            value.is_some_and(is_to) && (matches!(from, Party::Agent(_)) || is_customers)
        })
    } else {
        // The visitor's page or channel reported the address.
        !has_merges
    };
    if is_allowed {
        return Ok(());
    }
    let detail = "this key can email a transcript only to an address that the customer or an agent gave: \
        add the scope conversations:read";
    Err(Problem::new(StatusCode::FORBIDDEN, detail))
}

/// The sender, the device and the new value, if the event changes the visitor's address.
fn address_change(event: &Event) -> Option<(Party, &str, Option<&str>)> {
    match &event.body {
        EventBody::Act { from, device, act: Act::Attribute { whose: Whose::Visitor, name, value }, .. }
            if name == "email" =>
        {
            Some((*from, device.as_str(), value.as_deref()))
        }
        _ => None,
    }
}
