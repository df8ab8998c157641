#pragma once
// What keeps snapshots and checkpoints from being made, as far as one node knows. It is a part of
// the node's SelfReport.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/types.h"

namespace multiraft::nodes {

struct CutReport {
  static constexpr size_t kFullRangesMax = 8;
  static constexpr size_t kCauseBytesMax = 1'024;

  /// Checkpoints that this node has been trying to make for a long time.
  struct Stall {
    uint64_t seconds = 0;    ///< 0: there is no such checkpoint.
    std::string cause = {};  ///< Why the attempts fail. It contains no keys.
    friend bool operator==(const Stall&, const Stall&) = default;
  };

  Stall of_backups = {};
  Stall of_others = {};
  /// The first kFullRangesMax of the ranges that it leads and that refuse further snapshots.
  std::vector<GroupId> full_ranges = {};

  bool empty() const { return *this == CutReport(); }
  friend bool operator==(const CutReport&, const CutReport&) = default;
};

template <class Io, MaybeConst<CutReport::Stall> T>
void fields(Io& io, T& stall) {
  io(stall.seconds, stall.cause);
  io.require(stall.cause.size() <= CutReport::kCauseBytesMax);
}

template <class Io, MaybeConst<CutReport> T>
void fields(Io& io, T& report) {
  io(report.of_backups, report.of_others, report.full_ranges);
  io.require(report.full_ranges.size() <= CutReport::kFullRangesMax);
}

}  // namespace multiraft::nodes
