#include "keyspace/watch/watches.h"

#include <algorithm>
#include <utility>

#include "base/cluster_version.h"
#include "base/lifetime.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/watch/local_parts.h"
#include "keyspace/watch/merged_watch.h"
#include "keyspace/watch/poll_server.h"
#include "keyspace/watch/polled_parts.h"
#include "keyspace/watch/watch_hub.h"
#include "service/administration.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

/// The name of a feed only claims that it belongs to a backup. Unless the registry has that backup,
/// nothing records which keys were closed as lost, so its first copy must not include any.
void check_copy_for_backup(service::Administration& administration, const WatchSpec& spec,
                           Callback<void(service::Refusal)> done) {
  administration.list_feeds([&administration, spec,
                             done = std::move(done)](const service::FeedList& list) mutable {
    for (size_t i = 0; i < list.feeds->size(); ++i) {
      if ((*list.feeds)[i].number == spec.feed->number && list.health.at(i).is_for_backup) {
        return done(std::nullopt);
      }
    }
    administration.list_fences(
        [spec, done = std::move(done)](service::Reply<service::FenceList> fences) mutable {
          if (!fences.is_ok()) return done(fences.error());
          for (const registry::FenceRecord& fence : fences.value().table.fences) {
            if (!fence.is_loss() || !fence.overlaps(spec.start, spec.end)) continue;
            return done(service::Error{StatusCode::kUnavailable, fence.note, {}, service::kFenced});
          }
          done(std::nullopt);
        });
  });
}

}  // namespace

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
  return std::make_unique<PolledParts>(*this, member.node, next_number++, std::move(wake));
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

Watches::Watches(const RouterContext& context, uint64_t random, RangeCaller* ranges, Cuts* cuts)
    : hub_(std::make_shared<WatchHub>(context, random)),
      server_(std::make_unique<PollServer>(*hub_)) {
  hub_->ranges = ranges;
  hub_->cuts = cuts;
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
    if (auto refused = pins_upgrade_error(hub_->peers)) return done({{*refused}});
    if (spec.group || hub_->cuts == nullptr || (!spec.end.empty() && spec.end <= spec.start)) {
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
  auto begin = [this, caller, spec, wake = std::move(wake),
                done = std::move(done)](service::Refusal refused) mutable {
    if (refused) return done({{*refused}});
    auto watch = std::make_unique<MergedWatch>(hub_, caller, std::move(wake), std::move(done));
    watch->start(std::move(spec));
    const uint64_t number = watch->number();
    hub_->opening[number] = std::move(watch);
  };
  if (!spec.is_backup || std::ranges::none_of(spec.from, has_mark) ||
      !has_feature(hub_->peers.cluster_version(), Feature::kAcceptedLosses)) {
    return begin(std::nullopt);
  }
  check_copy_for_backup(hub_->service.administration(), spec, std::move(begin));
}

void Watches::serve(NodeId from, const SharedBytes& request,
                    Callback<void(Result<SharedBytes>)> done) {
  server_->serve(from, request, std::move(done));
}

void Watches::stop() {
  if (std::exchange(hub_->is_stopped, true)) return;
  server_->stop();
  for (const auto& [number, watch] : hub_->watches) watch->stop();
}

}  // namespace multiraft::keyspace
