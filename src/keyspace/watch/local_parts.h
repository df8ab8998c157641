#pragma once
// Watches parts in the replicas of this node, for a merged watch here or on another node.

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "base/limits.h"
#include "keyspace/watch/part_source.h"
#include "keyspace/watch/watch_hub.h"

namespace multiraft::keyspace {

/// One call of next() takes no further change once it has this much, not even of the same log
/// entry: the deletion of a prefix may have more changes than fit into a message.
inline constexpr size_t kUpdatesBytesMax = limits::kMiB;

class LocalParts final : public PartSource {
 public:
  /// `wake` may be called during add(). It must not call the source.
  LocalParts(const WatchHub& hub, const Caller& caller, Task wake)
      : hub_(hub), caller_(caller), wake_(std::move(wake)) {}

  void add(PartRequest part) override;
  void remove(PartId id) override;
  bool next(size_t bytes_max, WatchUpdates& updates) override;
  void report_positions() override;
  void report_position(PartId id) override;

 private:
  struct Part {
    GroupId group;
    std::shared_ptr<const MemoryCharge> charge;
    std::unique_ptr<service::Watch> watch;
    bool is_ready = false;  ///< It is in `ready_`.
    // -- The last result of the watch, until all of its changes are handed out.
    service::Watch::Batch batch;
    service::Watch::State state = service::Watch::State::kOpen;
    size_t handed_out = 0;
  };

  void opened(PartId id, service::Reply<service::WatchAnswer> reply);
  void make_ready(PartId id, Part& part);
  void make_range_ready(GroupId group);
  /// Adds the part's update, and its size to `bytes`. False if it only reports the position.
  bool read(PartId id, Part& part, size_t bytes_max, size_t& bytes, WatchUpdates& updates);

  const WatchHub& hub_;
  const Caller caller_;
  Task wake_;
  std::map<PartId, Part> parts_;
  std::set<std::pair<GroupId, PartId>> parts_by_range_;
  std::deque<PartId> ready_;  ///< Parts take turns, so that a busy one cannot starve the others.
  std::vector<PartUpdate> verdicts_;  ///< Whether parts were opened.
  bool must_report_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::keyspace
