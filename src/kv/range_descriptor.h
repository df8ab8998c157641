#pragma once
// Says which keys a group owns; part of the group's replicated state.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "kv/pins/change_marks.h"
#include "kv/pins/pin.h"
#include "kv/restore_mark.h"
#include "kv/types.h"
#include "kv/write_fences.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// A range waits to be merged into its left neighbour (range_merge.h).
struct Freeze {
  GroupId into;
  uint64_t into_version = 0;  ///< The entry that ends this version of `into` decides the merge.
  Revision at;                ///< No row of the range has this revision or a later one.
  friend bool operator==(const Freeze&, const Freeze&) = default;
};

struct RangeDescriptor {
  enum class Kind : uint8_t {
    kExplicit = 0,  ///< Users address it by number. It has its own keyspace.
    kRange = 1,     ///< A part of the keyspace that all ranges share.
    kStore = 3,     ///< Owns no keys: its rows are those of a StoreMachine (store.h).
  };
  Kind kind = Kind::kExplicit;
  /// Added to a log index to get a revision. Revisions must continue when a range is made from
  /// another one whose log was longer.
  uint64_t base = 0;
  /// Version of the borders. If two groups claim the same key, the higher version is right. 0: the
  /// range owns no keys yet.
  uint64_t version = 0;
  std::string start{};  ///< For a range: it owns [start, end).
  std::string end{};    ///< Empty: the end of the keyspace.
  /// After a split: the group that got the keys from `end` on, with this version.
  GroupId last_child{};
  /// A frozen range keeps its rows as they are, and answers for none of them.
  std::optional<Freeze> frozen{};
  RestoreMark restore{};
  /// No transaction with a ticket up to this one can commit here any more (txn/README.md). It
  /// changes often, so KvReader::descriptor() may have an older value.
  uint64_t ticket_floor = 0;
  Pins pins{};
  /// No saved row is above this revision. 0: the range has none. It changes often too; see
  /// KvReader::saved_through().
  Revision saved_through{};
  /// An entry that would save more than this drops the pins that need it (pins/README.md). 0: the
  /// range has no limit yet, because replicas of 0.4.0 know none.
  uint32_t saving_limit_bytes = 0;
  /// For compact feeds. They change often, so KvReader::descriptor() may have older ones.
  ChangeMarks marks{};
  WriteFences fences{};
  /// The highest id that any log of the group has got (append.h). It changes often too.
  uint64_t last_append = 0;

  /// The descriptor of a new group.
  static RangeDescriptor initial(GroupId group) {
    RangeDescriptor descriptor;
    if (is_range_group(group)) descriptor.kind = Kind::kRange;
    return descriptor;
  }

  Revision revision_at(LogIndex index) const { return Revision(base + index.value); }
  /// True for a range that has not claimed its keys yet. It may have rows already (refill.h).
  bool is_unclaimed() const { return kind == Kind::kRange && version == 0; }
  /// True if the key lies within the borders.
  bool contains(std::string_view key) const {
    if (kind == Kind::kExplicit) return true;
    return version > 0 && span_of(*this).contains(key);
  }
  /// True if the key may be read and written here.
  bool owns(std::string_view key) const { return !frozen && contains(key); }
  /// True if it owns all keys in [first, behind). An empty `behind` is the end of the keyspace.
  bool owns(std::string_view first, std::string_view behind) const {
    if (kind == Kind::kExplicit) return true;
    return !frozen && version > 0 && span_of(*this).covers({first, behind});
  }
  friend bool operator==(const RangeDescriptor&, const RangeDescriptor&) = default;
};

/// Takes the place of the kind in the encoding of a frozen range.
inline constexpr uint8_t kFrozenRangeTag = 2;
/// Begins a RestoreMark, which precedes the descriptor unless it is empty.
inline constexpr uint8_t kRestoreMarkTag = 0x80;
/// Begins the ticket floor, which precedes both unless it is 0.
inline constexpr uint8_t kTicketFloorTag = 0x81;
/// Begins `saved_through` and the pins, which precede all of these unless both are empty.
inline constexpr uint8_t kPinsTag = 0x82;
/// Begins the saving limit, which precedes the pins unless it is 0.
inline constexpr uint8_t kSavingLimitTag = 0x83;
/// Begins the marks, which precede the saving limit unless they are empty.
inline constexpr uint8_t kChangeMarksTag = 0x84;
/// Begins the write fences, which precede the marks unless they are empty.
inline constexpr uint8_t kWriteFencesTag = 0x85;
/// Begins the id of the last append, which precedes the write fences unless it is 0.
inline constexpr uint8_t kLastAppendTag = 0x86;

