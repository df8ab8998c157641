#pragma once
// The keys under which the database stores the states of a node's groups (docs/formats/kv.md).
//
//   0 u64 | 1 | group u64           -> StatePosition: where the group's rows are, how far they go
//   0 u64 | 2 | group u64           -> a replica that a split has made, until its log is there
//   0 u64 | 3 | group u64           -> a frozen range whose rows its neighbour has taken over
//   tablet u64 | space | row's key  -> the row (record.h, stored_value.h)
//   tablet u64 | 4 | group u64 ...  -> the index of the idempotency keys (idempotency_rows.h)
//
// Numbers in keys are big-endian. A tablet is a number that only this node knows. Rows are not
// stored under their group's number, so that splits and merges need not move them.

#include <rocksdb/slice.h>

#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"
#include "kv/record.h"
#include "kv/row_keys.h"
#include "kv/snapshot_format.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// A place for rows. New ones get higher numbers; tablet 0 contains the positions.
using TabletId = StrongCounter<struct TabletIdTag>;

inline constexpr size_t kTabletPrefixBytes = 9;
inline constexpr uint8_t kPositionSpace = 1;  ///< In tablet 0.
inline constexpr uint8_t kBirthSpace = 2;     ///< In tablet 0.
inline constexpr uint8_t kAbsorbedSpace = 3;  ///< In tablet 0.
inline constexpr uint8_t kIndexSpace = 4;     ///< In all other tablets.
inline constexpr uint8_t kSpaceEnd = 0xff;    ///< After all spaces of a tablet.

inline rocksdb::Slice to_slice(std::string_view v) { return {v.data(), v.size()}; }
inline std::string_view to_view(const rocksdb::Slice& v) { return {v.data(), v.size()}; }

/// The nine bytes before a row's own key.
class TabletPrefix {
 public:
  TabletPrefix(TabletId tablet, uint8_t space) {
    const uint64_t big_endian = __builtin_bswap64(tablet.value);
    std::memcpy(bytes_, &big_endian, sizeof big_endian);
    bytes_[sizeof big_endian] = static_cast<char>(space);
  }
  TabletPrefix(TabletId tablet, Space space) : TabletPrefix(tablet, static_cast<uint8_t>(space)) {}
  std::string_view view() const { return {bytes_, sizeof bytes_}; }
  rocksdb::Slice slice() const { return {bytes_, sizeof bytes_}; }
  std::string with(std::string_view key) const { return std::string(view()).append(key); }

 private:
  char bytes_[kTabletPrefixBytes];
};

/// The key of a row in tablet 0.
inline std::string group_key(uint8_t space, GroupId group) {
  std::string key(TabletPrefix(TabletId(), space).view());
  append_big_endian(group.value, key);
  return key;
}
inline std::string position_key(GroupId group) { return group_key(kPositionSpace, group); }
inline std::string birth_key(GroupId group) { return group_key(kBirthSpace, group); }
inline std::string absorbed_key(GroupId group) { return group_key(kAbsorbedSpace, group); }
/// True for the rows of tablet 0 that come after all positions.
inline bool follows_positions(std::string_view key) {
  return key >= TabletPrefix(TabletId(), kBirthSpace).view();
}
inline bool is_birth_key(std::string_view key) {
  return key.starts_with(TabletPrefix(TabletId(), kBirthSpace).view());
}
/// nullopt if the key is that of another row.
inline std::optional<GroupId> group_of_position(std::string_view key) {
  const TabletPrefix positions(TabletId(), kPositionSpace);
  if (key.size() != kTabletPrefixBytes + sizeof(uint64_t) || !key.starts_with(positions.view())) {
    return std::nullopt;
  }
  return GroupId(read_big_endian(key.data() + kTabletPrefixBytes));
}
inline TabletId tablet_of(std::string_view key) { return TabletId(read_big_endian(key.data())); }

/// The rows about the keys from `start` on, up to the next extent, are in this tablet.
struct Extent {
  TabletId tablet;
  std::string start;
  friend bool operator==(const Extent&, const Extent&) = default;
};

/// What a node stores about the state of a group. `position` is replicated, the rest is
/// local.
struct StatePosition {
  Position position;
  bool expires = false;  ///< Rows in Space::kExpiry may exist.
  /// Contains the group's rows, and perhaps those of other ranges (rocks_extent.h). 0 if nothing
  /// was written yet.
  TabletId tablet;
  /// After merges: where the rows of later keys are, ascending.
  std::vector<Extent> further{};
  /// The range is frozen, and its rows are its neighbour's. Stored apart, at absorbed_key(),
  /// because it is written by that neighbour's worker.
  bool absorbed = false;
};

inline constexpr uint8_t kPositionVersion = 2;

inline std::string encode_position(const StatePosition& state) {
  const Position& at = state.position;
  std::string bytes = encode_fields(kPositionVersion, at.index, at.term, state.expires);
  encode_descriptor(at.descriptor, bytes);
  const auto extents = static_cast<uint16_t>(1 + state.further.size());
  bytes += encode_fields(extents, state.tablet, std::string_view());
  for (const Extent& extent : state.further) bytes += encode_fields(extent.tablet, extent.start);
  return bytes;
}
/// Changes index and term in an encoded position. For most commits nothing else changes.
inline void move_position(LogIndex index, Term term, std::string& bytes) {
  std::memcpy(bytes.data() + 1, &index.value, sizeof index.value);
  std::memcpy(bytes.data() + 1 + sizeof index.value, &term.value, sizeof term.value);
}

inline std::optional<StatePosition> decode_position(std::string_view bytes) {
  ByteReader in(bytes);
  const uint8_t version = in.u8();
  StatePosition out;
  FieldDecoder{in}(out.position.index, out.position.term, out.expires);
  const bool descriptor = decode_descriptor(in, out.position.descriptor);
  const uint16_t extents = in.u16();
  out.tablet = TabletId(in.u64());
  if (!in.sized().empty()) in.fail();
  for (size_t i = 1; i < extents && !in.failed(); ++i) {
    Extent extent{TabletId(in.u64()), std::string(in.sized())};
    const RangeDescriptor& range = out.position.descriptor;
    const std::string& before = i == 1 ? range.start : out.further.back().start;
    if (!extent.tablet || extent.start <= before || !range.contains(extent.start)) in.fail();
    out.further.push_back(std::move(extent));
  }
  if (!in.complete() || version != kPositionVersion || !descriptor || extents == 0 || !out.tablet) {
    return std::nullopt;
  }
  return out;
}

}  // namespace multiraft::kv
