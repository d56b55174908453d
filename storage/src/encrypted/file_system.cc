// A RocksDB file system that passes the contents of tables and logs through ffi.rs.
// Invariant: this file contains no cryptography, and an encrypted file is never opened for writing a second time.

#include <memory>
#include <string>

#include "rocksdb/env.h"
#include "rocksdb/file_system.h"

using namespace rocksdb;

// Implemented in ffi.rs. A function that fails calls everdesk_set_error with `status`.
extern "C" {
struct Table;
struct Records;
struct Writer;
char everdesk_layout(const char* path);
void everdesk_table_size(const char* path, uint64_t* size, IOStatus* status);
Table* everdesk_table_open(const char* path, uint64_t* size, IOStatus* status);
size_t everdesk_table_read(const Table* table, uint64_t offset, char* out, size_t len, IOStatus* status);
void everdesk_table_free(Table* table);
Records* everdesk_log_open(const char* path, IOStatus* status);
size_t everdesk_log_read(Records* log, char* out, size_t len, IOStatus* status);
void everdesk_log_free(Records* log);
Writer* everdesk_writer_open(const char* path, IOStatus* status);
const char* everdesk_writer_push(Writer* writer, const char* data, size_t* len, IOStatus* status);
const char* everdesk_writer_complete(Writer* writer, size_t* len);
void everdesk_writer_free(Writer* writer);
}

namespace {

// The values of at_rest::Layout.
constexpr char kPlain = 0, kPages = 'P', kRecords = 'R';

class TableFile : public FSRandomAccessFile {
 public:
  TableFile(Table* table, uint64_t size) : table_(table), size_(size) {}
  ~TableFile() override { everdesk_table_free(table_); }

  IOStatus Read(uint64_t offset, size_t len, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) const override {
    IOStatus status;
    *result = Slice(scratch, everdesk_table_read(table_, offset, scratch, len, &status));
    return status;
  }

  IOStatus GetFileSize(uint64_t* size) override {
    *size = size_;
    return IOStatus::OK();
  }

 private:
  Table* table_;
  uint64_t size_;
};

class LogFile : public FSSequentialFile {
 public:
  explicit LogFile(Records* log) : log_(log) {}
  ~LogFile() override { everdesk_log_free(log_); }

  IOStatus Read(size_t len, const IOOptions&, Slice* result, char* scratch, IODebugContext*) override {
    IOStatus status;
    *result = Slice(scratch, everdesk_log_read(log_, scratch, len, &status));
    return status;
  }

  IOStatus Skip(uint64_t) override { return IOStatus::NotSupported("Skip"); }

 private:
  Records* log_;
};

// Writes through RocksDB's own file, which preallocates, syncs and reports a full disk.
class EncryptingFile : public FSWritableFileOwnerWrapper {
 public:
  EncryptingFile(std::unique_ptr<FSWritableFile> file, Writer* writer, bool is_table)
      : FSWritableFileOwnerWrapper(std::move(file)), writer_(writer), is_table_(is_table) {}
  ~EncryptingFile() override { everdesk_writer_free(writer_); }

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    if (data.empty()) return IOStatus::OK();
    IOStatus status;
    size_t len = data.size();
    const char* stored = everdesk_writer_push(writer_, data.data(), &len, &status);
    size_ += data.size();
    return status.ok() ? target()->Append(Slice(stored, len), options, debug) : status;
  }

  IOStatus Append(const Slice& data, const IOOptions& options, const DataVerificationInfo&,
                  IODebugContext* debug) override {
    return Append(data, options, debug);
  }

  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    IOStatus status = Complete(options, debug);
    return status.ok() ? target()->Sync(options, debug) : status;
  }

  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    IOStatus status = Complete(options, debug);
    return status.ok() ? target()->Fsync(options, debug) : status;
  }

  IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
    IOStatus status = Complete(options, debug);
    return status.ok() ? target()->Close(options, debug) : status;
  }

  IOStatus Truncate(uint64_t, const IOOptions&, IODebugContext*) override { return IOStatus::NotSupported("Truncate"); }

  uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }

 private:
  // RocksDB syncs a table once, when it is complete, so that is when the last page must be written.
  // A log may be synced while another thread appends to it, and needs no end.
  IOStatus Complete(const IOOptions& options, IODebugContext* debug) {
    if (!is_table_) return IOStatus::OK();
    size_t len = 0;
    const char* stored = everdesk_writer_complete(writer_, &len);
    return target()->Append(Slice(stored, len), options, debug);
  }

  Writer* writer_;
  const bool is_table_;
  uint64_t size_ = 0;
};

