#pragma once
// The way from a merged watch to one node. A part is a span of keys that lies in one range.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/change_observer.h"

namespace multiraft::keyspace {

/// Names one attempt to watch a part, so that updates of an earlier attempt can be recognized.
using PartId = uint64_t;

struct PartRequest {
  static constexpr size_t kEncodedBytesMin = 33;
  PartId id = 0;
  GroupId group;
  std::string start;
  std::string end;                   ///< Empty: the end of the keyspace.
  std::optional<kv::Revision> from;  ///< nullopt: from now on.
};

struct PartUpdate {
  static constexpr size_t kEncodedBytesMin = 21;
  /// The numbers are sent between nodes. The first update of a part is one of the first three.
  /// After kRefused, kNoHistory and kEnded the source has forgotten the part.
  enum class Kind : uint8_t {
    kOpened,     ///< The changes after `through` will follow.
    kRefused,    ///< The node cannot serve these keys now.
    kNoHistory,  ///< It lacks some of the changes that were asked for.
    kChanges,    ///< Without changes: a sign of life.
    kCaughtUp,   ///< The same, and `through` is all that the range has applied there.
    kEnded,      ///< The same, but the range has changed, or left the node.
  };
  PartId id = 0;
  Kind kind = Kind::kChanges;
  /// All changes up to here are in this update or earlier ones; 0 says nothing. If `changes` has a
  /// later revision, the rest of that log entry follows.
  kv::Revision through;
  std::vector<kv::Change> changes;
};
constexpr PartUpdate::Kind last_of(PartUpdate::Kind) { return PartUpdate::Kind::kEnded; }

struct WatchUpdates {
  std::vector<PartUpdate> parts;
  std::vector<std::shared_ptr<const void>> owners;  ///< Memory that the changes point to.
};

/// Watches parts on one node, for one client. Used on one worker's thread. It reads no further than
/// next() has asked, and calls its `wake` when next() may have more.
class PartSource {
 public:
  virtual ~PartSource() = default;

  /// These two may take effect only with the following next(), so that they share one message.
  virtual void add(PartRequest part) = 0;
  virtual void remove(PartId id) = 0;
  /// Fills `updates`, which must be empty, and stops soon after `bytes_max`; with 0 it returns no
  /// changes. False: the source is broken, and all of its parts have ended.
  virtual bool next(size_t bytes_max, WatchUpdates& updates) = 0;
  /// Lets the following next() say how far each part is, if that needs no waiting.
  virtual void report_positions() {}
  /// Makes the source say soon how far one part is, on any node.
  virtual void report_position(PartId id) = 0;
};

}  // namespace multiraft::keyspace
