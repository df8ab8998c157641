#pragma once
// The client of write fences. The functions block, keep no state, and may be retried.

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "backup/agent/planned_write.h"
#include "base/span.h"
#include "client/api/failure.h"
#include "multiraft/client.h"

namespace multiraft::agent {

inline constexpr size_t kFencedWritesMax = 1'000;

struct Fence {
  enum class Phase : uint8_t {
    kWrites,  ///< Clients can read the keys, which the holder has not changed.
    kAll,     ///< Clients cannot read them either, because they may be half changed.
    kLifting,
  };

  std::string id{};
  std::string token{};  ///< It changes with the holder.
  KeySpan span{};
  std::string holder{};
  Phase phase = Phase::kWrites;
  std::string note{};

  /// True if its keys have lost their last copy. Lifting it accepts that loss.
  bool is_loss() const;
  bool overlaps(Span keys) const { return keys.overlaps(span); }
};

struct FenceList {
  std::vector<Fence> fences{};  ///< Those that the user may see.
  std::string epoch{};          ///< Of the cluster.
};

/// Below cluster version 7, it fails in a way that client_api::is_too_old() recognizes.
client_api::MaybeFailure list_fences(client::Client& client, FenceList& list, bool retries = true);

/// One attempt. It succeeds once all ranges enforce the fence. After a failure, the fence may
/// exist.
client_api::MaybeFailure create_fence(client::Client& client, const KeySpan& span,
                                      const std::string& holder, const std::string& note,
                                      Fence& fence);
// These set `fence` to its state afterwards. They fail with kConflict if it has another holder by
// now, and with kNotFound if it has been lifted.
Status take_fence_over(client::Client& client, const std::string& holder, Fence& fence);
Status check_fence(client::Client& client, Fence& fence);
/// Enters Phase::kAll and replaces the note, in one step.
Status close_fence_to_reads(client::Client& client, const std::string& note, Fence& fence);

/// Also succeeds if the fence is gone.
Status lift_fence(client::Client& client, const Fence& fence);

/// Needs Phase::kAll. The writes are unconditional, and not atomic.
client_api::MaybeFailure write_behind_fence(client::Client& client, const Fence& fence,
                                            std::span<const PlannedWrite> writes);

}  // namespace multiraft::agent
