//! Reads from a site's appearance whether agents may see what visitors are typing.
//! Invariant: the preview is off unless the site is known to have turned it on.

use crate::reads::lists::ListKind;
use crate::site::site_lists::SiteList;
use proto::model::resources::Item;
use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub struct TypingPreview {
    #[serde(default, rename = "typing_preview")]
    pub is_on: bool,
}

impl SiteList for TypingPreview {
    const KIND: ListKind = ListKind::Appearance;

    fn of(items: Vec<Item>) -> TypingPreview {
        let is_on = |item: &Item| serde_json::from_str::<TypingPreview>(&item.text).is_ok_and(|read| read.is_on);
        TypingPreview { is_on: items.iter().any(is_on) }
    }
}
