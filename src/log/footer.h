#pragma once
// The index of a finished segment (docs/formats/log.md, "Footers"). It summarizes the segment's
// records, so that a restart need not read them.
//
// The footer is an ordinary batch of kind kFooter, the last one of the segment. The last block
// of the segment, the trailer, contains its position. A segment without a footer is read
// completely.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "log/format.h"
#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::log {

/// Consecutive entries of one term in the segment.
struct FooterExtent {
  struct Item {
    uint32_t offset = 0;         ///< Where the entry's header begins.
    uint32_t size_and_type = 0;  ///< The same as in the entry's header.
    friend bool operator==(const Item&, const Item&) = default;
  };
  LogIndex first;
  Term term;
  std::vector<Item> items;
  friend bool operator==(const FooterExtent&, const FooterExtent&) = default;
};

/// A group with records in the segment, as of the segment's end. A state is included only if this
/// segment has its newest record.
struct FooterGroup {
  GroupId group;
  bool removed = false;  ///< If true, the other fields do not count.
  bool created = false;  ///< In this segment: ignore older segments.
  ReplicaId replica;
  LogIndex last_index;  ///< End of the group's log: later entries were removed.
  std::optional<raft::HardState> hard_state;
  std::optional<raft::Snapshot> log_start;
  std::optional<raft::Snapshot> announced;
  bool no_announced = false;  ///< An earlier announcement is settled.
  std::vector<FooterExtent> extents;
  friend bool operator==(const FooterGroup&, const FooterGroup&) = default;
};

void encode(const FooterGroup& group, std::string& out);
/// Decodes the item at `position` and advances `position`.
bool decode_footer_group(std::string_view body, size_t& position, FooterGroup& group);

/// The trailer occupies the start of the last block.
inline constexpr size_t kTrailerBytes = 32;
void encode_trailer(uint64_t footer_offset, uint32_t seed, char* out);
std::optional<uint64_t> decode_trailer(std::string_view in, uint32_t seed);

}  // namespace multiraft::log
