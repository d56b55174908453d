//! The help center's style sheet, with a site's color. The contrast rules are those of `web/ui/brand.ts`.

pub(super) const CSS: &str = include_str!("style.css");
/// The highest luminance on which white text has a contrast of 4.5:1.
const WHITE_TEXT_LUMINANCE_MAX: f32 = 0.183;
/// The contrast that links need on a card.
const TEXT_CONTRAST_MIN: f32 = 5.7;
/// The luminance of cards in the dark theme.
const DARK_SURFACE: f32 = 0.0097;

/// Uses the default color unless `color` is `#rrggbb`.
pub fn style_sheet(color: Option<&str>) -> String {
    let digits = color.and_then(|color| color.strip_prefix('#')).filter(|digits| digits.len() == 6);
    let Some(rgb) = digits.and_then(|digits| u32::from_str_radix(digits, 16).ok()) else { return CSS.to_owned() };
    let channel = |shift: u32| match ((rgb >> shift) & 0xff) as f32 / 255.0 {
        value if value <= 0.04045 => value / 12.92,
        value => ((value + 0.055) / 1.055).powf(2.4),
    };
    let luminance = 0.2126 * channel(16) + 0.7152 * channel(8) + 0.0722 * channel(0);
    let on_brand = if luminance <= WHITE_TEXT_LUMINANCE_MAX { "#fff" } else { "#000" };
    let link = |surface: f32| {
        let contrast = (luminance.max(surface) + 0.05) / (luminance.min(surface) + 0.05);
        if contrast >= TEXT_CONTRAST_MIN { "var(--brand)" } else { "var(--text)" }
    };
    let (light, dark) = (link(1.0), link(DARK_SURFACE));
    format!(
        "{CSS}body{{--brand:#{rgb:06x};--on-brand:{on_brand};--link:{light}}}\
         @media (prefers-color-scheme:dark){{body{{--link:{dark}}}}}"
    )
}
