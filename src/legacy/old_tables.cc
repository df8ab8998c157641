#include "legacy/old_tables.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>

#include <cstdarg>
#include <memory>
#include <vector>

#include "base/field_codec.h"
#include "kv/range_descriptor.h"
#include "kv/rocks/rocks_open.h"
#include "kv/rocks/rocks_verify.h"

namespace multiraft::legacy {
namespace {

constexpr int kOpenTablesMax = 64;

/// Otherwise RocksDB creates a log file, even in a database that is only read.
class SilentLogger final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

Status status_of(const OldTables& tables, const rocksdb::Status& status) {
  if (status.ok()) return Status::ok();
  const StatusCode code = status.IsCorruption() ? StatusCode::kCorruption
                          : status.IsNoSpace()  ? StatusCode::kNoSpace
                                                : StatusCode::kIoError;
  return {code, tables.directory + ": " + status.ToString()};
}

rocksdb::Options options_for(const OldTables& tables) {
  rocksdb::Options options;
  if (tables.env != nullptr) options.env = tables.env;
  options.info_log = std::make_shared<SilentLogger>();
  options.max_open_files = kOpenTablesMax;
  options.disable_auto_compactions = true;
  options.level_compaction_dynamic_level_bytes = true;
  options.compression = rocksdb::kNoCompression;
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

std::string big_endian(uint64_t number) {
  return encode_fields(uint64_t{__builtin_bswap64(number)});
}

std::string old_position_key(GroupId group) { return big_endian(group.value) + '\0'; }

/// Empty if the positions are converted already: those are below group 0, which had no rows.
Result<std::vector<kv::StoredPosition>> read_positions(const OldTables& tables, rocksdb::DB& db) {
  std::vector<kv::StoredPosition> positions;
  const std::unique_ptr<rocksdb::Iterator> at(db.NewIterator(rocksdb::ReadOptions()));
  for (at->SeekToFirst(); at->Valid();) {
    const std::string key = at->key().ToString();
    const GroupId group(__builtin_bswap64(ByteReader(key).u64()));
    if (!group) break;
    ByteReader in({at->value().data(), at->value().size()});
    const uint8_t version = in.u8();
    positions.push_back({group, LogIndex(in.u64()), Term(in.u64())});
    if (key != old_position_key(group) || version != 1 || !in.complete()) {
      return Status(StatusCode::kCorruption, tables.directory + ": the position of group " +
                                                 to_string(group) + " is missing or malformed");
    }
    at->Seek(big_endian(group.value) + '\xff');
  }
  MR_RETURN_IF_ERROR(status_of(tables, at->status()));
  return positions;
}

/// Version 2, with one extent (docs/formats/kv.md).
std::string converted(const kv::StoredPosition& position) {
  constexpr bool kAnyKeyExpires = false;
  std::string bytes = encode_fields(uint8_t{2}, position.index, position.term, kAnyKeyExpires);
  kv::encode_descriptor(kv::RangeDescriptor(), bytes);
  return bytes + encode_fields(uint16_t{1}, position.group, std::string_view());
}

}  // namespace

Result<bool> OldTables::exist() const {
  const rocksdb::Status found = options_for(*this).env->FileExists(directory + "/CURRENT");
  if (found.ok() || found.IsNotFound()) return found.ok();
  return status_of(*this, found);
}

Result<std::map<GroupId, LogIndex>> OldTables::applied_indexes() const {
  std::unique_ptr<rocksdb::DB> db;
  MR_RETURN_IF_ERROR(status_of(
      *this, kv::open_rocks(options_for(*this), directory, db, kv::RocksAccess::kReadOnly)));
  const auto positions = read_positions(*this, *db);
  if (!positions) return positions.status();
  std::map<GroupId, LogIndex> indexes;
  for (const kv::StoredPosition& position : *positions) indexes[position.group] = position.index;
  return indexes;
}

Status OldTables::convert() const {
  std::unique_ptr<rocksdb::DB> db;
  MR_RETURN_IF_ERROR(status_of(*this, kv::open_rocks(options_for(*this), directory, db)));
  const auto positions = read_positions(*this, *db);
  if (!positions) return positions.status();
  rocksdb::WriteBatch batch;
  for (const kv::StoredPosition& position : *positions) {
    const std::string key = big_endian(0) + '\x01' + big_endian(position.group.value);
    MR_RETURN_IF_ERROR(status_of(*this, batch.Put(key, converted(position))));
    MR_RETURN_IF_ERROR(status_of(*this, batch.Delete(old_position_key(position.group))));
  }
  rocksdb::WriteOptions without_log;
  without_log.disableWAL = true;
  MR_RETURN_IF_ERROR(status_of(*this, db->Write(without_log, &batch)));
  return status_of(*this, db->Flush(rocksdb::FlushOptions()));
}

}  // namespace multiraft::legacy
