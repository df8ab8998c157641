#include "cli/one_cluster.h"

#include <absl/strings/str_cat.h>

#include <optional>
#include <string>
#include <utility>

#include "client/api/cluster.h"

namespace multiraft::cli {
namespace {

bool needs_comparison(const client::Access& access) {
  return access.endpoints.size() > 1 && access.cluster && !access.cluster->is_given() &&
         !access.cluster->is_compared();
}

class CheckedClient final : public client::Client {
 public:
  CheckedClient(env::Environment& env, client::Access access, const client::Options& options)
      : env_(env),
        access_(std::move(access)),
        client_(client::make_client(env, access_, options)) {}

  Result<client::Response> call(client::Request request, client::BodySink sink) override {
    // An ordinary read can itself choose the cluster, because we can still discard its response.
    // For a write or a stream that would be too late, so a probe chooses instead.
    const bool can_discard = request.method == "GET" && !sink;
    if (!can_discard && !has_response_ && !access_.cluster->chosen_at()) {
      client::Request probe = client_api::get_livez().request;
      probe.retry = request.retry;
      if (const auto alive = client_->call(std::move(probe)); !alive) return alive.status();
      has_response_ = true;
    }
    MR_RETURN_IF_ERROR(check_choice());
    Result<client::Response> response = client_->call(std::move(request), std::move(sink));
    if (!response) return response;
    has_response_ = true;
    if (can_discard) MR_RETURN_IF_ERROR(check_choice());
    return response;
  }

 private:
  Status check_choice() const {
    const std::optional<env::Address> chosen_at = access_.cluster->chosen_at();
    if (!chosen_at || *chosen_at == access_.endpoints.front()) return Status::ok();
    return check_one_cluster(env_, access_);
  }

  env::Environment& env_;
  const client::Access access_;
  const std::unique_ptr<client::Client> client_;
  bool has_response_ = false;  ///< If that has named no cluster, a probe will not either.
};

}  // namespace

Status check_one_cluster(env::Environment& env, const client::Access& access) {
  constexpr int64_t kWaitMs = 1'000;
  if (!needs_comparison(access)) return Status::ok();
  client::Options limits;
  limits.connect_timeout_ms = limits.timeout_ms = limits.silence_timeout_ms = kWaitMs;
  client::ClusterPin& pin = *access.cluster;
  bool is_after_choice = !pin.chosen_at();
  for (const env::Address& endpoint : access.endpoints) {
    if (!is_after_choice) {
      is_after_choice = pin.chosen_at() == endpoint;
      continue;
    }
    client::Access single = access;
    single.endpoints = {endpoint};
    single.cluster = nullptr;
    const auto response = client::make_client(env, std::move(single), limits)
                              ->call(client_api::get_livez().once().request);
    const std::string theirs(response ? response->field("Multiraft-Cluster") : "");
    if (theirs.empty() || pin.accept(theirs, endpoint, env.clock().now())) continue;
    return {StatusCode::kWrongNode,
            absl::StrCat(
                "the endpoints lead to two clusters: ", pin.chosen_at()->to_string(), " to ",
                pin.id(), ", and ", endpoint.to_string(), " to ", theirs,
                "; nothing was changed. Correct --endpoints, or choose one with --cluster-id")};
  }
  if (pin.chosen_at()) pin.note_compared();
  return Status::ok();
}

std::unique_ptr<client::Client> make_checked_client(env::Environment& env, client::Access access,
                                                    const client::Options& options) {
  if (!needs_comparison(access)) return client::make_client(env, std::move(access), options);
  return std::make_unique<CheckedClient>(env, std::move(access), options);
}

}  // namespace multiraft::cli
