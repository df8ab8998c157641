// The records of change feeds, and the commands that change them.

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "base/limits.h"
#include "base/span.h"
#include "registry/feed.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

size_t span_bytes_of(const FeedTable& feeds) {
  size_t bytes = 0;
  for (const FeedRecord& feed : feeds) bytes += feed.start.size() + feed.end.size();
  return bytes;
}

}  // namespace

bool is_feed_name(std::string_view name) {
  const auto is_alphanumeric = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  };
  const auto is_allowed = [&](char c) {
    return is_alphanumeric(c) || c == '.' || c == '_' || c == '-';
  };
  return !name.empty() && name.size() <= kFeedNameBytesMax && is_alphanumeric(name.front()) &&
         std::ranges::all_of(name, is_allowed);
}

std::string feed_name_rule() {
  return "must have 1 to " + std::to_string(kFeedNameBytesMax) +
         " letters, digits, dots, underscores or hyphens, and begin with a letter or digit";
}

const FeedRecord* find_feed(const FeedTable& feeds, std::string_view name) {
  const auto found = std::ranges::lower_bound(feeds, name, std::less<>(), &FeedRecord::name);
  return found != feeds.end() && found->name == name ? &*found : nullptr;
}

std::string fault_of(const FeedRecord& feed) {
  if (!is_feed_name(feed.name)) return "the name of a feed " + feed_name_rule();
  if (std::max(feed.start.size(), feed.end.size()) > limits::kKeyBytesMax) {
    return "the start and the end of a feed must each have at most " +
           std::to_string(limits::kKeyBytesMax) + " bytes";
  }
  if (span_of(feed).is_empty()) {
    return "the feed would have no keys: its start must be below its end";
  }
  if (feed.user.empty() || feed.user == auth::kAdminName) return {};
  const Status user = auth::validate_name(feed.user);
  return user ? "" : "the user of the feed is not valid: " + user.message();
}

bool are_valid(const FeedTable& feeds) {
  std::set<uint64_t> numbers;
  for (size_t i = 0; i < feeds.size(); ++i) {
    const FeedRecord& feed = feeds[i];
    if (!fault_of(feed).empty() || (i > 0 && feed.name <= feeds[i - 1].name)) return false;
    if (feed.number == 0 || !numbers.insert(feed.number).second) return false;
  }
  return feeds.size() <= kFeedsMax && span_bytes_of(feeds) <= kFeedSpanBytesMax;
}

RegistryOutcome Registry::store_feeds(FeedTable feeds) {
  edit().feeds_ = std::make_shared<const FeedTable>(std::move(feeds));
  return done();
}

RegistryOutcome Registry::run(const PutFeed& c) {
  if (view_->empty()) return no_cluster();
  FeedRecord feed{c.name, new_lasting_version(), c.start, c.end, c.user, c.now_ms};
  feed.is_compact = c.makes_compact;
  if (std::string fault = fault_of(feed); !fault.empty()) return invalid(std::move(fault));
  FeedTable feeds = *view_->feeds();
  const auto place = std::ranges::lower_bound(feeds, c.name, {}, &FeedRecord::name);
  if (place != feeds.end() && place->name == c.name) {
    if (place->start != c.start || place->end != c.end) {
      return conflict("feed " + c.name +
                      " exists for other keys: choose another name, or delete that feed first");
    }
    if (place->user == c.user && (place->is_compact || !c.makes_compact)) return nothing_to_do();
    place->is_compact |= c.makes_compact;
    place->user = c.user;
    return store_feeds(std::move(feeds));
  }
  if (feeds.size() == kFeedsMax) {
    return exhausted("the cluster has " + std::to_string(kFeedsMax) +
                     " feeds, its limit: delete one that is no longer read");
  }
  feeds.insert(place, std::move(feed));
  if (span_bytes_of(feeds) > kFeedSpanBytesMax) {
    return exhausted("the boundaries of all feeds would exceed " +
                     std::to_string(kFeedSpanBytesMax) +
                     " bytes: use a shorter prefix, or delete a feed");
  }
  if (!are_valid(feeds)) return stale("another feed has the number of this one");
  return store_feeds(std::move(feeds));
}

RegistryOutcome Registry::run(const DeleteFeed& c) {
  FeedTable feeds = *view_->feeds();
  if (std::erase_if(feeds, [&c](const FeedRecord& feed) { return feed.name == c.name; }) == 0) {
    return not_found("there is no feed with this name");
  }
  return store_feeds(std::move(feeds));
}

RegistryOutcome Registry::run(const FeedPinned& c) {
  FeedTable feeds = *view_->feeds();
  const auto feed = std::ranges::find(feeds, c.number, &FeedRecord::number);
  if (feed == feeds.end()) return not_found("the feed has been deleted");
  ++feed->pinnings;
  return store_feeds(std::move(feeds));
}

RegistryOutcome Registry::run(const SetFeedConsumer& c) {
  FeedTable feeds = *view_->feeds();
  const auto feed = std::ranges::find(feeds, c.number, &FeedRecord::number);
  if (feed == feeds.end()) return not_found("the feed has been deleted");
  // Two processes that open the feed at once ask for the same session, and only one may get it.
  const bool opens = c.wanted.session != c.expected.session;
  if (!opens && feed->consumer == c.wanted) return nothing_to_do();
  if (feed->consumer != c.expected) return stale("the consumer of the feed has just changed");
  feed->consumer = c.wanted;
  return store_feeds(std::move(feeds));
}

RegistryOutcome Registry::run(const NoteFeedRestart& c) {
  FeedTable feeds = *view_->feeds();
  const auto feed = std::ranges::find(feeds, c.number, &FeedRecord::number);
  if (feed == feeds.end()) return not_found("the feed has been deleted");
  if (c.ended != 0 && c.ended != feed->open_restart) return nothing_to_do();
  feed->open_restart = c.ended != 0 ? 0 : new_lasting_version();
  if (c.ended == 0 && c.clears_owner) feed->consumer.owner = 0;
  return store_feeds(std::move(feeds));
}

}  // namespace multiraft::registry
