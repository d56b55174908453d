//! Removes what shop templates put around a product: the labels and copies of its price, counters and controls.
//! Invariant: a price stays in the section of its product.

use crate::import::document::{Part, Parts};
use crate::import::text::regex;
use regex::Regex;
use std::sync::LazyLock;

/// Replaces the widgets with blank lines.
pub fn blank_widgets(parts: &mut Parts) {
    let mut last_price = None;
    let mut follows_widget = false;
    for (_, part) in parts {
        match part {
            // As the term of a definition list, a price's label would start a section of its own.
            Part::Line(text) | Part::Question(text) if is_widget(text) => {
                *part = Part::Blank;
                follows_widget = true;
            }
            // A template labels the price once for each state, such as a sale, and shows one by its style sheet.
            Part::Line(text) if is_price(text) => {
                let is_copy = last_price.replace(text.clone()).is_some_and(|last| last == *text);
                if std::mem::take(&mut follows_widget) && is_copy {
                    *part = Part::Blank;
                }
            }
            Part::Blank => {}
            _ => last_price = None,
        }
    }
}

fn is_widget(text: &str) -> bool {
    static WIDGET: LazyLock<Regex> = LazyLock::new(|| {
        regex(concat!(
            r"(?i)^(?:- )?(?:(?:regular|sale) price|unit price ?/ ?per|quick (?:view|shop)|(?:choose|select) options",
            r"|[0-9]+ (?:total reviews?|products?|items? left)|notify me when .{1,30} available:?",
            r"|choosing a selection results in a full page refresh\.)$"
        ))
    });
    WIDGET.is_match(text)
}

fn is_price(text: &str) -> bool {
    static PRICE: LazyLock<Regex> =
        LazyLock::new(|| regex(r"^(?:[A-Z]{0,2}[$€£¥￥] ?[0-9][0-9.,]*(?: [A-Z]{3})?|[0-9][0-9.,]* ?[€元円])$"));
    PRICE.is_match(text)
}
