#pragma once
// What the code that answers requests needs to know about the security of its node.

#include <cstdint>
#include <string_view>

namespace multiraft::security {

enum class Mode : uint8_t {
  kOff,         ///< There is no security directory.
  kPermissive,  ///< Plain connections and requests without credentials are still accepted.
  kStrict,
};

constexpr std::string_view to_string(Mode mode) {
  return mode == Mode::kOff ? "off" : mode == Mode::kPermissive ? "permissive" : "strict";
}

/// Thread-safe.
class Policy {
 public:
  virtual ~Policy() = default;

  /// Fixed while the node runs.
  virtual Mode mode() const = 0;
  /// True for any token that is in `admin.token` now. Compares in constant time.
  virtual bool is_admin_token(std::string_view token) const = 0;
  /// Grows whenever files of the security directory have been replaced. One atomic load.
  virtual uint64_t generation() const = 0;
};

}  // namespace multiraft::security