class EncryptingFileSystem : public FileSystemWrapper {
 public:
  EncryptingFileSystem() : FileSystemWrapper(FileSystem::Default()) {}

  const char* Name() const override { return "EverdeskEncryptingFileSystem"; }

  // Without prefetching or asynchronous reads, RocksDB reads ahead into its own buffers.
  void SupportedOps(int64_t& supported) override { supported = 0; }

  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<FSRandomAccessFile>* file, IODebugContext* debug) override {
    if (everdesk_layout(path.c_str()) != kPages) return target()->NewRandomAccessFile(path, options, file, debug);
    IOStatus status;
    uint64_t size = 0;
    Table* table = everdesk_table_open(path.c_str(), &size, &status);
    if (table) *file = std::make_unique<TableFile>(table, size);
    return status;
  }

  IOStatus NewSequentialFile(const std::string& path, const FileOptions& options,
                             std::unique_ptr<FSSequentialFile>* file, IODebugContext* debug) override {
    if (everdesk_layout(path.c_str()) != kRecords) return target()->NewSequentialFile(path, options, file, debug);
    IOStatus status;
    Records* log = everdesk_log_open(path.c_str(), &status);
    if (log) *file = std::make_unique<LogFile>(log);
    return status;
  }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options, std::unique_ptr<FSWritableFile>* file,
                           IODebugContext* debug) override {
    const char layout = everdesk_layout(path.c_str());
    if (layout == kPlain) return target()->NewWritableFile(path, options, file, debug);
    // Direct writes would use PositionedAppend, which does not encrypt.
    if (options.use_direct_writes) return IOStatus::NotSupported("direct writes");
    std::unique_ptr<FSWritableFile> stored;
    IOStatus status = target()->NewWritableFile(path, options, &stored, debug);
    Writer* writer = status.ok() ? everdesk_writer_open(path.c_str(), &status) : nullptr;
    if (writer) *file = std::make_unique<EncryptingFile>(std::move(stored), writer, layout == kPages);
    return status;
  }

  // Recovery calls this only to release preallocated space, and accepts the refusal.
  IOStatus ReopenWritableFile(const std::string&, const FileOptions&, std::unique_ptr<FSWritableFile>*,
                              IODebugContext*) override {
    return IOStatus::NotSupported("ReopenWritableFile");
  }

  IOStatus ReuseWritableFile(const std::string&, const std::string&, const FileOptions&,
                             std::unique_ptr<FSWritableFile>*, IODebugContext*) override {
    return IOStatus::NotSupported("ReuseWritableFile");
  }

  IOStatus GetFileSize(const std::string& path, const IOOptions& options, uint64_t* size,
                       IODebugContext* debug) override {
    if (everdesk_layout(path.c_str()) != kPages) return target()->GetFileSize(path, options, size, debug);
    IOStatus status;
    everdesk_table_size(path.c_str(), size, &status);
    return status;
  }
};

}  // namespace

// As in RocksDB's db/c.cc, which keeps the definition private.
struct rocksdb_env_t {
  Env* rep;
  bool is_default;
};

// All databases share one environment, which is never destroyed.
extern "C" rocksdb_env_t* everdesk_encrypting_env() {
  static Env* env = NewCompositeEnv(std::make_shared<EncryptingFileSystem>()).release();
  return new rocksdb_env_t{env, true};
}

extern "C" void everdesk_set_error(IOStatus* status, bool is_damage, bool is_missing, const char* text, size_t len) {
  const Slice message(text, len);
  *status = is_damage ? IOStatus::Corruption(message)
                      : is_missing ? IOStatus::PathNotFound(message) : IOStatus::IOError(message);
}
