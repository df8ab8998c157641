#pragma once
// The failures of the host and the engine, in the words that etcd's clients know.

#include <optional>

#include "etcd/api/errors.h"
#include "etcd/store/stores.h"
#include "multiraft/status.h"

namespace multiraft::etcd {

using etcd_api::Error;

/// Unlike "no leader", this error does not make Go's client give up its watches.
inline constexpr Error kCatchingUp{
    etcd_api::Code::kUnavailable,
    "multiraft: this member has not caught up with its store and did not run the call: retry, or "
    "use another member"};

inline constexpr Error kReplicasDiffer{
    etcd_api::Code::kUnavailable,
    "multiraft: the replicas of this store differ, and none has a majority: start the members that "
    "are down, or choose the copy to keep, as multiraftctl health describes"};

/// Returns nothing unless the error means that a valid call was refused.
inline std::optional<Refusal> refusal_of(Error error) {
  if (error == etcd_api::kNoSpace) return Refusal::kQuota;
  if (error == kCatchingUp) return Refusal::kCatchingUp;
  if (error == etcd_api::kTooManyRequests || error == etcd_api::kTooManyLeases ||
      error == etcd_api::kNoAnswerMemory) {
    return Refusal::kOverload;
  }
  return std::nullopt;
}

inline Error to_error(const Status& status) {
  switch (status.code()) {
    case StatusCode::kUnavailable:
    case StatusCode::kNotLeader:
      return etcd_api::kNoLeader;
    case StatusCode::kNotFound:
    case StatusCode::kCancelled:
    case StatusCode::kUnsupported:
      return etcd_api::kStopped;
    case StatusCode::kOverloaded:
      return etcd_api::kTooManyRequests;
    case StatusCode::kNoSpace:
      return etcd_api::kNoSpace;
    case StatusCode::kTooLarge:
      return etcd_api::kRequestTooLarge;
    case StatusCode::kCorruption:
      return etcd_api::kDamaged;
    default:
      // A timeout leaves the outcome unknown, and makes clients try another member.
      return etcd_api::kTimedOut;
  }
}

}  // namespace multiraft::etcd
