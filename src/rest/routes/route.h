#pragma once
// What a route is. routes/table.cc has one row for each; the dispatch, the limits of bodies, the
// check of query parameters, the metrics and /openapi.json all come from those rows.

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "admission/caller.h"
#include "api/query.h"
#include "http/exchange.h"
#include "http/message.h"
#include "multiraft/types.h"

namespace multiraft::rest {

struct Call;
struct Context;

/// The role that a request needs on a secure node (access/gate.h). For a reader or writer, the
/// service or the router then checks each key.
enum class Access : uint8_t {
  kAnyone,        ///< Credentials are not looked at.
  kUser,          ///< Any valid credentials.
  kReader,        ///< Reads and watches keys.
  kWriter,        ///< May change keys.
  kMonitor,       ///< Sees the state of the cluster, but no values. The role `backup` passes too.
  kOperator,      ///< Changes members, leaders, ranges and rules; creates groups.
  kAdmin,         ///< Deletes groups, loads backups, forces a recovery.
  kBackup,        ///< Copies whole groups out, and reports backups.
  kFeedOperator,  ///< Any user, because the role that the router demands depends on the name.
};

/// True for requests that may change the registry, or that copy whole groups.
constexpr bool is_privileged(Access access) {
  return access == Access::kOperator || access == Access::kAdmin || access == Access::kBackup ||
         access == Access::kFeedOperator;
}

/// The kind of a body, which gives its media type and, for a request, its size limit.
enum class Body : uint8_t {
  kNone,
  kJson,
  kJsonList,      ///< May describe thousands of groups, or hold certificates.
  kJsonValues,    ///< Contains keys and values.
  kJsonPosition,  ///< Contains the position of a watch.
  kValue,         ///< The bytes of one value.
  kValueOrJson,
  kText,
  kEvents,  ///< Server-sent events, without an end.
  kJsonOrEvents,
  kWebPage,  ///< A file of the console.
  kBackup,   ///< The backup of a group; in a request, one piece of it.
  kBundle,   ///< Several requests, or their responses (http/bundle.h).
};

/// The classes by which metrics count requests. Never a group or a key: a node may have ten
/// thousand groups.
enum class RouteClass : uint8_t {
  kOther,       ///< Unknown path, or not a valid request.
  kKeyValue,    ///< /{group}, /{group}/{key}
  kKeyValueV1,  ///< Keys below /v1.
  kWatch,       ///< Until the stream starts.
  kManagement,
  kListing,
  kProbe,
  kMetrics,
  kHistory,  ///< Creates, renews or releases a snapshot; acknowledges or restarts a feed.
  kBundle,   ///< Until its first response. Each request in it also counts in its own class.
};
/// The label of each class, in the order of the enumeration.
inline constexpr std::array<std::string_view, 10> kRouteClassNames = {
    "other",   "kv",    "kv_v1",   "watch",   "management",
    "listing", "probe", "metrics", "history", "bundle"};

/// What a request is about, which decides how it finds its node.
enum class Subject : uint8_t {
  kCluster,    ///< This node, the cluster, or a group as a whole.
  kGroupKeys,  ///< Keys of the explicit group in the path. Redirected by an open node.
  kKeyspace,   ///< Keys of the sharded keyspace. Forwarded, unless ?redirect=1.
};

/// What routes of one family have in common.
struct Family {
  RouteClass counted_as;
  Subject subject;

  /// Probes and metrics must work especially when there is too much load.
  bool is_vital() const {
    return counted_as == RouteClass::kProbe || counted_as == RouteClass::kMetrics;
  }
  /// No node has all ranges of such a request, so a redirect would not help.
  bool is_coordinated_here() const { return counted_as == RouteClass::kHistory; }
};

/// The safeguards of clients that a route obeys. It refuses the others (rest/safeguards.h).
enum class Guard : uint8_t {
  kNone,
  /// A POST that names the state that it wants, as PUT, PATCH and DELETE do. A repetition adds
  /// nothing to it, so an Idempotency-Key is accepted, although it is not remembered.
  kRepeatable,
  /// Like kRepeatable, for a POST that only serves to read. Its outcome is never unknown.
  kRead,
  kIdempotencyKey,  ///< It is remembered with the answer.
  kRecord,          ///< If-Match and If-None-Match, for a change of a user, rule or group.
  kOneKey,          ///< If-Match and If-None-Match; in a write also Idempotency-Key.
};

/// Neighbours differ in type, and only the last field has a default: a row without its access does
/// not compile.
struct Route {
  http::Method method;  ///< HEAD has no row: it works wherever GET does.
  /// Literal segments and parameters. {group} is a number from 1 on; {NAME:any} is the number of
  /// any group, also of group 0 or a range; {NAME:rest} is the rest of the path, with its slashes;
  /// {NAME} is one segment.
  std::string_view path;
  Access access;
  Family family;
  Body takes;
  std::string_view query;  ///< Names of query parameters, separated by spaces.
  Body returns;
  std::string_view answers;  ///< Status codes besides those that every request may get.
  std::string_view summary;
  void (*handler)(Call&);
  Guard guard = Guard::kNone;

  bool only_reads() const { return http::is_safe(method) || guard == Guard::kRead; }
  bool takes_conditions() const { return guard == Guard::kOneKey || guard == Guard::kRecord; }
  bool remembers_idempotency_key() const {
    return guard == Guard::kIdempotencyKey || (guard == Guard::kOneKey && !http::is_safe(method));
  }
};

/// All routes (routes/table.cc).
std::span<const Route> all_routes();
/// True if the route works while the cluster version is too low for serving (routes/table.cc).
bool works_at_any_version(const Route& route);

/// The route of a request. Views point into its target.
struct RouteMatch {
  enum class Result : uint8_t { kFound, kWrongMethod, kNoSuchPath, kBadTarget };
  Result result = Result::kNoSuchPath;
  /// For kWrongMethod another route with this path; null if the path is unknown.
  const Route* route = nullptr;
  std::string_view detail;  ///< For kWrongMethod the field Allow, otherwise what is wrong.
  GroupId group;
  bool has_group = false;
  std::string_view name;   ///< The parameter that is not a group: a key or an id, not decoded.
  std::string_view item;   ///< A second such parameter, after that one.
  std::string_view query;  ///< Not decoded.

  bool is_found() const { return result == Result::kFound; }
  Family family() const {
    return route != nullptr ? route->family : Family{RouteClass::kOther, Subject::kCluster};
  }
};

/// Paths are split before they are decoded, so that an encoded slash is part of a key and never a
/// separator. A literal segment goes before a parameter. Any thread.
RouteMatch match_route(http::Method method, std::string_view target);

/// A request on its way to the handler of its route, which must finish the exchange, now or later.
/// The references are valid until the handler returns.
struct Call {
  http::ExchangePtr exchange;
  const http::RequestHead& head;
  std::string_view body;
  const RouteMatch& path;
  const api::Query& query;  ///< Only below /v1, and for keys.
  Caller caller;
  Context& context;
};

/// The path as documents show it: "/v1/kv/{key}".
std::string documented_path(const Route& route);

}  // namespace multiraft::rest
