#include "kv/rocks/rocks_memtable.h"

#include <cstdint>
#include <cstring>
#include <string_view>

namespace multiraft::kv {
namespace {

/// A key in a memtable ends with a little-endian number: its sequence number, and below that one
/// byte for the kind of the entry.
constexpr size_t kTrailerBytes = 8;

/// An entry begins with the size of its key, seven bits per byte.
rocksdb::Slice key_of_entry(const char* entry) {
  size_t size = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<uint8_t>(*entry++);
    size |= size_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return {entry, size};
  }
}

std::string_view user_key(const rocksdb::Slice& key) {
  return {key.data(), key.size() - kTrailerBytes};
}

uint64_t sequence_of(const rocksdb::Slice& key) {
  uint64_t trailer = 0;
  std::memcpy(&trailer, key.data() + key.size() - kTrailerBytes, kTrailerBytes);
  return trailer >> 8;
}

int compare(const rocksdb::Slice& a, const rocksdb::Slice& b) {
  if (const int order = user_key(a).compare(user_key(b)); order != 0) return order;
  if (sequence_of(a) == sequence_of(b)) return 0;
  return sequence_of(a) > sequence_of(b) ? -1 : 1;
}

class BytewiseOrder final : public rocksdb::MemTableRep::KeyComparator {
 public:
  rocksdb::Slice decode_key(const char* entry) const override { return key_of_entry(entry); }
  int operator()(const char* a, const char* b) const override {
    return compare(key_of_entry(a), key_of_entry(b));
  }
  int operator()(const char* entry, const rocksdb::Slice& key) const override {
    return compare(key_of_entry(entry), key);
  }
};

class MemtableFactory final : public rocksdb::SkipListFactory {
 public:
  using SkipListFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator&,
                                          rocksdb::Allocator* allocator,
                                          const rocksdb::SliceTransform* prefix,
                                          rocksdb::Logger* logger) override {
    return SkipListFactory::CreateMemTableRep(order_, allocator, prefix, logger);
  }

 private:
  BytewiseOrder order_;  ///< The database keeps its factory for longer than its memtables.
};

}  // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> make_memtable_factory() {
  return std::make_shared<MemtableFactory>();
}

}  // namespace multiraft::kv
