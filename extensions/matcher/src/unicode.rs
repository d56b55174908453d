//! The Unicode data that normalization needs. `web/widget/suggestions/matcher.ts` has the browser's equivalents.

use icu_normalizer::ComposingNormalizerBorrowed;
use icu_properties::CodePointMapData;
use icu_properties::props::{GeneralCategory, GeneralCategoryGroup};

/// Returns the text in NFKC and lower case.
pub(crate) fn fold(text: &str) -> impl Iterator<Item = char> {
    ComposingNormalizerBorrowed::new_nfkc().normalize_iter(text.chars()).flat_map(char::to_lowercase)
}

pub(crate) fn is_invisible(c: char) -> bool {
    CodePointMapData::<GeneralCategory>::new().get(c) == GeneralCategory::Format
}

pub(crate) fn is_in_word(c: char) -> bool {
    c.is_alphanumeric() || GeneralCategoryGroup::Mark.contains(CodePointMapData::<GeneralCategory>::new().get(c))
}
