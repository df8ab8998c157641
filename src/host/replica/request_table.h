#pragma once
// Requests of this worker to other nodes that are not answered yet: forwarded writes and
// NodeHost::ask(). On the worker's thread only.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/call_payload.h"
#include "base/task.h"
#include "env/clock.h"
#include "host/replica/requests.h"
#include "multiraft/types.h"
#include "wire/messages.h"

namespace multiraft::host {

/// The top 16 bits of a request id are the number of the worker that asked, because the answer may
/// arrive on a connection of another worker. The other bits count from a random number, so that a
/// new process does not reuse ids of its predecessor, whose answers may still arrive. The transport
/// also drops such answers (wire::Response::asker); either protection would be enough.
constexpr uint32_t worker_of_request(uint64_t id) { return static_cast<uint32_t>(id >> 48); }
constexpr uint64_t first_request_id(uint32_t worker, uint64_t random) {
  constexpr uint64_t kRandomBits = (uint64_t{1} << 47) - 1;  // Leaves space to count up.
  return (uint64_t{worker} << 48) + (random & kRandomBits) + 1;
}

class RequestTable {
 public:
  /// Called for writes that were certainly not applied and may be tried again.
  using Again = std::function<void(GroupId, PendingWrite)>;

  /// Sees the result of a write that its leader has applied, before the client does. May be null.
  using Applied = std::function<void(GroupId, const WriteResult&)>;

  /// The connection in which a request was queued: whose it is, and how often it had broken before.
  struct Route {
    uint32_t worker;
    uint64_t breaks;
    friend bool operator==(const Route&, const Route&) = default;
  };

  RequestTable(uint32_t worker, uint64_t random, Again again, Applied applied = nullptr)
      : next_id_(first_request_id(worker, random)),
        again_(std::move(again)),
        applied_(std::move(applied)) {}

  uint64_t add_write(GroupId group, NodeId node, PendingWrite write);
  uint64_t add_request(NodeId node, env::MonotonicTime deadline,
                       Callback<void(Result<CallPayload>)> done, bool is_punctual = false);
  /// The earliest deadline that a client has set; Patience::kNever if there is none.
  env::MonotonicTime next_punctual_deadline() const;
  void queued(uint64_t id, Route route) { pending_.at(id).route = route; }
  /// The request was not sent after all. A write is tried again.
  void not_sent(uint64_t id);
  /// The same, but the caller gets the error `why`.
  void refused(uint64_t id, const Status& why);
  /// Ignored unless `from` is the node that was asked.
  void answered(NodeId from, const wire::Response& response);
  /// The connection broke. If `ever_connected` is false it never existed, so nothing was sent.
  void disconnected(NodeId node, bool ever_connected, Route route = {});
  /// Ends requests past their deadline. `take_back` removes a request from the send queue and
  /// returns true if it was never sent: then it certainly had no effect.
  using TakeBack = std::function<bool(NodeId node, uint64_t id)>;
  void expire(env::MonotonicTime now, const TakeBack& take_back);
  /// What the replica here knows about the node to which a write was forwarded.
  enum class Leader : uint8_t {
    kUnchanged,
    kReplaced,  ///< Another node leads. This one will respond soon, unless it is cut off.
    kLost,      ///< It is silent, and the replica no longer regards it as the leader.
  };
  /// Stops waiting for leaders that are lost, or that were replaced `patience_ns` ago. A write that
  /// was never sent is tried again, and the others end with an unknown outcome.
  void leave_former_leaders(env::MonotonicTime now, int64_t patience_ns,
                            const std::function<Leader(GroupId, NodeId)>& leader,
                            const TakeBack& take_back);
  void fail_all();
  bool empty() const { return pending_.empty(); }

 private:
  struct Pending {
    NodeId node;
    Route route{};
    GroupId group;
    env::MonotonicTime deadline;
    bool is_punctual = false;
    std::optional<env::MonotonicTime> replaced_at;
    std::optional<PendingWrite> write;
    Callback<void(Result<CallPayload>)> question;
  };
  static void end(Pending pending, Status status);
  template <class Predicate>
  std::vector<std::pair<uint64_t, Pending>> extract_if(Predicate predicate);
  template <class Predicate>
  void drop_if(Predicate predicate, const char* why);

  uint64_t next_id_;
  Again again_;
  Applied applied_;
  absl::flat_hash_map<uint64_t, Pending> pending_;
};

}  // namespace multiraft::host
