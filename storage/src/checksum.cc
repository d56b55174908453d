// Replaces RocksDB's util/crc32c.cc with checksum.rs (ADR 0049).
// This must define every function of that file. A static link then leaves the original out, and a shared library
// resolves to these.

#include <cstddef>
#include <cstdint>
#include <string>

extern "C" uint32_t everdesk_crc32c_extend(uint32_t crc, const char* data, size_t len);
extern "C" uint32_t everdesk_crc32c_combine(uint32_t first, uint32_t second, size_t second_len);

namespace rocksdb::crc32c {

// RocksDB writes this to its LOG file.
std::string IsFastCrc32Supported() { return "Detected at run time by crc-fast"; }

uint32_t Extend(uint32_t crc, const char* data, size_t len) {
  return len == 0 ? crc : everdesk_crc32c_extend(crc, data, len);
}

uint32_t Crc32cCombine(uint32_t first, uint32_t second, size_t second_len) {
  return everdesk_crc32c_combine(first, second, second_len);
}

}  // namespace rocksdb::crc32c
