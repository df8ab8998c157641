#pragma once
// What the HTTP clients prove about themselves, and what a node must therefore do with their
// requests. These rules are independent of src/auth and of the registry.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "multiraft/client.h"
#include "sim_security.h"

namespace multiraft::sim {

/// What a request needs.
struct Needs {
  enum class Role : uint8_t { kNone, kUser, kReader, kWriter, kAdmin };
  Role role = Role::kNone;
  /// For readers and writers: the keys in [first, second). An empty end is no limit.
  std::vector<std::pair<std::string, std::string>> spans{};

  void add_key(std::string_view key) { spans.emplace_back(key, std::string(key) + '\0'); }
};

struct Credential {
  std::string user;
  Needs::Role role = Needs::Role::kNone;
  std::string prefix{};  ///< The role applies only to these keys.
  std::string token{};
  std::string identity{kTlsIdentity};
  /// Every node has known it, and nobody withdraws it. So no node may take it for invalid.
  bool is_permanent = false;
  /// By node: the time from which it must refuse the credential, because that was withdrawn.
  std::map<uint64_t, env::MonotonicTime> refused_from{};

  bool allows(const Needs& needs) const;
  /// True if the node must neither serve nor apply a request whose first byte was sent at `began`.
  bool must_be_refused(const Needs& needs, uint64_t node, env::MonotonicTime began) const;
  /// What is wrong with the response to such a request; empty if nothing is.
  std::string judge(const Needs& needs, uint64_t node, env::MonotonicTime began,
                    const client::Response& response) const;
};

}  // namespace multiraft::sim
