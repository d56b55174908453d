//! An Everdesk plug-in. To build it, run `rustup target add wasm32-unknown-unknown` and `cargo build --release`.

use everdesk_plugin::{Action, Input, Output, Result};

everdesk_plugin::export!(run);

fn run(input: &Input) -> Result<Output> {
    let text = input.text().to_lowercase();

    // Label conversations in which the visitor writes "urgent".
    if input.event["from"]["kind"] == "visitor" && text.contains("urgent") {
        return Ok(Action::Label("urgent".into()).into());
    }

    // As a step of a bot, answer questions about coupons.
    if input.question.is_some() && text.contains("coupon") {
        let code = input.config("code").unwrap_or("WELCOME10");
        return Ok(Action::Answer(format!("Use the code {code} at checkout.")).into());
    }

    Ok(Output::default())
}
