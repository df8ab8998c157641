#pragma once
// Requests of clients that wait inside a replica, with their deadlines.

#include <algorithm>
#include <functional>
#include <iterator>
#include <vector>

#include "base/task.h"
#include "env/clock.h"
#include "host/patience.h"
#include "host/replica/admission.h"
#include "host/results.h"
#include "multiraft/bytes.h"
#include "multiraft/types.h"

namespace multiraft::host {

struct PendingWrite {
  SharedBytes command;
  /// raft::payload_checksum() of the command, computed where the command entered the system.
  uint32_t checksum = 0;
  env::MonotonicTime deadline;
  Callback<void(WriteResult)> done;
  /// Position of the proposed entry; zero while the write waits for a leader.
  LogIndex index;
  Term term;
  env::MonotonicTime proposed_at;
  /// True if another node forwarded it: it is proposed here or refused, but never forwarded again.
  bool forwarded = false;
  Admission::Ticket ticket;
  Patience patience = {};
  uint64_t cost = 0;  ///< For WriteResult, once the write is applied.
};

struct PendingRead {
  raft::ReadMode mode = raft::ReadMode::kConfirmed;
  env::MonotonicTime deadline;
  Callback<void(ReadPermit)> done;
  Admission::Ticket ticket = {};
  bool is_inspection = false;  ///< See NodeHost::inspect().
  Patience patience = {};
};

/// Removes and returns the requests that match. These and the others keep their order.
template <class Requests, class Predicate>
auto take_if(Requests& requests, Predicate matches) {
  const auto first = std::stable_partition(requests.begin(), requests.end(), std::not_fn(matches));
  std::vector<typename Requests::value_type> taken(std::make_move_iterator(first),
                                                   std::make_move_iterator(requests.end()));
  requests.erase(first, requests.end());
  return taken;
}

}  // namespace multiraft::host
