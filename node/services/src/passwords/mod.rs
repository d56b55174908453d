//! Checks and hashes new passwords. Stored passwords are not checked again, so they stay valid.
//! Invariant: hashing waits in the same queues as logins, so the memory that it needs is bounded.

use crate::app::App;
use crate::auth::login_limit::Queue;
use node_base::http::problem::Problem;
use node_base::util::secrets;
use node_sockets::calls::meta::read_meta;

/// The minimum length of a new password, in characters.
const CHARS_MIN: usize = 8;
/// The maximum length of a password, in bytes.
const BYTES_MAX: usize = 1024;
/// Common passwords in lowercase, one per line. See `common.LICENSE` for their source.
const COMMON: &str = include_str!("common.txt");
/// Common words that the list lacks or has only with digits in the middle.
const EXTRA_COMMON_WORDS: [&str; 4] = ["everdesk", "woaini", "mima", "kefu"];
/// A common word with up to this many digits and symbols around it is still easy to guess.
const AFFIX_CHARS_MAX: usize = 6;
/// The name of the site or the account is still easy to guess with up to this many symbols in and around it.
const NAME_SYMBOLS_MAX: usize = 6;

/// Returns the hash to store for a new password of the account `name`. If `queue` belongs to a site, the password must
/// not be that site's name either.
/// # Errors
/// 422: the password is not allowed. 503: too many passwords are waiting.
pub async fn hash_new(app: &App, queue: Queue, name: &str, password: String) -> Result<String, Problem> {
    let site = match queue {
        Queue::Site(site) => read_meta(app, |state| state.sites.get(&site).map(|row| row.name.clone()))?,
        _ => None,
    };
    hash_for_site(app, queue, (&site.unwrap_or_default(), name), password).await
}

/// Like [`hash_new`], for a site that is known only by its name and may not exist yet.
/// # Errors
/// The same as for [`hash_new`].
pub async fn hash_for_site(
    app: &App,
    queue: Queue,
    (site, name): (&str, &str),
    password: String,
) -> Result<String, Problem> {
    let site = site.to_owned();
    let name = name.to_owned();
    let turn = app.logins.turn(queue).await.ok_or_else(busy)?;
    // The check scans the list of common passwords, which is too slow for an HTTP thread.
    let hash =
        turn.run(move || text_to_hash(&password, [&site, &name]).map(|text| secrets::hash_password(&text))).await;
    let hash = hash.transpose().map_err(Problem::refused)?;
    hash.and_then(Result::ok).ok_or_else(|| Problem::fault("the password could not be hashed"))
}

/// The error for a full password queue.
pub fn busy() -> Problem {
    Problem::unavailable("too many concurrent password checks: try again")
}

/// Checks a new password, and returns the form to hash. The rules apply to the normalized form, because that form is
/// also accepted at sign-in.
fn text_to_hash(password: &str, names: [&str; 2]) -> Result<String, &'static str> {
    let normalized = secrets::normalize_password(password);
    check(&normalized, names)?;
    Ok(normalized.into_owned())
}

fn check(password: &str, names: [&str; 2]) -> Result<(), &'static str> {
    if password.len() > BYTES_MAX || password.chars().count() < CHARS_MIN {
        return Err("a password must have at least 8 characters and at most 1024 bytes");
    }
    let lowercase = password.trim().to_lowercase();
    let chars: Vec<char> = lowercase.chars().collect();
    // The list lacks most repetitions such as `abababab`, and runs such as `23456789`.
    let repeats = (1..=chars.len() / 2).take(CHARS_MIN).any(|period| chars[period..] == chars[..chars.len() - period]);
    let is_run = chars.windows(2).all(|pair| u32::from(pair[0]).abs_diff(u32::from(pair[1])) <= 1);
    let word = without_affixes(&lowercase);
    let is_decorated_word = !word.is_empty()
        && chars.len() - word.chars().count() <= AFFIX_CHARS_MAX
        && COMMON.lines().chain(EXTRA_COMMON_WORDS).any(|known| without_affixes(known) == word);
    // Names are compared by their letters only, so digits and separators do not disguise them.
    let letters = |text: &str| text.to_lowercase().chars().filter(|c| c.is_alphabetic()).collect::<String>();
    let symbols = chars.iter().filter(|c| !c.is_alphanumeric()).count();
    let is_decorated_name = !word.is_empty()
        && symbols <= NAME_SYMBOLS_MAX
        && [names[0], names[1], &names.concat()].iter().any(|name| letters(name) == letters(word));
    if repeats
        || is_run
        || is_decorated_word
        || is_decorated_name
        || names.iter().any(|name| lowercase == name.to_lowercase())
        || COMMON.lines().any(|common| common == lowercase)
    {
        return Err("this password is too easy to guess: choose a less common one");
    }
    Ok(())
}

fn without_affixes(text: &str) -> &str {
    text.trim_matches(|c: char| !c.is_alphabetic())
}

#[cfg(test)]
mod tests {
    fn check(password: &str) -> Result<(), &'static str> {
        super::check(password, ["pine-moss", "Lin.Wang"])
    }

    #[test]
    fn a_common_word_or_the_username_with_digits_is_refused() {
        for weak in ["admin1234", "letmein123", "Password123!", "woaini1314", "everdesk", "lin.wang", "Lin.Wang2026"] {
            assert!(check(weak).is_err_and(|reason| reason.contains("easy to guess")), "{weak}");
        }
        assert_eq!(check("admin-73#90/512"), Ok(()));
    }

    #[test]
    fn new_password_is_normalized() {
        let text = |password: &str| super::text_to_hash(password, ["pine-moss", "Lin.Wang"]);
        let typed = "cafe\u{301} by the river";
        assert_eq!(text(typed).as_deref(), Ok("caf\u{e9} by the river"));
        assert!(text("k7#pq2e\u{301}").is_err_and(|reason| reason.contains("8 characters")));
    }

    #[test]
    fn site_name_with_digits_is_refused() {
        for weak in ["pine-moss1", "PineMoss2026!", "pinemoss20261227", "2026 pine moss", "pinemoss.linwang1"] {
            assert!(check(weak).is_err_and(|reason| reason.contains("easy to guess")), "{weak}");
        }
        assert_eq!(check("pinemoss sells lamps"), Ok(()));
    }

    #[test]
    fn short_and_common_passwords_are_refused() {
        for short in ["", "s3cr3t!", "密码好", &"é1".repeat(400)] {
            assert!(check(short).is_err_and(|reason| reason.contains("8 characters")), "{short}");
        }
        for common in
            ["password", "PassWord1", "12345678", "qwertyuiop", "passwordpassword", "xyxyxyxyx", "cdefghij", "        "]
        {
            assert!(check(common).is_err_and(|reason| reason.contains("easy to guess")), "{common}");
        }
        for good in ["a long password", "correct horse battery staple", "k7#pq2vz", "春眠不觉晓处处闻"] {
            assert_eq!(check(good), Ok(()), "{good}");
        }
    }
}
