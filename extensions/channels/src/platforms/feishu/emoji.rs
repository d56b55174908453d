//! Turns the names of Feishu's emoji into text that a reaction can have.

use proto::client::limits::EMOJI_BYTES_MAX;

/// No emoji is listed twice, so that removing one reaction never removes another.
const EMOJI: &str = "ANGRY 😠 APPLAUSE 👏 BLUSH 😊 CRY 😢 CheckMark ✔️ CrossMark ❌ DONE ✅ FACEPALM 🤦 \
    FINGERHEART 🫰 FISTBUMP 👊 HEART ❤️ Hundred 💯 LAUGH 😄 LOL 😂 LOVE 😍 MUSCLE 💪 OK 👌 PARTY 🎉 ROSE 🌹 \
    SMILE 🙂 SOB 😭 THANKS 🙏 THINKING 🤔 THUMBSUP 👍 ThumbsDown 👎 WAVE 👋 WINK 😉 WOW 😮";
/// The distance from an ASCII character to its full-width form, which has three bytes.
const FULL_WIDTH_OFFSET: u32 = 0xfee0;

/// A name without a Unicode emoji is written in full-width letters, because a reaction cannot contain ASCII.
pub(super) fn from_name(name: &str) -> String {
    if let Some(emoji) = EMOJI.split(' ').skip_while(|word| *word != name).nth(1) {
        return emoji.to_owned();
    }
    let letters = name.chars().filter(char::is_ascii_graphic).take(EMOJI_BYTES_MAX / 3);
    letters.filter_map(|letter| char::from_u32(u32::from(letter) + FULL_WIDTH_OFFSET)).collect()
}
