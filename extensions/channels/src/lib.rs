//! Brings messages from outside the widget into conversations, with one module for each platform.
//! Invariant: a message that a platform delivers again is stored once.

pub mod email;
