#pragma once
// Write fences: a span that only its holder may change (docs/adr/0073-write-fences.md). Each call
// first records what is wanted in the registry, and then makes the ranges enforce that.
//
// The calls follow the router's rules for threads, callbacks and callers. They need the role writer
// for the fence's span, and fail with kUnsupported below Feature::kWriteFences. Every call may be
// repeated, and one that has failed with kUnavailable may have taken effect in some ranges.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keyspace/router.h"
#include "kv/fence_command.h"
#include "registry/fence.h"
#include "service/administration.h"

namespace multiraft::keyspace {

/// kNotFound: the registry has no fence with this id.
inline constexpr std::string_view kNoSuchFence = "no_such_fence";
/// kConflict: the caller no longer holds the fence.
inline constexpr std::string_view kFenceTakenOver = "fence_taken_over";

/// It has no state of its own, so Router::fences() makes one for each call.
class Fences {
 public:
  using Done = Router::Done<registry::FenceRecord>;

  explicit Fences(RangeCaller& ranges) : ranges_(ranges) {}

  /// For an update of the action kCreate or kChange. `done` comes once every range enforces the
  /// fence and no transaction has a lock in it.
  void update(const Caller& caller, registry::UpdateFence update, Done done);
  /// `done` comes once every range is open and the record is gone.
  void lift(const Caller& caller, uint64_t id, std::string holder,
            Router::Done<service::Done> done);

  /// All fences for a monitor, and otherwise those whose keys the caller may write.
  void list(const Caller& caller, Router::Done<service::FenceList> done);
  /// Also for a monitor.
  void find(const Caller& caller, uint64_t id, Done done);

  // -- For the holder of `token`.

  /// Router::scan() with ScanQuery::fence_token, which also tells a former holder to stop.
  void scan(const Caller& caller, service::ScanQuery query, const service::ReadOptions& options,
            Router::Done<service::ScanAnswer> done);
  /// Not atomic. A copy of the request may be applied late, so a holder must not write different
  /// values to one key. The views are only used during the call.
  void write(const Caller& caller, uint64_t id, uint64_t token, std::vector<kv::FenceWrite> writes,
             Router::Done<service::Done> done);

 private:
  RangeCaller& ranges_;
};

}  // namespace multiraft::keyspace
