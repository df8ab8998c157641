#pragma once
// The failures of the host and the engine, in the words that etcd's clients know.

#include "etcd_api/errors.h"
#include "multiraft/status.h"

namespace multiraft::etcd {

using etcd_api::Error;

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
