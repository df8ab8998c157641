#pragma once
// Finds out whether a merge could cost a snapshot or a feed its pin (kv/pins/merge_limits.h).
//
// It counts the saved rows in this node's replicas of both ranges. The reports of leaders would not
// do: they are late, a new leader has none, and their sizes are those after compression.

#include <array>
#include <cstdint>
#include <memory>
#include <string>

#include "cluster/common/node_context.h"
#include "kv/command.h"
#include "kv/pins/history_reads.h"

namespace multiraft::cluster {

/// One per attempt to merge two ranges, in a shared_ptr. On the controller's executor; it reads on
/// the pool, and stops at the first page beyond the limit.
class PinCheck : public std::enable_shared_from_this<PinCheck> {
 public:
  PinCheck(NodeContext& context, const kv::MergeStep& step, uint64_t history_bytes_max)
      : context_(context),
        history_bytes_max_(history_bytes_max),
        sides_{Side{step.left}, Side{step.right}} {}

  /// kConflict: the ranges must not be merged now, and the message says what an operator can do.
  /// Other errors may pass. A later call reads only the ranges whose saved rows or pins have
  /// changed. One call at a time.
  void run(env::MonotonicTime deadline, Callback<void(Status)> done);

 private:
  struct Side {
    GroupId range;
    bool is_counted = false;
    // -- When the count began.
    kv::Pins pins = {};
    kv::Revision saved_through = {};

    uint64_t kept_bytes = 0;
  };
  struct Sighting;

  void look_at(size_t index);
  void count(size_t index, const Sighting& seen);
  void read_page(size_t index, std::string from);
  void take_page(size_t index, const Result<kv::HistoryPage>& page);
  /// About the sides up to this one. The other one may have the figures of an earlier call.
  Status judge(size_t through) const;
  void end_side(size_t index);
  void finish(Status status);

  NodeContext& context_;
  const uint64_t history_bytes_max_;
  std::array<Side, 2> sides_;
  env::MonotonicTime deadline_;
  Callback<void(Status)> done_;
};

}  // namespace multiraft::cluster
