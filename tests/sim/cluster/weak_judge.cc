#include "weak_judge.h"

#include <algorithm>
#include <utility>

namespace multiraft::sim {
namespace {

std::string milliseconds(int64_t ns) { return std::to_string(ns / env::kMillisecond) + " ms"; }

std::string client_with(Endpoints endpoints) {
  if (endpoints == Endpoints::kAll) return "a client of all nodes";
  return endpoints == Endpoints::kWeakOnly ? "a client of the weak node alone"
                                           : "a client of the healthy nodes";
}

}  // namespace

void WeakJudge::stall_connections(int64_t ns) { stalled_until_ = machines_.now() + ns; }

WeakJudge::CallId WeakJudge::begin(std::string what, Endpoints endpoints, bool is_on_weak_stream) {
  open_.emplace(++last_id_, Call{std::move(what), endpoints, is_on_weak_stream, machines_.now()});
  return last_id_;
}

void WeakJudge::succeed(CallId id) {
  const Call& call = open_.at(id);
  judge_time(call);
  if (machines_.traces()) {
    machines_.say(0, call.what + " of " + client_with(call.endpoints) + " took " +
                         milliseconds(machines_.now() - call.began));
  }
  ++successes_;
  open_.erase(id);
}

void WeakJudge::fail(CallId id, const std::string& why) {
  const Call& call = open_.at(id);
  violate("FAILED CALL", call,
          "fails after " + milliseconds(machines_.now() - call.began) + ": " + why);
  open_.erase(id);
}

void WeakJudge::look() {
  for (const auto& [id, call] : open_) judge_time(call);
}

bool WeakJudge::has_open_call(Endpoints endpoints) const {
  return std::ranges::any_of(open_,
                             [&](const auto& each) { return each.second.endpoints == endpoints; });
}

/// A call is given only the part of a failover that it has really met.
int64_t WeakJudge::bound_ns(const Call& call) const {
  int64_t bound_ns = kCallBoundNs;
  if (failover_at_) {
    bound_ns += std::clamp<int64_t>(*failover_at_ + kFailoverNs - call.began, 0, kFailoverNs);
  }
  // No server can help a client whose connection belongs to a thread that does not run.
  if (call.began < stalled_until_ && call.endpoints != Endpoints::kHealthy) {
    bound_ns += kHedgeNs + (call.is_on_weak_stream ? kStreamSilenceNs : 0);
  }
  return bound_ns;
}

void WeakJudge::judge_time(const Call& call) {
  const int64_t bound = bound_ns(call);
  if (machines_.now() - call.began <= bound) return;
  violate("SLOW CALL", call, "takes longer than " + milliseconds(bound));
}

void WeakJudge::violate(const std::string& kind, const Call& call, const std::string& what) {
  machines_.violate(kind + ": " + situation_ + ", and " + call.what + " of " +
                    client_with(call.endpoints) + " " + what);
}

}  // namespace multiraft::sim
