#pragma once
// Looks after the pins and saved rows of the ranges that this node leads (upkeep/README.md). It
// drops the pins of expired snapshots, removed users and deleted feeds, trims the rows that no pin
// needs, drops pins that hold too much, and reports on them. It keeps nothing on disk.

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "env/env.h"
#include "host/node_host.h"
#include "host/write_gate.h"
#include "kv/pins/pin_sink.h"
#include "kv/types.h"
#include "nodes/report_table.h"
#include "registry/view.h"

namespace multiraft::upkeep {

struct PinKeeperOptions {
  NodeId node;
  uint64_t range_bytes_max = 0;  ///< For the saved rows that the pins of one range need.
  std::function<std::shared_ptr<const registry::RegistryView>()> registry;
  const nodes::ReportTable* reports = nullptr;
  const env::Clock* clock = nullptr;  ///< Tells the cluster's time.
  env::EventLog* log = nullptr;
};

struct PinMetrics {
  uint64_t saved_bytes = 0;  ///< That pins need in all replicas here, as their leaders report.
  uint64_t snapshots = 0;    ///< With a pin in a range that this node leads.
  // -- Pins that this node has dropped, one for each range.
  uint64_t dropped_expired = 0;
  uint64_t dropped_deleted = 0;
  uint64_t dropped_for_space = 0;
};

/// The saved rows that the pins of a range need, before compression.
struct KeptHistory {
  uint64_t bytes = 0;  ///< A lower bound.
  /// If this is the range's RangeDescriptor::saved_through, no further row is needed.
  kv::Revision counted_through = {};
};

/// One per node. Works on the first worker, and reads on the pool. Must outlive the host.
class PinKeeper final : public kv::PinSink {
 public:
  PinKeeper();
  ~PinKeeper() override;

  /// For HostOptions::write_gate. It delays deletions whose copies may not fit (deletion_gate.h).
  /// `first`, which may be null, judges each write before that.
  host::WriteGate& write_gate(host::WriteGate* first);
  /// What `options` refers to must exist until the host has stopped.
  void start(PinKeeperOptions options, host::NodeHost& host);
  /// Before the host stops, and not on one of its threads. Idempotent.
  void stop();
  /// On the first worker, also before start(). The keeper visits only replicas that have changed.
  void on_progress(const host::ProgressChanges& changes);
  /// On the first worker. It knows only the ranges that this node leads.
  KeptHistory kept_history(GroupId range) const;

  // -- Any thread.
  void on_dropped(GroupId group, const kv::Pin& pin) override;
  nodes::HistoryReport report() const;
  PinMetrics metrics() const;
  /// For nodes::CutReport::full_ranges.
  std::vector<GroupId> full_ranges() const;
  /// The saved rows that a snapshot needs in the ranges that this node leads, when last measured.
  uint64_t snapshot_bytes(uint64_t number) const;

 private:
  class Work;
  const std::unique_ptr<Work> work_;
};

}  // namespace multiraft::upkeep
