#pragma once
// What the code that answers requests needs to know about the security of its node.

#include <cstdint>
#include <string>
#include <string_view>

#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::security {

enum class Mode : uint8_t {
  kOff,         ///< There is no security directory.
  kPermissive,  ///< Plain connections and requests without credentials are still accepted.
  kStrict,
};

constexpr std::string_view to_string(Mode mode) {
  return mode == Mode::kOff ? "off" : mode == Mode::kPermissive ? "permissive" : "strict";
}

/// Whether a node knows which rights the cluster has withdrawn.
enum class Freshness : uint8_t {
  kStarting,   ///< It has just started, and waits for the leader of group 0.
  kIsolated,   ///< It has waited in vain for some seconds, and relies on its saved revocations.
  kConfirmed,  ///< It has caught up with the leader of group 0 since its start.
  kBehind,  ///< It knows that its copy of the registry is out of date, or that it would not learn
            ///< so.
};

/// Thread-safe.
class Policy {
 public:
  virtual ~Policy() = default;

  /// Fixed while the node runs.
  virtual Mode mode() const = 0;
  /// True for any token that the directory accepts now. Compares hashes in constant time.
  virtual bool is_admin_token(std::string_view token) const = 0;
  /// Grows whenever files of the security directory have been replaced. One atomic load.
  virtual uint64_t generation() const = 0;
  virtual Freshness freshness() const = 0;
  /// kConflict if the key belongs to this node or to a CA of the security directory.
  virtual Status check_revocable(const std::string& fingerprint) const = 0;
  /// kInvalidArgument completes a sentence about `pem`: why it cannot be a store's `client_ca`.
  virtual Status check_client_ca(std::string_view pem) const = 0;
  /// Completes a sentence about `pem`: which other store could lose clients if it became the
  /// `client_ca` of `store`, which is 0 for new stores. Empty if none could.
  virtual std::string effect_of_client_ca(std::string_view pem, GroupId store) const = 0;
};

}  // namespace multiraft::security
