#include "cli/one_cluster.h"

#include <absl/strings/str_cat.h>

#include <string>
#include <utility>

#include "client/api/cluster.h"

namespace multiraft::cli {

Result<bool> check_one_cluster(env::Environment& env, const client::Access& access,
                               const client::Response* first) {
  constexpr const char* kClusterField = "Multiraft-Cluster";
  constexpr int64_t kWaitMs = 1'000;
  if (access.endpoints.size() < 2 || (access.cluster && access.cluster->is_given())) return true;
  client::Options limits;
  limits.connect_timeout_ms = limits.timeout_ms = limits.silence_timeout_ms = kWaitMs;
  std::string ours(first != nullptr ? first->field(kClusterField) : "");
  std::string our_endpoint = first != nullptr ? first->endpoint : "";
  bool is_after_first = first == nullptr;
  for (const env::Address& endpoint : access.endpoints) {
    if (!is_after_first) {
      is_after_first = endpoint.to_string() == our_endpoint;
      continue;
    }
    client::Access single = access;
    single.endpoints = {endpoint};
    single.cluster = nullptr;
    const auto response = client::make_client(env, std::move(single), limits)
                              ->call(client_api::get_livez().once().request);
    const std::string theirs(response ? response->field(kClusterField) : "");
    if (theirs.empty() || theirs == ours) continue;
    if (!ours.empty()) {
      return Status(
          StatusCode::kWrongNode,
          absl::StrCat(
              "the endpoints lead to two clusters: ", our_endpoint, " to ", ours, ", and ",
              endpoint.to_string(), " to ", theirs,
              "; nothing was changed. Correct --endpoints, or choose one with --cluster-id"));
    }
    ours = theirs;
    our_endpoint = endpoint.to_string();
    if (access.cluster) access.cluster->accept(ours, endpoint, env.clock().now());
  }
  return !ours.empty();
}

}  // namespace multiraft::cli
