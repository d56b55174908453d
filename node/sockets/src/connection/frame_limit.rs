//! Checks the length in each frame's header before the WebSocket codec reads the frame.
//! Invariant: the payload of a frame above the limit never reaches the codec, which would buffer the whole frame first.

use super::socket::Socket;
use actix_web::error::PayloadError;
use actix_web::web::{Bytes, Payload};
use futures_util::Stream;
use proto::client::limits::FRAME_BYTES_MAX;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// The longest frame header, without its mask.
const HEAD_BYTES_MAX: usize = 10;
const MASK_BYTES: u64 = 4;

/// The bytes of a socket up to the first frame above the limit. Everything after that is read and dropped until the
/// socket is closed.
pub struct FrameLimitStream {
    inner: Payload,
    heads: HeaderScanner,
    is_over_limit: bool,
    socket: Arc<Socket>,
}

impl FrameLimitStream {
    pub fn new(inner: Payload, socket: Arc<Socket>) -> Self {
        FrameLimitStream { inner, heads: HeaderScanner::default(), is_over_limit: false, socket }
    }
}

impl Stream for FrameLimitStream {
    type Item = Result<Bytes, PayloadError>;

    fn poll_next(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            let bytes = match ready!(Pin::new(&mut self.inner).poll_next(task)) {
                Some(Ok(_)) if self.is_over_limit => continue,
                Some(Ok(bytes)) => bytes,
                end => return Poll::Ready(end),
            };
            let Some(valid) = self.heads.take(&bytes) else { return Poll::Ready(Some(Ok(bytes))) };
            self.is_over_limit = true;
            self.socket.frame_too_large();
            return Poll::Ready(Some(Ok(bytes.slice(..valid))));
        }
    }
}

/// Tracks frame boundaries in the byte stream, so that it can read each frame's header.
#[derive(Default)]
pub struct HeaderScanner {
    head: [u8; HEAD_BYTES_MAX],
    have: usize,
    /// The mask and payload bytes that remain in this frame.
    left: u64,
}

impl HeaderScanner {
    /// Scans the next bytes. Returns `Some(n)` if only the first `n` may pass, because a frame is above the limit.
    pub fn take(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut at = 0;
        while at < bytes.len() {
            if self.left > 0 {
                let step = self.left.min((bytes.len() - at) as u64);
                self.left -= step;
                at += step as usize;
                continue;
            }
            self.head[self.have] = bytes[at];
            self.have += 1;
            at += 1;
            if let Some(payload) = payload_bytes(&self.head[..self.have]) {
                if payload > FRAME_BYTES_MAX as u64 {
                    return Some(at);
                }
                let masked = self.head[1] & 0x80 != 0;
                self.left = payload + if masked { MASK_BYTES } else { 0 };
                self.have = 0;
            }
        }
        None
    }
}

/// The payload length that a header announces, or `None` while the header is incomplete.
/// Source: RFC 6455, section 5.2.
fn payload_bytes(head: &[u8]) -> Option<u64> {
    match head.get(1)? & 0x7f {
        126 => Some(u16::from_be_bytes(head.get(2..4)?.try_into().ok()?).into()),
        127 => Some(u64::from_be_bytes(head.get(2..10)?.try_into().ok()?)),
        short => Some(short.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(payload: usize) -> Vec<u8> {
        let mut bytes = vec![0x81];
        match payload {
            0..=125 => bytes.push(0x80 | payload as u8),
            126..=0xffff => {
                bytes.push(0xfe);
                bytes.extend_from_slice(&(payload as u16).to_be_bytes());
            }
            _ => {
                bytes.push(0xff);
                bytes.extend_from_slice(&(payload as u64).to_be_bytes());
            }
        }
        bytes.resize(bytes.len() + 4 + payload, 0xff);
        bytes
    }

    #[test]
    fn frames_within_the_limit_pass_in_any_chunk_size() {
        let bytes: Vec<u8> = [0, 125, 126, 3, FRAME_BYTES_MAX, 0, 200].into_iter().flat_map(frame).collect();
        for step in [1, 2, 3, 7, 1_000, bytes.len()] {
            let mut heads = HeaderScanner::default();
            assert!(bytes.chunks(step).all(|chunk| heads.take(chunk).is_none()), "in steps of {step}");
            assert_eq!((heads.have, heads.left), (0, 0));
        }
    }

    #[test]
    fn oversized_frame_is_detected_from_its_header() {
        for payload in [FRAME_BYTES_MAX + 1, 1 << 30] {
            let valid = frame(5);
            let bytes = [&valid[..], &frame(0)[..1], &[0xff], &(payload as u64).to_be_bytes()].concat();
            assert_eq!(HeaderScanner::default().take(&bytes), Some(bytes.len()), "{payload}");
            let mut heads = HeaderScanner::default();
            let (last, rest) = bytes.split_last().expect("not empty");
            assert_eq!(heads.take(rest), None);
            assert_eq!(heads.take(&[*last]), Some(1));
        }
    }
}
