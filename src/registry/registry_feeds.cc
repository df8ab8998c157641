// The records of change feeds, and the commands that change them.

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "auth/authorizer.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "registry/feed.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

/// What some feeds count towards the limits.
struct FeedUse {
  size_t feeds = 0;
  size_t bytes = 0;

  void add(const FeedRecord& feed) {
    ++feeds;
    bytes += feed.start.size() + feed.end.size();
    for (size_t i = 1; i < feed.parts.size(); ++i) {
      bytes += 2 * feed.parts[i].start.size() + kFeedPartBytes;
    }
  }
};

size_t span_bytes_of(const FeedTable& feeds) {
  FeedUse use;
  for (const FeedRecord& feed : feeds) use.add(feed);
  return use.bytes;
}

/// Explains which limit the feeds that users have created exceed. Empty if they exceed none.
std::string excess_of(const FeedTable& feeds, const std::string& user) {
  FeedUse own;
  FeedUse all;
  for (const FeedRecord& feed : feeds) {
    if (!feed.is_created_by_user) continue;
    all.add(feed);
    if (feed.user == user) own.add(feed);
  }
  if (own.feeds > kFeedsPerUserMax) {
    return "user " + user + " has created " + std::to_string(kFeedsPerUserMax) +
           " feeds, its limit: delete one, or let workers share one feed by \"parts\"";
  }
  if (own.bytes > kFeedSpanBytesPerUserMax) {
    return "the boundaries of the feeds of user " + user + " would exceed " +
           std::to_string(kFeedSpanBytesPerUserMax) +
           " bytes: use shorter or fewer boundaries, or delete a feed";
  }
  if (all.feeds <= kUserFeedsMax && all.bytes <= kUserFeedSpanBytesMax) return {};
  return "the feeds that users have created would exceed " + std::to_string(kUserFeedsMax) +
         ", or " + std::to_string(kUserFeedSpanBytesMax) +
         " bytes of boundaries: delete a feed, or ask an operator to create this one";
}

std::string fault_of_parts(const FeedRecord& feed) {
  if (feed.parts.size() > kFeedPartsMax) {
    return "a feed can have at most " + std::to_string(kFeedPartsMax) + " parts: give at most " +
           std::to_string(kFeedPartsMax - 1) + " boundaries";
  }
  for (size_t i = 1; i < feed.parts.size(); ++i) {
    const std::string& key = feed.parts[i].start;
    if (key.size() > limits::kKeyBytesMax || key <= feed.parts[i - 1].start ||
        !span_of(feed).ends_after(key)) {
      return "boundary " + std::to_string(i) +
             " of the parts is not valid: give whole keys that lie within the feed, above its "
             "start, and in ascending order";
    }
  }
  return {};
}

bool has_valid_parts(const FeedRecord& feed) {
  if (feed.parts.empty()) return true;
  return feed.parts.size() > 1 && feed.parts.front().start == feed.start &&
         feed.consumer == FeedConsumer() &&
         std::ranges::any_of(feed.parts, &FeedPartRecord::awaits_copy) == (feed.open_restart != 0);
}

/// The node that has proposed the command has checked this too, but against a copy that may be old.
bool may_create(const PutFeed& c, const RegistryView& view) {
  const auto user = view.users()->find(c.user);
  const auth::Interval keys{auth::Role::kWriter, c.start, c.end};
  return user && is_feed_name_of(c.user, c.name) &&
         !auth::missing_role(user->grants, {auth::Role::kWriter, kFirstRangeGroup, {&keys, 1}});
}

RegistryOutcome needs_operator(const std::string& name, const std::string& user) {
  return refuse(RegistryCode::kDenied,
                "user " + user + " has not created feed " + name +
                    ", so changing or deleting it needs the role operator: ask an operator, or "
                    "choose another name");
}

RegistryOutcome no_such_part() { return invalid("the feed has no such part"); }

}  // namespace

Span FeedRecord::keys_of(FeedPart part) const {
  if (!part) return {start, end};
  return {parts.at(*part).start, *part + 1 < parts.size() ? parts[*part + 1].start : end};
}

std::vector<std::string> FeedRecord::boundaries() const {
  std::vector<std::string> keys;
  for (size_t i = 1; i < parts.size(); ++i) keys.push_back(parts[i].start);
  return keys;
}

void FeedRecord::divide_at(const std::vector<std::string>& keys) {
  parts.clear();
  if (!keys.empty()) parts.push_back({start});
  for (const std::string& key : keys) parts.push_back({key});
}

