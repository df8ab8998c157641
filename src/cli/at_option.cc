#include "cli/at_option.h"

#include <algorithm>

#include "backup/agent/point_choice.h"
#include "backup/agent/times.h"
#include "backup/cluster_clock.h"

namespace multiraft::cli {
namespace {

using agent::Moment;

constexpr uint64_t kFutureToleranceMs = 60'000;
/// About the default interval of restore points.
constexpr uint64_t kNoticeableSkewMs = 5'000;

/// A user who has noted the time on this machine would get a state from after the mistake.
void warn_of_skew(Session& session, uint64_t cluster_ms) {
  const uint64_t local_ms = agent::wall_ms(session.environment().clock());
  const uint64_t skew_ms = std::max(local_ms, cluster_ms) - std::min(local_ms, cluster_ms);
  if (skew_ms < kNoticeableSkewMs) return;
  session.complain("warning: this machine's clock is " + agent::rough_duration(skew_ms) +
                   (local_ms > cluster_ms ? " ahead of" : " behind") +
                   " the cluster's, and restore points have the cluster's times. If --at comes "
                   "from this machine, correct it, or give a time such as '10m ago'");
}

}  // namespace

std::optional<uint64_t> ChosenTime::limit_in(const agent::Catalog& catalog) const {
  if (!moment) return std::nullopt;
  return agent::time_of(catalog, *moment, now_ms);
}

Result<ChosenTime> read_at(Session& session, const Arguments& arguments, ClusterUse use) {
  ChosenTime chosen;
  if (arguments.has("at")) {
    const Result<Moment> moment = agent::typed_moment(arguments.text("at"), absl::LocalTimeZone());
    if (!moment) return Status(moment.status().code(), "--at " + moment.status().message());
    chosen.moment = *moment;
  }
  backup::ClusterClock clock(session.environment().clock());
  const auto is_in_future = [&] {
    const uint64_t now_ms = clock.now_ms();
    return chosen.moment && chosen.moment->resolve(now_ms) > now_ms + kFutureToleranceMs;
  };
  const bool asks = use == ClusterUse::kAlways || chosen.is_relative() || is_in_future();
  const bool has_cluster_time = asks && clock.synchronize(session.client());
  chosen.now_ms = clock.now_ms();
  if (!chosen.moment) return chosen;
  const std::string at = agent::time_text(chosen.moment->resolve(chosen.now_ms));
  if (chosen.is_relative()) {
    session.complain("by " + std::string(has_cluster_time ? "the cluster's" : "this machine's") +
                     " clock, that is --at " + at);
  } else if (has_cluster_time && chosen.moment->form == Moment::Form::kAbsolute) {
    warn_of_skew(session, chosen.now_ms);
  }
  // With a wrong time zone, the newest state would silently include the mistake that is to be
  // undone. But the name of a file is right even if the clock that has named it was wrong.
  if (!is_in_future() || chosen.moment->form == Moment::Form::kFileName) return chosen;
  return Status(StatusCode::kInvalidArgument,
                "--at is " + at + ", but it is only " + agent::time_text(chosen.now_ms) +
                    ": check the time zone, or use --at now for the newest restore point");
}

}  // namespace multiraft::cli
