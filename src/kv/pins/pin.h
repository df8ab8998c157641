#pragma once
// A pin makes a range save the old rows of a span when they are overwritten or deleted
// (pins/README.md). The pins of a range are part of its descriptor.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/span.h"
#include "kv/types.h"

namespace multiraft::kv {

/// What each part of a snapshot records about the whole. It needs Feature::kListedSnapshots.
struct SnapshotFacts {
  WallTime taken_at{};       ///< Its instant. While it is open, the time of its request.
  uint32_t ttl_seconds = 0;  ///< As requested at its creation.
  /// Identifies its user like Pin::owner, but also an administrator. 0: the registry has no record
  /// of the user.
  uint64_t creator = 0;
  uint64_t registry_version = 0;  ///< A lasting version of the registry that had this user.
  bool is_backup = false;         ///< It may take one of the places that are kept for backups.
  friend bool operator==(const SnapshotFacts&, const SnapshotFacts&) = default;
};
/// Added to the encoded kind of a pin that has SnapshotFacts.
inline constexpr uint8_t kSnapshotFactsFlag = 0x80;

/// One part of the pin of a snapshot or a feed. It lies within its range. Merges keep the parts of
/// both ranges, so a range may have several parts with the same id, which never overlap.
struct Pin {
  /// The numbers are part of the formats.
  enum class Kind : uint8_t {
    kFeed = 1,  ///< Keeps every change after its revision, unless it is compact.
    /// A snapshot whose revision is not chosen yet. It keeps every change, and cannot be read.
    kOpenSnapshot = 2,
    kSnapshot = 3,  ///< Keeps the state at its revision.
  };
  Kind kind = Kind::kFeed;
  uint64_t id = 0;     ///< The number of the feed, or a random one. Never 0.
  uint64_t owner = 0;  ///< Identifies the user of a snapshot. 0: a feed, or an administrator.
  Revision revision{};
  /// For a snapshot. A feed has it while its consumer reads a backlog (PinCommand::kExtend).
  WallTime expires_at{};
  std::string start{};
  std::string end{};  ///< Empty: the end of the keyspace.
  /// Set for a compact feed, which makes later entries save no values. It needs the saved rows up
  /// to this revision only if it was converted from a feed that kept every change.
  Revision compact_from{};
  std::optional<SnapshotFacts> facts{};

  /// Identifies the user with whom a snapshot ends; 0: there is none.
  uint64_t user() const { return facts ? facts->creator : owner; }
  bool is_compact() const { return static_cast<bool>(compact_from); }
  bool is_feed() const { return kind == Kind::kFeed; }
  /// True if both are parts of the same snapshot or feed.
  bool belongs_with(const Pin& other) const {
    return id == other.id && owner == other.owner && is_feed() == other.is_feed();
  }
  bool contains(std::string_view key) const { return span_of(*this).contains(key); }
  bool overlaps(std::string_view first, std::string_view behind) const {
    return span_of(*this).meets({first, behind});
  }
  friend bool operator==(const Pin&, const Pin&) = default;
};

/// Per range. Feeds are limited by the registry instead.
inline constexpr size_t kSnapshotsMax = 64;
inline constexpr size_t kSnapshotsPerOwnerMax = 16;
/// So many snapshots of backups count towards neither kSnapshotsMax nor kSnapshotBytesMax.
inline constexpr size_t kBackupSnapshotsMax = 8;
/// Every commit of a range writes its pins, so their encoded size is limited too.
inline constexpr size_t kSnapshotBytesMax = size_t{64} << 10;
inline constexpr size_t kSnapshotBytesPerOwnerMax = size_t{20} << 10;
/// The limit for all parts. A merge that exceeds it drops the pins that take the most space.
inline constexpr size_t kPinBytesMax = size_t{256} << 10;

/// An immutable list of parts, in which those of one pin are adjacent and sorted by key. Copies
/// share it.
class Pins {
 public:
  Pins() = default;
  explicit Pins(std::vector<Pin> parts);

  bool empty() const { return parts_ == nullptr; }
  std::span<const Pin> parts() const { return empty() ? std::span<const Pin>() : *parts_; }
  /// The parts of the snapshot or feed that overlap the span, if they cover all of it. Otherwise
  /// nothing. `kind` must match exactly.
  std::span<const Pin> covering(Pin::Kind kind, uint64_t id, std::string_view start,
                                std::string_view end) const;
  /// True if one feed covers the span with parts that `accepts` all accepts.
  bool has_feed(std::string_view start, std::string_view end,
                absl::FunctionRef<bool(const Pin&)> accepts) const;
  // -- These two leave out compact feeds, so they say whether old values must be saved.
  bool overlaps(std::string_view start, std::string_view end) const;
  bool contains(std::string_view key) const;
  // -- These two consider only compact feeds.
  bool tracks(std::string_view start, std::string_view end) const;
  bool tracks(std::string_view key) const;

  /// The parts within the span, for one half of a split.
  Pins within(std::string_view start, std::string_view end) const;
  /// The parts of both sides of a merge.
  Pins joined_with(const Pins& right) const;

  void encode(ByteWriter& out) const;
  /// Returns false if the list is malformed.
  bool decode(ByteReader& in);

  friend bool operator==(const Pins& a, const Pins& b);

 private:
  std::shared_ptr<const std::vector<Pin>> parts_;
};

/// The number that stands for a user in Pin::owner and SnapshotFacts::creator. Never 0.
uint64_t pin_owner_of(std::string_view user);

size_t encoded_bytes(const Pin& pin);
void encode_pin(const Pin& pin, ByteWriter& out);
/// Returns false if the pin is malformed.
bool decode_pin(ByteReader& in, Pin& out);

}  // namespace multiraft::kv
