#include "kv/rocks/rocks_verify.h"

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <cstdarg>
#include <memory>

#include "kv/rocks/idempotency_disk.h"
#include "kv/rocks/rocks_keys.h"
#include "kv/rocks/rocks_open.h"

namespace multiraft::kv {
namespace {

/// Without this RocksDB would create a log file, even in a database that is only read.
class NoLines final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

Status failure(const std::string& directory, const rocksdb::Status& status) {
  const StatusCode code = status.IsCorruption() ? StatusCode::kCorruption : StatusCode::kIoError;
  return {code, directory + ": " + status.ToString()};
}

}  // namespace

Result<std::vector<StoredPosition>> verify_rocks(const std::string& directory, bool every_byte) {
  rocksdb::Options options;
  options.paranoid_checks = true;
  options.info_log = std::make_shared<NoLines>();
  std::unique_ptr<rocksdb::DB> db;
  rocksdb::Status status = open_rocks(options, directory, db, RocksAccess::kReadOnly);
  if (!status.ok()) return failure(directory, status);
  if (every_byte) {
    status = db->VerifyChecksum();
    if (!status.ok()) return failure(directory, status);
  }
  std::vector<StoredPosition> positions;
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at(db->NewIterator(read));
  for (at->SeekToFirst(); at->Valid() && !tablet_of(to_view(at->key())); at->Next()) {
    if (follows_positions(to_view(at->key()))) break;
    const std::optional<GroupId> group = group_of_position(to_view(at->key()));
    const std::optional<StatePosition> stored = decode_position(to_view(at->value()));
    if (!group || !stored) {
      return Status(StatusCode::kCorruption, directory + ": a group's position is malformed");
    }
    const Status index = every_byte ? verify_index(*db, *group, *stored)
                                    : read_index_head(*db, *group, *stored).status();
    if (!index) return Status(index.code(), directory + ": " + index.message());
    positions.push_back({*group, stored->position.index, stored->position.term});
  }
  if (!at->status().ok()) return failure(directory, at->status());
  return positions;
}

}  // namespace multiraft::kv
