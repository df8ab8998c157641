#pragma once
// Watches parts on another node by long polls on the connection between the nodes. However many
// parts there are, they share one session (poll_server.h), and one poll waits for all of them.

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <vector>

#include "base/call_payload.h"
#include "base/lifetime.h"
#include "keyspace/watch/part_source.h"
#include "keyspace/watch/watch_hub.h"

namespace multiraft::keyspace {

/// Nothing is ever sent again: after any failure the source is broken, and the merged watch opens
/// its parts again at their positions.
class PolledParts final : public PartSource {
 public:
  /// Both nodes charge the watch to the tenant of `account`.
  PolledParts(WatchHub& hub, NodeId node, uint64_t session, admission::Account account, Task wake)
      : hub_(hub),
        node_(node),
        session_(session),
        account_(std::move(account)),
        wake_(std::move(wake)) {}
  ~PolledParts() override;

  void add(PartRequest part) override { added_.push_back(std::move(part)); }
  void remove(PartId id) override { removed_.push_back(id); }
  void report_position(PartId id) override { reported_.insert(id); }
  bool next(size_t bytes_max, WatchUpdates& updates) override;

 private:
  void poll(size_t bytes_max);
  /// False if the answer cannot be used.
  bool keep(uint64_t sequence, Result<CallPayload> answer);

  WatchHub& hub_;
  const NodeId node_;
  const uint64_t session_;
  const admission::Account account_;
  Task wake_;
  std::deque<PartRequest> added_;  ///< Not sent yet, like `removed_`.
  std::vector<PartId> removed_;
  std::set<PartId> reported_;
  uint64_t sent_ = 0;              ///< Sequence number of the last poll.
  uint64_t handed_out_ = 0;        ///< That of the last answer that next() has returned.
  bool asks_for_changes_ = false;  ///< The last poll does.
  /// By sequence number, because a short response may overtake a long one.
  std::map<uint64_t, WatchUpdates> answers_;
  bool is_broken_ = false;
  bool is_busy_ = false;        ///< The last response was not a short one.
  admission::Charge reserved_;  ///< For the decoded changes of a large response.
  Lifetime lifetime_;
};

}  // namespace multiraft::keyspace
