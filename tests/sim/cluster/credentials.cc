#include "credentials.h"

#include <algorithm>

#include "base/coverage.h"
#include "base/span.h"
#include "kv/kv_engine.h"

namespace multiraft::sim {

bool Credential::allows(const Needs& needs) const {
  if (role < needs.role) return false;
  return prefix.empty() || std::ranges::all_of(needs.spans, [this](const auto& span) {
           return span.first >= prefix && !span.second.empty() && span.second <= prefix_end(prefix);
         });
}

bool Credential::must_be_refused(const Needs& needs, uint64_t node,
                                 env::MonotonicTime began) const {
  if (!allows(needs)) return true;
  const auto from = refused_from.find(node);
  return needs.role != Needs::Role::kNone && from != refused_from.end() && began >= from->second;
}

std::string Credential::judge(const Needs& needs, uint64_t node, env::MonotonicTime began,
                              const client::Response& response) const {
  const int status = response.status;
  const bool is_denied = status == 401 || status == 403;
  const std::string what =
      "node " + std::to_string(node) + " returns " + std::to_string(status) + " to " + user;
  if (!must_be_refused(needs, node, began)) {
    return is_denied && is_permanent ? "LOCKED OUT: " + what + ": " + response.body : "";
  }
  // The other refusals come before the node looks at the keys, or replace a denial in a retry.
  if (!is_denied && status != 400 && status != 408 && status != 429 && status != 503 &&
      status != 504) {
    return "UNAUTHORIZED: " + what +
           (allows(needs) ? ", whose access was withdrawn" : ", who lacks the right");
  }
  if (!allows(needs)) {
    MR_COVERAGE("sim: request without the right is refused");
  } else if (is_denied) {
    MR_COVERAGE("sim: withdrawn credential is refused");
  } else if (status == 503) {
    MR_COVERAGE("sim: node that is behind refuses a withdrawn credential");
  }
  return "";
}

}  // namespace multiraft::sim
