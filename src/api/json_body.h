#pragma once
// The JSON bodies of requests. Only json_body.cc includes Boost.JSON's parser.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/types.h"

namespace multiraft::api {

/// {"Key":"k","Value":"v"}
struct PutBody {
  std::string key;
  std::string value;
};

/// {"GroupID":2,"IDs":[1,2],"JoinAddr":":8080"}. JoinAddr must be a string but is ignored, because
/// nodes know each other.
struct NewGroupBody {
  GroupId group;
  std::vector<NodeId> nodes;  ///< Sorted.
};

/// {"id":4,"type":"voter"}
struct MemberBody {
  NodeId node;
  bool voter = true;  ///< The default if there is no type.
};

/// "prefix", or "start" and "end", as the client has given them. They are not checked yet.
struct SpanFields {
  std::optional<std::string> prefix;
  std::optional<std::string> start;
  std::optional<std::string> end;
};

/// {"prefix":"orders/","ttl":300}, or an empty body.
struct SnapshotBody {
  SpanFields span;
  std::optional<uint64_t> ttl_seconds;
};

/// {"prefix":"orders/","user":"shop"}
struct FeedBody {
  SpanFields span;
  std::string user;  ///< May be empty.
  std::optional<bool> compact;
  std::vector<std::string> parts;  ///< The boundaries between them. They are not checked yet.
};

/// The body of a new write fence, or of a change of one.
struct FenceBody {
  std::string holder;
  std::optional<std::string> note;
  SpanFields span;  ///< Only for a new fence.
  // -- Only for a change.
  std::string replaces;
  bool refuses_reads = false;  ///< "phase" is "all".
};

enum class ConsumerCall : uint8_t { kOpen, kRead, kAcknowledge };
/// {"position":"...","session":"7"}, or an empty body. A text is empty if its field is absent.
struct ConsumerBody {
  std::string position;
  std::string session;  ///< Not for kOpen.
  std::optional<uint32_t> part;
  // -- Only for kOpen.
  bool takes_over = false;
  std::string instance;
  // -- Only for kRead.
  std::string checkpoint;
  bool reports_idle = false;
};

/// All functions return what is wrong, naming the field, or an empty string. The text must be one
/// object of valid UTF-8 JSON: no lone surrogates, nothing after it, at most 32 levels deep.
/// Repeated fields and wrong types are errors. So are unknown fields, whose sender may expect
/// them to change the request. `out` is reused memory; after an error its contents are undefined.
std::string parse_put_body(std::string_view text, PutBody& out);
std::string parse_new_group_body(std::string_view text, NewGroupBody& out);
std::string parse_member_body(std::string_view text, MemberBody& out);
/// {"id":2}; an empty body or object names no node.
std::string parse_leader_body(std::string_view text, NodeId& node);
std::string parse_snapshot_body(std::string_view text, SnapshotBody& out);
/// {"ttl":300}, or an empty body.
std::string parse_renewal_body(std::string_view text, std::optional<uint64_t>& ttl_seconds);
std::string parse_feed_body(std::string_view text, FeedBody& out);
std::string parse_new_fence_body(std::string_view text, FenceBody& out);
std::string parse_fence_change_body(std::string_view text, FenceBody& out);
std::string parse_consumer_body(std::string_view text, ConsumerCall call, ConsumerBody& out);
/// {"position":"..."}. An empty body or object gives an empty position; an empty string is an
/// error.
std::string parse_position_body(std::string_view text, std::string& position);

}  // namespace multiraft::api
