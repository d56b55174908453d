//! Converts single values between their Rust and Protobuf types, and derives that for structs and enums.
//! Invariant: a Rust field or variant without a mapping is a compile error.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::client::reader::ParseError;
use crate::client::{ErrorCode, SeatState, SlaTarget};
use crate::ids::{AgentId, AttachmentId, BotId, SessionId, TeamId, VisitorId};
use crate::model::action::Whose;
use crate::model::bot::{Confidence, HandoffReason, Step};
use crate::model::channel::{DeliveryState, FailureReason};
use crate::model::desk::Channel;
use crate::model::end_to_end::Binary;
use crate::peer::search::{SaidBy, Standing};

/// A type whose Protobuf form is `W`.
pub trait Convert<W>: Sized {
    fn to_wire(&self) -> W;
    fn from_wire(wire: W) -> Result<Self, Invalid>;
}

/// A Protobuf value that has no Rust form.
pub struct Invalid {
    /// The field names, outermost first.
    path: Vec<&'static str>,
    reason: &'static str,
}

pub fn invalid(reason: &'static str) -> Invalid {
    Invalid { path: Vec::new(), reason }
}

impl From<Invalid> for ParseError {
    fn from(Invalid { path, reason }: Invalid) -> ParseError {
        ParseError::bad(format!("{}: {reason}", path.join(".").to_lowercase()))
    }
}

/// Converts a field, and names it in an error.
pub fn field<T: Convert<W>, W>(wire: W, name: &'static str) -> Result<T, Invalid> {
    T::from_wire(wire).map_err(|mut error| {
        error.path.insert(0, name);
        error
    })
}

pub fn required<W>(wire: Option<W>, name: &'static str) -> Result<W, Invalid> {
    wire.ok_or_else(|| Invalid { path: vec![name], reason: "missing or unknown" })
}

/// Maps structs to messages, field by field. Fields after `;` have another name in the schema.
macro_rules! messages {
    ($($rust:ty => $($wire:ident)::+ { $($same:ident),* $(; $($ours:ident: $theirs:ident),*)? })*) => {$(
        impl Convert<wire::$($wire)::+> for $rust {
            fn to_wire(&self) -> wire::$($wire)::+ {
                wire::$($wire)::+ { $($same: self.$same.to_wire(),)* $($($theirs: self.$ours.to_wire(),)*)? }
            }
            fn from_wire(wire: wire::$($wire)::+) -> Result<Self, Invalid> {
                Ok(Self {
                    $($same: field(wire.$same, stringify!($same))?,)*
                    $($($ours: field(wire.$theirs, stringify!($theirs))?,)*)?
                })
            }
        }
    )*};
}

/// Maps an enum to a oneof with the same variants. The variant after `;` has no content.
macro_rules! oneof {
    ($rust:ty => $wire:ident { $($variant:ident),* $(; $empty:ident)? }) => {
        impl Convert<$wire> for $rust {
            fn to_wire(&self) -> $wire {
                match self {
                    $(Self::$variant(body) => $wire::$variant(body.to_wire()),)*
                    $(Self::$empty => $wire::$empty(wire::Empty {}),)?
                }
            }
            fn from_wire(wire: $wire) -> Result<Self, Invalid> {
                match wire {
                    $($wire::$variant(body) => field(body, stringify!($variant)).map(Self::$variant),)*
                    $($wire::$empty(_) => Ok(Self::$empty),)?
                }
            }
        }
    };
}

pub(super) use {messages, oneof};

/// Maps each of the types with the same two expressions: to the wire, and from it.
macro_rules! values {
    ($($($rust:ty),+ => $wire:ty: |$ours:ident| $to:expr, |$theirs:ident| $from:expr;)*) => {$($(
        impl Convert<$wire> for $rust {
            fn to_wire(&self) -> $wire {
                let $ours = self;
                $to
            }
            fn from_wire($theirs: $wire) -> Result<Self, Invalid> {
                $from
            }
        }
    )+)*};
}

values! {
    bool, u32, u64 => Self: |value| *value, |value| Ok(value);
    // Every optional flag is an `on`, which defaults to true.
    bool => Option<bool>: |on| Some(*on), |on| Ok(on.unwrap_or(true));
    u8 => u32: |number| u32::from(*number), |number| number.try_into().map_err(|_| invalid("out of range"));
    String => String: |text| text.clone(), |text| Ok(text);
    Cow<'_, str> => String: |text| String::from(&**text), |text| Ok(text.into());
    AgentId, BotId => u64: |id| id.0, |id| Ok(Self(id));
    Binary => Vec<u8>: |bytes| bytes.0.clone(), |bytes| Ok(Self(bytes));
    TeamId => u32: |id| id.0, |id| Ok(Self(id));
    Confidence => f64: |share| f64::from(*share), |share| Ok(share.into());
    SessionId, VisitorId, AttachmentId => Vec<u8>:
        |id| id.0.to_be_bytes().to_vec(),
        |id| id.try_into().map(|id| Self(u128::from_be_bytes(id))).map_err(|_| invalid("expected an id of 16 bytes"));
    Channel => String:
        |channel| channel.name().to_owned(),
        |name| if name.is_empty() { Ok(Channel::WEB) } else { name.parse().map_err(|_| invalid("expected web or app")) };
    ErrorCode, SeatState, SlaTarget, Whose, Step, HandoffReason, DeliveryState, FailureReason, SaidBy, Standing => String:
        |value| serde_json::to_value(value).and_then(serde_json::from_value).expect("these enums serialize as strings"),
        |name| serde_json::from_value(name.into()).map_err(|_| invalid("unknown value"));
    BTreeMap<Cow<'_, str>, Cow<'_, str>> => BTreeMap<String, String>:
        |map| map.iter().map(|(name, value)| (name.to_wire(), value.to_wire())).collect(),
        |map| Ok(map.into_iter().map(|(name, value)| (name.into(), value.into())).collect());
}

impl<T: Convert<W>, W> Convert<Option<W>> for Option<T> {
    fn to_wire(&self) -> Option<W> {
        self.as_ref().map(T::to_wire)
    }
    fn from_wire(wire: Option<W>) -> Result<Self, Invalid> {
        wire.map(T::from_wire).transpose()
    }
}

impl<T: Convert<W>, W> Convert<Vec<W>> for Vec<T> {
    fn to_wire(&self) -> Vec<W> {
        self.iter().map(T::to_wire).collect()
    }
    fn from_wire(wire: Vec<W>) -> Result<Self, Invalid> {
        wire.into_iter().map(T::from_wire).collect()
    }
}

impl<T: Convert<W>, W> Convert<W> for Box<T> {
    fn to_wire(&self) -> W {
        T::to_wire(self)
    }
    fn from_wire(wire: W) -> Result<Self, Invalid> {
        T::from_wire(wire).map(Box::new)
    }
}
