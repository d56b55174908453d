//! The body and seeds of the fuzz target `flow_value`.

use crate::{Prompt, ValueType};

const OLD_VALUE: &str = "48213";

/// Reads the bytes as a visitor's reply to each kind of prompt, as a question, and as a correction.
/// # Panics
/// A value is not one line or not among the choices, or a correction repeats the old value.
pub fn run(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let named = |attribute: &str| Prompt { attribute: attribute.to_owned(), ..Prompt::default() };
    let typed = |value_type| Prompt { value_type: Some(value_type), ..named("value") };
    let prompts = [
        typed(ValueType::OrderNumber),
        typed(ValueType::Phone),
        typed(ValueType::Email),
        named("order_number"),
        named("reason"),
        Prompt { choices: ["Refund", "Store credit", "换货"].map(str::to_owned).into(), ..named("wish") },
    ];
    for prompt in prompts {
        let correction = prompt.correction(OLD_VALUE, &text);
        assert_ne!(correction.as_deref(), Some(OLD_VALUE));
        for value in [prompt.value_in_reply(&text), prompt.value_in_question(&text), correction].into_iter().flatten() {
            assert!(!value.trim().is_empty() && !value.contains(char::is_control), "{value:?}");
            assert!(prompt.choices.is_empty() || prompt.choices.contains(&value), "{value:?}");
        }
    }
}

pub fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "not 48213, it's #48214 from 2026-12-03 for $149.99",
        "AB 4821 3377",
        "订单号是４８２１４，电话 +86 (138) 0013-8000。",
        "mia@example.com was a typo: Mia.K@example.org.",
        "I don't want a refund or 换货, just store credit",
    ];
    seeds.map(Vec::from).into()
}