bool is_feed_name_of(std::string_view user, std::string_view name) {
  // The role `backup` may acknowledge and delete every feed with this beginning.
  return !user.empty() && name.starts_with(user) && name.substr(user.size()).starts_with('.') &&
         !name.starts_with("backup-");
}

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
  if (std::string fault = fault_of_parts(feed); !fault.empty()) return fault;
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
    if (!has_valid_parts(feed)) return false;
    if (feed.is_created_by_user && !is_feed_name_of(feed.user, feed.name)) return false;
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
  feed.divide_at(c.boundaries);
  feed.is_created_by_user = c.is_by_user;
  if (std::string fault = fault_of(feed); !fault.empty()) return invalid(std::move(fault));
  if (c.is_by_user && !may_create(c, *view_)) {
    return refuse(RegistryCode::kDenied,
                  "user " + c.user + " no longer has the role writer for all keys of the feed");
  }
  FeedTable feeds = *view_->feeds();
  const auto place = std::ranges::lower_bound(feeds, c.name, {}, &FeedRecord::name);
  if (place != feeds.end() && place->name == c.name) {
    if (c.is_by_user && place->user != c.user) return needs_operator(c.name, c.user);
    if (place->start != c.start || place->end != c.end) {
      return conflict("feed " + c.name +
                      " exists for other keys: choose another name, or delete that feed first");
    }
    if (!c.boundaries.empty() && place->boundaries() != c.boundaries) {
      return conflict("feed " + c.name +
                      " exists with other parts, which cannot be changed: choose another name, or "
                      "delete that feed first");
    }
    // An operator who names no user does not mean to take a feed away from its application.
    const std::string user = c.user.empty() && place->is_created_by_user ? place->user : c.user;
    if (place->user == user && (place->is_compact || !c.makes_compact)) return nothing_to_do();
    if (c.is_by_user && !place->is_created_by_user) return needs_operator(c.name, c.user);
    place->is_created_by_user &= place->user == user;
    place->is_compact |= c.makes_compact;
    place->user = user;
    return store_feeds(std::move(feeds));
  }
  if (feeds.size() == kFeedsMax) {
    return exhausted("the cluster has " + std::to_string(kFeedsMax) +
                     " feeds, its limit: delete one that is no longer read");
  }
  feeds.insert(place, std::move(feed));
  if (c.is_by_user) {
    if (std::string excess = excess_of(feeds, c.user); !excess.empty()) {
      return exhausted(std::move(excess));
    }
  }
  if (span_bytes_of(feeds) > kFeedSpanBytesMax) {
    return exhausted("the boundaries of all feeds would exceed " +
                     std::to_string(kFeedSpanBytesMax) +
                     " bytes: use a shorter prefix, or delete a feed");
  }
  if (!are_valid(feeds)) return stale("another feed has the number of this one");
  return store_feeds(std::move(feeds));
}

RegistryOutcome Registry::run(const DeleteFeed& c) {
  if (const FeedRecord* const feed = find_feed(*view_->feeds(), c.name);
      feed && !c.by_user.empty() && (!feed->is_created_by_user || feed->user != c.by_user)) {
    return needs_operator(c.name, c.by_user);
  }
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
  if (!feed->has_consumer_for(c.part)) return no_such_part();
  FeedConsumer& consumer = c.part ? feed->parts[*c.part].consumer : feed->consumer;
  // Two processes that open the feed at once ask for the same session, and only one may get it.
  const bool opens = c.wanted.session != c.expected.session;
  if (!opens && consumer == c.wanted) return nothing_to_do();
  if (consumer != c.expected) return stale("the consumer of the feed has just changed");
  consumer = c.wanted;
  return store_feeds(std::move(feeds));
}

RegistryOutcome Registry::run(const NoteFeedRestart& c) {
  FeedTable feeds = *view_->feeds();
  const auto feed = std::ranges::find(feeds, c.number, &FeedRecord::number);
  if (feed == feeds.end()) return not_found("the feed has been deleted");
  if (c.ended == 0) {
    feed->open_restart = new_lasting_version();
    if (c.clears_owner) feed->consumer.owner = 0;
    for (FeedPartRecord& part : feed->parts) {
      part.awaits_copy = true;
      if (c.clears_owner) part.consumer.owner = 0;
    }
    return store_feeds(std::move(feeds));
  }
  if (!feed->has_consumer_for(c.part)) return no_such_part();
  if (c.ended != feed->open_restart || !feed->awaits_copy(c.part)) return nothing_to_do();
  if (c.part) feed->parts[*c.part].awaits_copy = false;
  if (std::ranges::none_of(feed->parts, &FeedPartRecord::awaits_copy)) feed->open_restart = 0;
  return store_feeds(std::move(feeds));
}

}  // namespace multiraft::registry
