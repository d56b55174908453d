//! Computes CRC-32C for RocksDB with the instructions that the processor has. RocksDB itself only chooses them at
//! compile time.
//! Invariant: the results equal RocksDB's own, so files stay compatible. `checksum.cc` is the only caller.

#![allow(unsafe_code)]

use crc_fast::{CrcAlgorithm, Digest};

static ZEROS: [u8; 8 << 10] = [0; 8 << 10];

fn extend(crc: u32, data: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!crc));
    digest.update(data);
    digest.finalize() as u32
}

#[unsafe(no_mangle)]
unsafe extern "C" fn everdesk_crc32c_extend(crc: u32, data: *const u8, len: usize) -> u32 {
    // SAFETY: the caller passes a buffer of this length, and never an empty one.
    extend(crc, unsafe { std::slice::from_raw_parts(data, len) })
}

/// Returns the checksum of two concatenated buffers, by advancing the first checksum over zeros. RocksDB calls this for
/// each log record of up to 32 KiB, so the library's version, which squares matrices on every call, is too slow.
#[unsafe(no_mangle)]
extern "C" fn everdesk_crc32c_combine(first: u32, second: u32, second_len: usize) -> u32 {
    let whole = (0..second_len / ZEROS.len()).fold(!first, |crc, _| extend(crc, &ZEROS));
    !extend(whole, &ZEROS[..second_len % ZEROS.len()]) ^ second
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_the_standard_check_value() {
        assert_eq!(extend(0, b"123456789"), 0xe306_9283);
    }

    #[test]
    fn combined_checksums_equal_the_checksum_of_the_whole() {
        let data: Vec<u8> = (0..40_000u32).map(|at| (at * at % 251) as u8).collect();
        for second_len in [0, 1, 7, 300, ZEROS.len(), ZEROS.len() + 1, 32_761, data.len()] {
            let (first, second) = data.split_at(data.len() - second_len);
            assert_eq!(extend(extend(0, first), second), extend(0, &data));
            assert_eq!(everdesk_crc32c_combine(extend(0, first), extend(0, second), second_len), extend(0, &data));
        }
    }
}
