#pragma once
// The responses about snapshots and feeds.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

/// These fields appear directly in the object of a snapshot or a feed.
struct SpanFields {
  std::optional<std::string> prefix{};
  std::optional<std::string> start{};
  std::optional<std::string> end{};

  static void fields(auto& io, auto& self) {
    io(kBytes, "prefix", self.prefix, "Present if the span is a prefix");
    io(kBytes, "start", self.start, "Omitted if the span begins with the first key");
    io(kBytes, "end", self.end, "Omitted if the span has no end");
  }
};

struct KeyspaceSnapshot {
  static constexpr std::string_view kSchema = "KeyspaceSnapshot";
  std::string id{};
  std::string position{};
  std::string time{};
  SpanFields span{};
  uint64_t ttl = 0;

  static void fields(auto& io, auto& self) {
    io(kText, "id", self.id);
    io(kText, "position", self.position,
       "A watch of the same keys from here gets exactly the later changes");
    io(kTime, "time", self.time);
    SpanFields::fields(io, self.span);
    io(kCount, "ttl", self.ttl, "Seconds after which it expires, as requested at its creation");
  }
};

struct ListedSnapshot {
  static constexpr std::string_view kSchema = "ListedSnapshot";
  std::string number{};
  std::string id{};
  SpanFields span{};
  std::string user{};
  bool backup = false;
  std::optional<uint64_t> age_seconds{};
  std::string expires_at{};
  uint64_t history_bytes = 0;

  static void fields(auto& io, auto& self) {
    io(kText, "number", self.number, "The name of the snapshot in logs");
    io(kText, "id", self.id);
    SpanFields::fields(io, self.span);
    io(kText, "user", self.user, "Empty for the built-in admin, and in a cluster without users");
    io(kFlag, "backup", self.backup, "It uses the places that are kept for backups");
    io(kCount, "age_seconds", self.age_seconds, "Omitted if it was taken below cluster version 6");
    io(kTime, "expires_at", self.expires_at);
    io(kCount, "history_bytes", self.history_bytes,
       "The size of the old values that it keeps, in one replica of each range");
  }
};

struct KeyspaceSnapshots {
  static constexpr std::string_view kSchema = "KeyspaceSnapshots";
  bool complete = false;
  std::vector<ListedSnapshot> snapshots{};
  std::optional<std::string> next_page_token{};

  static void fields(auto& io, auto& self) {
    io(kFlag, "complete", self.complete, "False if the leader of a range has not responded");
    io(kObject, "snapshots", self.snapshots);
    io(kText, "next_page_token", self.next_page_token);
  }
};

struct FeedPart {
  static constexpr std::string_view kSchema = "FeedPart";
  std::optional<std::string> start{};
  std::optional<std::string> end{};
  bool has_consumer = false;
  std::optional<bool> awaits_copy{};

  static void fields(auto& io, auto& self) {
    io(kBytes, "start", self.start, "Omitted if the part begins with the first key");
    io(kBytes, "end", self.end, "Omitted if the part has no end");
    io(kFlag, "has_consumer", self.has_consumer);
    io(kFlag, "awaits_copy", self.awaits_copy);
  }
};

struct Feed {
  static constexpr std::string_view kSchema = "Feed";
  std::string name{};
  SpanFields span{};
  std::string user{};
  std::string state{};
  uint64_t history_bytes = 0;
  uint64_t lag_seconds = 0;
  std::optional<bool> compact{};
  std::optional<bool> has_consumer{};
  std::optional<std::string> lost_reason{};
  std::optional<std::string> lost_detail{};
  std::optional<bool> awaits_copy{};
  std::optional<bool> created_by_user{};
  std::optional<std::vector<FeedPart>> parts{};
  std::optional<uint64_t> slowest_part{};
  std::optional<uint64_t> checkpoint_age_seconds{};

  static void fields(auto& io, auto& self) {
    io(kText, "name", self.name);
    SpanFields::fields(io, self.span);
    io(kText, "user", self.user, "The consumer. Empty if the feed has none");
    io(one_of("'active' 'lost'"), "state", self.state,
       "A lost feed has dropped changes that were not acknowledged");
    io(kCount, "history_bytes", self.history_bytes,
       "The size of the old values that it keeps, in one replica of each range");
    io(kCount, "lag_seconds", self.lag_seconds,
       "The age of its oldest change that is not acknowledged");
    io(kFlag, "compact", self.compact,
       "It keeps no overwritten values. Present from cluster version 6 on");
    io(kFlag, "has_consumer", self.has_consumer,
       "A consumer has acknowledged it, or has taken it over");
    io(one_of("'history_limit' 'disk_space' 'large_write' 'unknown'"), "lost_reason",
       self.lost_reason, "Only for a lost feed");
    io(kText, "lost_detail", self.lost_detail, "Why it was lost, and what prevents that");
    io(kFlag, "awaits_copy", self.awaits_copy,
       "Present if it was restarted after a loss, and its consumer has no new copy yet");
    io(kFlag, "created_by_user", self.created_by_user,
       "Present if its user has created it without the role operator. It ends with that user");
    io(kObject, "parts", self.parts, "Present if workers share it. They are numbered from 0");
    io(kCount, "slowest_part", self.slowest_part, "The part to which lag_seconds applies");
    io(kCount, "checkpoint_age_seconds", self.checkpoint_age_seconds,
       "The time since its consumer got a checkpoint, if a running node has sent one");
  }
};

struct Feeds {
  static constexpr std::string_view kSchema = "Feeds";
  std::vector<Feed> feeds{};

  static void fields(auto& io, auto& self) { io(kObject, "feeds", self.feeds); }
};

struct FeedSession {
  static constexpr std::string_view kSchema = "FeedSession";
  std::string session{};
  bool compact = false;

  static void fields(auto& io, auto& self) {
    io(kText, "session", self.session, "For the requests read and ack");
    io(kFlag, "compact", self.compact);
  }
};

/// The data of the event `delete_span`. A node always sends both boundaries.
template <class Storage>
struct DeletedSpan {
  static constexpr std::string_view kSchema = "DeletedSpan";
  std::optional<typename Storage::String> start{};
  std::optional<typename Storage::String> end{};
  uint64_t etag = 0;

  static void fields(auto& io, auto& self) {
    io(kBytes, "start", self.start);
    io(kBytes, "end", self.end, "Empty at the end of the keyspace");
    io(kDigits, "etag", self.etag);
  }
};

/// The data of the events `checkpoint` and `idle`.
struct Checkpoint {
  static constexpr std::string_view kSchema = "Checkpoint";
  std::string time{};

  static void fields(auto& io, auto& self) {
    io(kTime, "time", self.time, "The instant at which the keys had this state");
  }
};

}  // namespace multiraft::responses
