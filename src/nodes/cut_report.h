#pragma once
// What keeps snapshots and checkpoints from being made, as far as one node knows. It is a part of
// the node's SelfReport.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/types.h"

namespace multiraft::nodes {

struct CutReport {
  static constexpr size_t kFullRangesMax = 8;
  static constexpr size_t kCauseBytesMax = 1'024;
  static constexpr size_t kFeedsMax = 1'024;

  /// Checkpoints that this node has been trying to make for a long time.
  struct Stall {
    uint64_t seconds = 0;    ///< 0: there is no such checkpoint.
    std::string cause = {};  ///< Why the attempts fail. It contains no keys.
    friend bool operator==(const Stall&, const Stall&) = default;
  };

  /// The checkpoints that one worker has sent to the consumer of a feed, or of one of its parts.
  struct Feed {
    static constexpr size_t kEncodedBytesMin = 21;
    uint64_t number = 0;
    uint32_t part = 0;
    std::optional<uint64_t> age_seconds = {};  ///< Of the last one.
    uint64_t waiting_seconds = 0;  ///< For how long the consumer has been reading without one.
    friend bool operator==(const Feed&, const Feed&) = default;
  };

  Stall of_backups = {};
  Stall of_others = {};
  /// The first kFullRangesMax of the ranges that it leads and that refuse further snapshots.
  std::vector<GroupId> full_ranges = {};
  std::vector<Feed> feeds = {};  ///< A tagged field.

  /// About the fixed fields.
  bool empty() const {
    return of_backups == Stall() && of_others == Stall() && full_ranges.empty();
  }
  friend bool operator==(const CutReport&, const CutReport&) = default;
};

template <class Io, MaybeConst<CutReport::Stall> T>
void fields(Io& io, T& stall) {
  io(stall.seconds, stall.cause);
  io.require(stall.cause.size() <= CutReport::kCauseBytesMax);
}

template <class Io, MaybeConst<CutReport::Feed> T>
void fields(Io& io, T& feed) {
  io(feed.number, feed.part, feed.age_seconds, feed.waiting_seconds);
}

template <class Io, MaybeConst<CutReport> T>
void fields(Io& io, T& report) {
  io(report.of_backups, report.of_others, report.full_ranges);
  io.require(report.full_ranges.size() <= CutReport::kFullRangesMax);
}

}  // namespace multiraft::nodes
