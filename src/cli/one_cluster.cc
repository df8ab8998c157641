#include "cli/one_cluster.h"

#include <absl/strings/str_cat.h>

#include <string>
#include <utility>

#include "client/api/cluster.h"

namespace multiraft::cli {

Status check_one_cluster(env::Environment& env, const client::Access& access,
                         const client::Response& first) {
  constexpr const char* kClusterField = "Multiraft-Cluster";
  constexpr int64_t kWaitMs = 1'000;
  const std::string ours(first.field(kClusterField));
  if (ours.empty() || (access.cluster && access.cluster->is_given())) return Status::ok();
  client::Options limits;
  limits.connect_timeout_ms = limits.timeout_ms = limits.silence_timeout_ms = kWaitMs;
  bool is_after_first = false;
  for (const env::Address& endpoint : access.endpoints) {
    if (!is_after_first) {
      is_after_first = endpoint.to_string() == first.endpoint;
      continue;
    }
    client::Access single = access;
    single.endpoints = {endpoint};
    single.cluster = nullptr;
    const auto response = client::make_client(env, std::move(single), limits)
                              ->call(client_api::get_livez().once().request);
    const std::string theirs(response ? response->field(kClusterField) : "");
    if (theirs.empty() || theirs == ours) continue;
    return {StatusCode::kWrongNode,
            absl::StrCat(
                "the endpoints lead to two clusters: ", first.endpoint, " to ", ours, ", and ",
                endpoint.to_string(), " to ", theirs,
                "; nothing was changed. Correct --endpoints, or choose one with --cluster-id")};
  }
  return Status::ok();
}

}  // namespace multiraft::cli
