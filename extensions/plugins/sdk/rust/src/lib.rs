//! The Rust SDK for Everdesk plug-ins. Write a `fn(&Input) -> Result<Output>` and pass it to [`export!`].
//!
//! Every call runs in a fresh instance. Use [`Output::state`] to keep data between the calls of one run.

mod input;
mod output;

pub use input::{Identity, Input, Message, Profile, Question, Response, Session};
pub use output::{Action, Output, Request};
pub use serde_json::{self, Value, json};

/// An error fails the run, and admins see its text. A panic also fails the run, but its message is lost.
pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Makes a function the plug-in's entry point. With `export!(run, profile)`, its second argument is a [`Profile`].
#[macro_export]
macro_rules! export {
    ($run:path) => {
        $crate::export!($run => call);
    };
    ($run:path, profile) => {
        $crate::export!($run => call_with_profile);
    };
    ($run:path => $call:ident) => {
        #[unsafe(export_name = "alloc")]
        extern "C" fn everdesk_alloc(len: usize) -> *mut u8 {
            ::std::vec![0u8; len].leak().as_mut_ptr()
        }

        #[unsafe(export_name = "handle")]
        unsafe extern "C" fn everdesk_handle(pointer: *const u8, len: usize) -> u64 {
            // SAFETY: the host passes the buffer that `alloc(len)` returned, which is never freed.
            let input = unsafe { ::std::slice::from_raw_parts(pointer, len) };
            let output = $crate::$call($run, input).leak();
            (output.as_ptr() as u64) << 32 | output.len() as u64
        }
    };
}

/// Calls `run` with an input in JSON, and returns its output or error in JSON.
pub fn call(run: fn(&Input) -> Result<Output>, input: &[u8]) -> String {
    to_json(|| run(&serde_json::from_slice(input)?))
}

/// Like [`call`], for a function that also takes the [`Profile`].
pub fn call_with_profile(run: fn(&Input, &Profile) -> Result<Output>, input: &[u8]) -> String {
    #[derive(serde::Deserialize)]
    struct WithProfile {
        #[serde(default)]
        session: Profile,
    }
    to_json(|| run(&serde_json::from_slice(input)?, &serde_json::from_slice::<WithProfile>(input)?.session))
}

fn to_json(run: impl FnOnce() -> Result<Output>) -> String {
    let output = run().and_then(|output| Ok(serde_json::to_string(&output)?));
    output.unwrap_or_else(|error| json!({ "error": error.to_string() }).to_string())
}
