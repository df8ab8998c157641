#pragma once
// Makes groups forget their remembered requests if no further keyed write does that.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/lifetime.h"
#include "env/clock.h"
#include "env/executor.h"
#include "host/node_host.h"
#include "kv/types.h"
#include "multiraft/bytes.h"
#include "multiraft/types.h"

namespace multiraft::upkeep {

/// One per node. Four times per retention period, it reads the time of the oldest request in each
/// group that this node leads, which wakes none of them. It proposes sweeps (kv::encode_sweep())
/// only in those that have an overdue one, or that still keep the requests of a burst. While a node
/// is short of space for requests, it looks once per kv::long_retention_ms(). Works on the first
/// worker, and reads on the pool.
class RequestSweeper {
 public:
  /// `clock` tells the cluster's time. It and `host` must outlive this object. Both functions are
  /// called on the first worker, every second. Starts to work at once.
  RequestSweeper(host::NodeHost& host, const env::Clock& clock,
                 std::function<uint64_t()> cluster_version, std::function<bool()> is_space_short);
  /// Destroy it before the host stops, and not on one of the host's threads.
  ~RequestSweeper();
  RequestSweeper(const RequestSweeper&) = delete;
  RequestSweeper& operator=(const RequestSweeper&) = delete;

 private:
  void tick();
  void begin_round(const std::vector<host::ReplicaStatus>& replicas);
  void visit_next();
  void sweep(GroupId group, const SharedBytes& command);
  void end_visit();

  host::NodeHost& host_;
  const env::Clock& clock_;
  env::Executor& executor_;
  const std::function<uint64_t()> cluster_version_;
  const std::function<bool()> is_space_short_;
  kv::WallTime round_began_at_;
  std::vector<GroupId> waiting_;
  size_t visits_ = 0;
  std::optional<Lifetime> lifetime_{std::in_place};  ///< Destroyed on the executor.
};

}  // namespace multiraft::upkeep