inline void encode_descriptor(const RangeDescriptor& descriptor, std::string& bytes) {
  ByteWriter out(bytes);
  if (descriptor.last_append != 0) {
    out.u8(kLastAppendTag);
    out.u64(descriptor.last_append);
  }
  if (!descriptor.fences.empty()) {
    out.u8(kWriteFencesTag);
    descriptor.fences.encode(out);
  }
  if (!descriptor.marks.empty()) {
    out.u8(kChangeMarksTag);
    descriptor.marks.encode(out);
  }
  if (descriptor.saving_limit_bytes != 0) {
    out.u8(kSavingLimitTag);
    out.u32(descriptor.saving_limit_bytes);
  }
  if (!descriptor.pins.empty() || descriptor.saved_through) {
    out.u8(kPinsTag);
    out.u64(descriptor.saved_through.value);
    descriptor.pins.encode(out);
  }
  if (descriptor.ticket_floor != 0) {
    out.u8(kTicketFloorTag);
    out.u64(descriptor.ticket_floor);
  }
  if (const RestoreMark& mark = descriptor.restore; !mark.empty()) {
    out.u8(kRestoreMarkTag);
    out.u64(mark.run.value);
    out.u64(mark.file);
    for (const std::string* key : {&mark.start, &mark.end}) {
      out.u16(static_cast<uint16_t>(key->size()));
      out.bytes(*key);
    }
  }
  out.u8(descriptor.frozen ? kFrozenRangeTag : static_cast<uint8_t>(descriptor.kind));
  out.u64(descriptor.base);
  out.u64(descriptor.version);
  out.u16(static_cast<uint16_t>(descriptor.start.size()));
  out.u16(static_cast<uint16_t>(descriptor.end.size()));
  out.bytes(descriptor.start);
  out.bytes(descriptor.end);
  if (descriptor.kind == RangeDescriptor::Kind::kRange) out.u64(descriptor.last_child.value);
  if (!descriptor.frozen) return;
  out.u64(descriptor.frozen->into.value);
  out.u64(descriptor.frozen->into_version);
  out.u64(descriptor.frozen->at.value);
}

/// Returns false if malformed.
inline bool decode_descriptor(ByteReader& in, RangeDescriptor& out) {
  uint8_t tag = in.u8();
  out.last_append = 0;
  if (tag == kLastAppendTag) {
    out.last_append = in.u64();
    if (out.last_append == 0) return false;
    tag = in.u8();
  }
  out.fences = {};
  if (tag == kWriteFencesTag) {
    if (!out.fences.decode(in)) return false;
    tag = in.u8();
  }
  out.marks = {};
  if (tag == kChangeMarksTag) {
    if (!out.marks.decode(in)) return false;
    tag = in.u8();
  }
  out.saving_limit_bytes = 0;
  if (tag == kSavingLimitTag) {
    out.saving_limit_bytes = in.u32();
    if (out.saving_limit_bytes == 0) return false;
    tag = in.u8();
  }
  out.pins = {};
  out.saved_through = {};
  if (tag == kPinsTag) {
    out.saved_through = Revision(in.u64());
    if (!out.pins.decode(in) || (out.pins.empty() && !out.saved_through)) return false;
    tag = in.u8();
  }
  out.ticket_floor = 0;
  if (tag == kTicketFloorTag) {
    out.ticket_floor = in.u64();
    if (out.ticket_floor == 0) return false;
    tag = in.u8();
  }
  out.restore = {};
  if (tag == kRestoreMarkTag) {
    out.restore.run = Revision(in.u64());
    out.restore.file = in.u64();
    out.restore.start = in.bytes(in.u16());
    out.restore.end = in.bytes(in.u16());
    if (out.restore.empty()) return false;
    tag = in.u8();
  }
  out.kind = tag == 0 ? RangeDescriptor::Kind::kExplicit : RangeDescriptor::Kind::kRange;
  const bool is_store = tag == static_cast<uint8_t>(RangeDescriptor::Kind::kStore);
  if (is_store) out.kind = RangeDescriptor::Kind::kStore;
  out.base = in.u64();
  out.version = in.u64();
  const size_t start_bytes = in.u16();
  const size_t end_bytes = in.u16();
  out.start = in.bytes(start_bytes);
  out.end = in.bytes(end_bytes);
  out.last_child = {};
  if (out.kind == RangeDescriptor::Kind::kRange) out.last_child = GroupId(in.u64());
  out.frozen.reset();
  if (tag == kFrozenRangeTag) out.frozen = Freeze{GroupId(in.u64()), in.u64(), Revision(in.u64())};
  if (is_store ? out.version > 0 : tag > kFrozenRangeTag) return false;
  // The highest bit of a stored revision is used as a flag, so the base must not reach it.
  return !in.failed() && out.base < uint64_t{1} << 62 && start_bytes <= limits::kKeyBytesMax &&
         end_bytes <= limits::kKeyBytesMax && !span_of(out).is_empty();
}

struct Transaction;
/// The key whose range remembers the transaction, if it has an idempotency key. After a split the
/// other keys may belong to another range, and this one is then its home. It is the tail of its
/// log, or else its lowest contested key, or else its first key.
std::string_view remembering_key(const Transaction& transaction);

}  // namespace multiraft::kv
