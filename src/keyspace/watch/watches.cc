#include "keyspace/watch/watches.h"

#include <algorithm>
#include <utility>

#include "base/lifetime.h"
#include "base/span.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/watch/local_parts.h"
#include "keyspace/watch/merged_watch.h"
#include "keyspace/watch/poll_server.h"
#include "keyspace/watch/polled_parts.h"
#include "keyspace/watch/watch_hub.h"
#include "service/authorization.h"

namespace multiraft::keyspace {

WatchHub::WatchHub(const RouterContext& context, uint64_t random)
    : RouterContext(context), next_number(random) {}

WatchHub::~WatchHub() = default;

std::unique_ptr<PartSource> WatchHub::connect(MergedWatch& watch,
                                              const service::MemberAddress& member) {
  Task wake = [&watch] { watch.wake_soon(); };  // The watch owns the source.
  if (member.node == service.node()) {
    return std::make_unique<LocalParts>(*this, watch.caller(), std::move(wake));
  }
  users_[member.node][watch.number()] = &watch;
  if (!will_look_) look_for_silence();
  return std::make_unique<PolledParts>(*this, member.node, next_number++, watch.caller().account,
                                       std::move(wake));
}

void WatchHub::release(const MergedWatch& watch, NodeId node) {
  const auto found = users_.find(node);
  if (found == users_.end()) return;
  found->second.erase(watch.number());
  if (found->second.empty()) users_.erase(found);
}

void WatchHub::look_for_silence() {
  will_look_ = !users_.empty() && !is_stopped;
  if (!will_look_) return;
  for (const auto& [node, users] : users_) {
    if (!peers.is_silent(node)) continue;
    for (const auto& [number, watch] : users) watch->wake_soon();
  }
  after(kSilenceLookNs, if_alive(weak_from_this(), [this] { look_for_silence(); }));
}

Watches::Watches(const RouterContext& context, uint64_t random, RangeCaller* ranges, Cuts* cuts,
                 Snapshots* snapshots)
    : hub_(std::make_shared<WatchHub>(context, random)),
      server_(std::make_unique<PollServer>(*hub_)) {
  hub_->ranges = ranges;
  hub_->cuts = cuts;
  hub_->snapshots = snapshots;
}

Watches::~Watches() {
  hub_->is_stopped = true;
  hub_->opening.clear();  // They refer to the hub.
}

void Watches::open(const Caller& caller, WatchSpec spec, Task wake, Done done) {
  const auth::Interval keys{auth::Role::kReader, spec.start, spec.end};
  if (auto refused = service::authorize(caller, spec.group ? spec.group : kFirstRangeGroup, keys)) {
    return done({{*refused}});
  }
  if (spec.checkpoint_ns != 0) {
    if (spec.group || hub_->cuts == nullptr || span_of(spec).is_empty()) {
      return done({{service::Error{StatusCode::kInvalidArgument,
                                   "checkpoints need a span of the sharded keyspace whose start is "
                                   "below its end"}}});
    }
  }
  const auto has_mark = [](const auto& entry) { return is_uncopied(entry.second); };
  if (!spec.feed && std::ranges::any_of(spec.from, has_mark)) {
    return done({{service::Error{StatusCode::kInvalidArgument,
                                 "the position lies within the first copy of a feed: continue with "
                                 "POST /v1/feeds/NAME/read, or with a newer client"}}});
  }
  auto watch = std::make_unique<MergedWatch>(hub_, caller, std::move(wake), std::move(done));
  watch->start(std::move(spec));
  const uint64_t number = watch->number();
  hub_->opening[number] = std::move(watch);
}

void Watches::serve(NodeId from, const CallPayload& request,
                    Callback<void(Result<CallPayload>)> done) {
  server_->serve(from, request, std::move(done));
}

void Watches::stop() {
  if (std::exchange(hub_->is_stopped, true)) return;
  server_->stop();
  for (const auto& [number, watch] : hub_->watches) watch->stop();
}

}  // namespace multiraft::keyspace
