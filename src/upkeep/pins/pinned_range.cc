#include "upkeep/pins/pinned_range.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/feature.h"
#include "base/span.h"
#include "kv/pins/pin_command.h"

namespace multiraft::upkeep {

KnownFeeds KnownFeeds::of(const registry::RegistryView& view, kv::WallTime now) {
  KnownFeeds feeds{view.feeds(), view.lasting_version(), {}, {}};
  for (const registry::FeedRecord& feed : *feeds.records) {
    feeds.all[feed.number] = feed.pinnings;
    if (!feed.is_being_created(now.value)) feeds.created[feed.number] = feed.pinnings;
  }
  if (has_feature(view.cluster_version(), Feature::kListedSnapshots)) {
    std::set<uint64_t>& users = feeds.users.emplace();
    for (const auto& user : view.users()->users()) users.insert(kv::pin_owner_of(user->name));
  }
  return feeds;
}

bool KnownFeeds::has_removed_user_of(const kv::Pin& snapshot) const {
  // The registry here may not have heard of a new user yet.
  if (!users || (snapshot.facts && snapshot.facts->registry_version > passed)) return false;
  return snapshot.user() != 0 && !users->contains(snapshot.user());
}

FeedPinnings KnownFeeds::missing_in(const kv::RangeDescriptor& range) const {
  FeedPinnings missing;
  for (const registry::FeedRecord& feed : *records) {
    const Span keys = span_of(feed).intersection(span_of(range));
    if (!created.contains(feed.number) || keys.is_empty()) continue;
    if (range.pins.covering(kv::Pin::Kind::kFeed, feed.number, keys.start, keys.end).empty()) {
      missing[feed.number] = feed.pinnings;
    }
  }
  return missing;
}

void FeedLosses::note(const PinDrop& drop, const KnownFeeds& feeds) {
  using nodes::FeedLoss;
  const auto feed = feeds.all.find(drop.pin.id);
  if (!drop.pin.is_feed || feed == feeds.all.end()) return;
  const FeedLoss cause = drop.reason == PinDrop::Reason::kRangeLimit   ? FeedLoss::kHistoryLimit
                         : drop.reason == PinDrop::Reason::kEntryLimit ? FeedLoss::kLargeWrite
                                                                       : FeedLoss::kDiskSpace;
  std::erase_if(losses_, [&](const auto& loss) { return loss.number == feed->first; });
  losses_.push_back({feed->first, feed->second, cause});
}

std::vector<nodes::HistoryReport::Loss> FeedLosses::report(const KnownFeeds& feeds) {
  std::erase_if(losses_, [&](const auto& loss) {
    const auto feed = feeds.all.find(loss.number);
    return feed == feeds.all.end() || feed->second > loss.pinnings;
  });
  return losses_;
}

void PinnedRange::update(kv::RangeDescriptor current, kv::WallTime now) {
  if (current.version != descriptor.version || !current.saved_through) {
    use = {};
    condemned.reset();
  }
  descriptor = std::move(current);
  times.note(descriptor.saved_through, now, descriptor.pins);
  use.follow(descriptor.pins);
}

void PinnedRange::end_leadership() {
  use = {};
  lost.clear();
  condemned.reset();
}

bool PinnedRange::is_settled(const KnownFeeds& feeds) const {
  return use.bytes() == 0 && !use.is_outdated(descriptor) && lost.empty() && !condemned &&
         std::ranges::all_of(descriptor.pins.parts(), [&feeds](const kv::Pin& pin) {
           return pin.is_feed() && feeds.all.contains(pin.id);
         });
}

std::optional<PinDrop> PinnedRange::next_drop(const KnownFeeds& feeds, kv::WallTime now,
                                              uint64_t bytes_max) const {
  for (const kv::Pin& pin : descriptor.pins.parts()) {
    if (!pin.is_feed() && pin.expires_at <= now) {
      return PinDrop{PinName::of(pin), PinDrop::Reason::kExpired};
    }
    if (!pin.is_feed() && feeds.has_removed_user_of(pin)) {
      return PinDrop{PinName::of(pin), PinDrop::Reason::kDeleted};
    }
    // A higher number belongs to a feed of which the registry here has not heard yet.
    if (pin.is_feed() && pin.id <= feeds.passed && !feeds.all.contains(pin.id)) {
      return PinDrop{PinName::of(pin), PinDrop::Reason::kDeleted};
    }
  }
  if (condemned) return PinDrop{*condemned, PinDrop::Reason::kNodeLimit};
  const std::optional<PinName> oldest =
      use.bytes() > bytes_max ? first_to_go(use.holders()) : std::nullopt;
  if (!oldest) return std::nullopt;
  const auto is_extended = [&](const PinName& name) {
    return std::ranges::any_of(descriptor.pins.parts(), [&](const kv::Pin& pin) {
      return pin.is_feed() && PinName::of(pin) == name && pin.expires_at > now;
    });
  };
  if (!is_extended(*oldest) || use.bytes() / kv::kBacklogLimitFactor > bytes_max) {
    return PinDrop{*oldest, PinDrop::Reason::kRangeLimit};
  }
  for (const auto& [name, held] : use.holders()) {
    if (held.bytes > bytes_max && !is_extended(name)) {
      return PinDrop{name, PinDrop::Reason::kRangeLimit};
    }
  }
  return std::nullopt;
}

}  // namespace multiraft::upkeep
