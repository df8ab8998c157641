#include "raft/entry_checksum.h"

#include <cstring>

#include "base/crc32c.h"

namespace multiraft::raft {

uint32_t group_checksum_seed(GroupId group) {
  char bytes[sizeof group.value];
  std::memcpy(bytes, &group.value, sizeof bytes);
  return crc32c({bytes, sizeof bytes});
}

uint32_t payload_checksum(uint32_t seed, std::string_view payload) { return crc32c(payload, seed); }

uint32_t entry_checksum(uint32_t payload_checksum, Term term, LogIndex index, EntryType type,
                        size_t size) {
  // Whole words: the processor stalls if it reads one that was just written in halves.
  const uint64_t place[] = {term.value, index.value, static_cast<uint64_t>(type) | size << 32};
  char bytes[sizeof place];
  std::memcpy(bytes, &place, sizeof bytes);
  return crc32c({bytes, sizeof bytes}, payload_checksum);
}

bool is_intact(uint32_t seed, const Entry& entry) {
  return entry.checksum == entry_checksum(payload_checksum(seed, entry.data), entry.term,
                                          entry.index, entry.type, entry.data.size());
}

void seal(uint32_t seed, Entry& entry) {
  entry.checksum = entry_checksum(payload_checksum(seed, entry.data), entry.term, entry.index,
                                  entry.type, entry.data.size());
}

}  // namespace multiraft::raft
