#pragma once
// Divides ranges that this node leads, and sees to it that the registry hears of it.
//
//   FlushHint     -> the members: they flush now, so that the flush after the split is short
//   ReserveSplit  -> group 0: a number for the offspring, and a replica of it beside each of the
//                    range's
//   split         -> the range's own log: the one place where it happens
//   SplitDone     -> group 0: others find the keys
//
// A leader that ends in between leaves a reservation. Each new leader looks at its range first,
// while no split is in the log that is not applied. Then the version of the borders says whether
// the split has happened: it is reported, or the reservation is dropped. Nothing else is evidence,
// least of all a request that failed.
//
// A registry that was restored from an older state may lack whole splits. Then each leader corrects
// the record of its own range: first the parent gives up keys, then its offspring fill the gap.
//
// A range that was recovered from an older copy may lack whole splits. Then its leader cuts off the
// keys that the registry gives to others, by a split whose offspring has no replica anywhere.
//
// While a range takes part in a merge, each look at it goes to RangeMerger, and splits wait.

#include <absl/container/flat_hash_map.h>

#include <deque>
#include <string>

#include "base/counter.h"
#include "cluster/common/node_context.h"
#include "cluster/common/range_facts.h"
#include "cluster/ranges/flush_hints.h"
#include "cluster/ranges/range_merger.h"
#include "cluster/recovery/copy_saver.h"

namespace multiraft::cluster {

/// On the controller's executor.
class RangeDivider {
 public:
  RangeDivider(NodeContext& context, FlushHints& flush_hints, RangeMerger& merger, CopySaver& saver)
      : context_(context), flush_hints_(flush_hints), merger_(merger), saver_(saver) {}

  /// Done once both halves have leaders; at once where the range begins with the key already.
  /// kNotLeader: another node leads the range; kConflict: the key is another range's by now;
  /// kUnavailable: not now; kUnknownOutcome. `is_automatic`: no operator has chosen the key.
  void split(GroupId range, std::string key, bool is_automatic, Callback<void(Status)> done);
  /// This node leads the range from now on.
  void on_leading(GroupId range);
  /// Begins to compare, once in a while, what the registry says of the ranges that are led here.
  void start();
  /// Looks at ranges that the registry has forgotten, or for which something is reserved, or that
  /// take part in a merge.
  void on_registry(const registry::RegistryView& before, const registry::RegistryView& after);
  /// Splits that were proposed here and have happened. Any thread.
  uint64_t splits() const { return splits_.value(); }

 private:
  using Facts = RangeFacts;
  struct Order {
    std::string key;
    bool is_automatic = false;
    env::MonotonicTime deadline;  ///< Until it has been proposed.
    Callback<void(Status)> done;
    bool hinted = false;  ///< The members were asked to flush.
  };
  /// A range is looked at by one task at a time.
  struct Work {
    std::deque<Order> orders;
    bool look = false;  ///< For what was left behind. Taken when a look begins.
    bool busy = false;
  };

  void look_at_all();
  /// Looks closely only if the registry differs: a local read lets the range go on hibernating.
  void glance(GroupId range);
  void work_on(GroupId range);
  void next(GroupId range);
  void next_later(GroupId range, int64_t after_ns);
  void look_again(GroupId range, int64_t after_ns);
  void look_again(GroupId range) { look_again(range, context_.timing.heartbeat_ns); }
  void expire_orders(Work& work);
  void refuse_orders(GroupId range, const Status& why);
  void finish(GroupId range, Status status);
  void learn(GroupId range, Callback<void(Result<Facts>)> done);
  void read_descriptor(GroupId range, const host::ReplicaStatus& leader,
                       Callback<void(Result<Facts>)> done);
  void settle(GroupId range, const Facts& facts);
  void report(GroupId range, const Facts& facts);
  void correct(GroupId range, const Facts& facts);
  void cut_back(GroupId range, const Facts& facts);
  void confirm_cut(GroupId range, const Facts& facts, const std::string& end);
  void propose_cut(GroupId range, const Facts& facts, const std::string& end);
  void drop(GroupId range, Term term);
  void begin(GroupId range, const Facts& facts);
  void reserve(GroupId range, const Facts& facts);
  void propose(GroupId range, const Facts& facts);
  void proposed(GroupId range, const registry::SplitDone& split, const host::WriteResult& result);
  void await_leader(GroupId range, GroupId offspring, env::MonotonicTime deadline);

  NodeContext& context_;
  FlushHints& flush_hints_;
  RangeMerger& merger_;
  CopySaver& saver_;
  absl::flat_hash_map<GroupId, Work> work_;
  Counter splits_;
};

}  // namespace multiraft::cluster
