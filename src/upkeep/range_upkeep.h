#pragma once
// Connects the measuring and splitting of ranges (range_sizer.h) to the controller and the event
// log.

#include <cstdint>
#include <memory>
#include <vector>

#include "base/counter.h"
#include "env/env.h"
#include "upkeep/range_sizer.h"

namespace multiraft::cluster {
class Controller;
}

namespace multiraft::registry {
class RegistryView;
}

namespace multiraft::upkeep {

/// About the ranges that this node leads.
struct RangeMetrics {
  uint64_t splits_by_size = 0;
  uint64_t splits_by_load = 0;
  uint64_t full = 0;
  uint64_t bytes_max = 0;
  uint64_t ops_per_s_max = 0;
};

/// One per node. Must outlive the engine and the host.
class RangeUpkeep {
 public:
  /// `env` must outlive this object.
  explicit RangeUpkeep(env::Environment& env) : env_(env) {}

  /// For the ChangeTap, and for the service, which counts its reads and asks whether a range is
  /// full.
  RangeMeter& meter() { return meter_; }
  /// `options` gives the node, the limits, the intervals and `thread_busy_ns`; the rest is set
  /// here.
  void start(RangeSizerOptions options, host::NodeHost& host, cluster::Controller& controller);
  /// Before the host stops. Idempotent.
  void stop() { sizer_.reset(); }
  /// Any thread, after start().
  RangeMetrics metrics() const;

 private:
  std::vector<ListedRange> changed_ranges(NodeId node);
  void split(GroupId range, SplitOrder order, Callback<void(Status)> done);

  env::Environment& env_;
  RangeMeter meter_;
  host::NodeHost* host_ = nullptr;
  cluster::Controller* controller_ = nullptr;
  /// The registry at the last call of changed_ranges().
  std::shared_ptr<const registry::RegistryView> listed_view_;
  Counter splits_by_size_;
  Counter splits_by_load_;
  std::unique_ptr<RangeSizer> sizer_;
};

}  // namespace multiraft::upkeep
