// Replicas that splits have created. The database remembers them until their logs exist.

#include <rocksdb/iterator.h>

#include <optional>
#include <utility>

#include "base/field_codec.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

constexpr uint8_t kBirthVersion = 1;

std::optional<StateMachineEngine::Birth> decode_birth(std::string_view key,
                                                      std::string_view value) {
  if (key.size() != kTabletPrefixBytes + sizeof(uint64_t)) return std::nullopt;
  ByteReader in(value);
  const uint8_t version = in.u8();
  StateMachineEngine::Birth birth;
  birth.group.group = GroupId(read_big_endian(key.data() + kTabletPrefixBytes));
  birth.replica = ReplicaId(in.u64());
  const size_t voters = in.u16();
  const size_t learners = in.u16();
  if (version != kBirthVersion || in.remaining() != (voters + learners) * sizeof(uint64_t)) {
    return std::nullopt;
  }
  for (size_t i = 0; i < voters; ++i) birth.group.voters.emplace_back(in.u64());
  for (size_t i = 0; i < learners; ++i) birth.group.learners.emplace_back(in.u64());
  return birth;
}

}  // namespace

std::string encode_birth(const StateMachineEngine::Birth& birth) {
  const Offspring& child = birth.group;
  std::string bytes =
      encode_fields(kBirthVersion, birth.replica, static_cast<uint16_t>(child.voters.size()),
                    static_cast<uint16_t>(child.learners.size()));
  for (const ReplicaId id : child.voters) bytes += encode_fields(id);
  for (const ReplicaId id : child.learners) bytes += encode_fields(id);
  return bytes;
}

Result<std::vector<StateMachineEngine::Birth>> RocksEngine::births() {
  std::vector<Birth> births;
  const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(rocksdb::ReadOptions()));
  const TabletPrefix begin(TabletId(), kBirthSpace);
  for (it->Seek(begin.slice()); it->Valid() && is_birth_key(to_view(it->key())); it->Next()) {
    std::optional<Birth> birth = decode_birth(to_view(it->key()), to_view(it->value()));
    if (!birth) {
      return Status(StatusCode::kCorruption,
                    "a replica that a split has made does not decode in " + options_.directory);
    }
    births.push_back(std::move(*birth));
  }
  MR_RETURN_IF_ERROR(from_rocks(it->status(), "list what splits have made"));
  return births;
}

void RocksEngine::forget_birth(GroupId group) {
  // If this fails the next start repeats it.
  db_->Delete(unlogged(/*no_slowdown=*/true), birth_key(group)).PermitUncheckedError();
}

}  // namespace multiraft::kv
