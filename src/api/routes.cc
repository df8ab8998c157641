#include "api/routes.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "api/operations.h"

namespace multiraft::api {
namespace {

constexpr std::string_view kUnknownPath =
    "there is no such path; data is at /{group}/{key}, with a number for the group";
constexpr std::string_view kBadGroup = "a group is a number from 1 to 2^64-1";
constexpr std::string_view kInternalGroup =
    "group 0 is the cluster's own registry and holds no keys; see /v1/groups and /v1/nodes";

Route none(std::string_view detail) {
  Route route;
  route.detail = detail;
  return route;
}

/// Splits off the first segment: "a/b/c" becomes "a" and "b/c". `more`: a slash followed it.
struct Segment {
  std::string_view first;
  std::string_view rest;
  bool more = false;
};
Segment take_segment(std::string_view path) {
  const size_t slash = path.find('/');
  if (slash == std::string_view::npos) return {path, {}, false};
  return {path.substr(0, slash), path.substr(slash + 1), true};
}

bool is_digits(std::string_view text) {
  return !text.empty() &&
         std::all_of(text.begin(), text.end(), [](char c) { return c >= '0' && c <= '9'; });
}

Route named(Resource resource) {
  Route route;
  route.resource = resource;
  return route;
}

bool take_group_id(std::string_view text, Route& route) {
  uint64_t number = 0;
  if (!parse_number(text, number)) return false;
  route.group = GroupId(number);
  route.has_group = true;
  return true;
}

Route group_route(const Segment& path) {
  Route route;
  if (!take_group_id(path.first, route)) return none(kBadGroup);
  if (route.group == GroupId(0)) return none(kInternalGroup);
  if (!path.more) {
    route.resource = Resource::kGroupRoot;
    return route;
  }
  constexpr std::string_view kMembersPath = "mgmt/nodes";
  constexpr std::string_view kMemberPath = "mgmt/nodes/";
  if (path.rest == kMembersPath) {
    route.resource = Resource::kMembers;
  } else if (path.rest.substr(0, kMemberPath.size()) == kMemberPath) {
    route.resource = Resource::kMember;
    route.name = path.rest.substr(kMemberPath.size());
  } else {
    route.resource = Resource::kKey;
    route.name = path.rest;
  }
  return route;
}

/// Routes below /v1 for the sharded keyspace.
Route keyspace_route(std::string_view path) {
  if (path == "txn") return named(Resource::kKeyspaceTransaction);
  if (path == "batch") return named(Resource::kKeyspaceBatch);
  if (path == "watch") return named(Resource::kKeyspaceWatch);
  if (path == "ranges") return named(Resource::kRanges);
  if (path == "ranges/lookup") return named(Resource::kRangeLookup);
  if (path == "ranges/split") return named(Resource::kRangeSplit);
  const Segment area = take_segment(path);
  Route route;
  if (area.first == "kv") {
    route.resource = area.more ? Resource::kKeyspaceKey : Resource::kKeyspaceKeys;
    route.name = area.rest;
  } else if (area.first == "ranges") {
    const Segment range = take_segment(area.rest);
    if (range.more && range.rest != "move" && range.rest != "merge")
      return none("there is no such path below a range");
    if (!take_group_id(range.first, route))
      return none("a range is named by its number; GET /v1/ranges lists the ranges");
    route.resource = Resource::kRange;
    if (range.more)
      route.resource = range.rest == "move" ? Resource::kRangeMove : Resource::kRangeMerge;
  }
  return route;
}

/// Other routes below /v1, except groups.
Route cluster_route(std::string_view path) {
  const Segment area = take_segment(path);
  const Segment item = take_segment(area.rest);
  Route route;
  route.name = item.first;
  if (area.first == "nodes" && area.more && !item.more) {
    route.resource = Resource::kV1Node;
  } else if (area.first == "nodes" && item.rest == "drain") {
    route.resource = Resource::kV1Drain;
  } else if (area.first == "operations" && area.more && !item.more) {
    route.resource = Resource::kV1Operation;
  } else if (area.first == "placement" && item.first == "rules") {
    route.resource = item.more ? Resource::kRule : Resource::kRules;
    route.name = item.rest;
  } else {
    return none("there is no such path below /v1");
  }
  return route;
}

Route v1_route(std::string_view path) {
  if (Route route = keyspace_route(path);
      route.resource != Resource::kNone || !route.detail.empty()) {
    return route;
  }
  if (path == "groups") return named(Resource::kV1Groups);
  if (path == "nodes") return named(Resource::kV1Nodes);
  if (path == "cluster") return named(Resource::kV1Cluster);
  if (path == "placement") return named(Resource::kPlacement);
  if (path == "health") return named(Resource::kV1Health);
  if (path == "events") return named(Resource::kV1Events);
  if (path == "unsafe/recover") return named(Resource::kV1Recover);
  if (path == "unsafe/rebuild-registry") return named(Resource::kV1RebuildRegistry);
  if (path == "operations") return named(Resource::kV1Operations);
  const Segment area = take_segment(path);
  if (area.first != "groups" || !area.more) return cluster_route(path);
  const Segment group = take_segment(area.rest);
  Route route;
  if (!take_group_id(group.first, route)) return none(kBadGroup);
  if (!group.more) {
    route.resource = Resource::kV1Group;
    return route;
  }
  const Segment inside = take_segment(group.rest);
  if (group.rest == "members" && route.group != GroupId(0)) {
    route.resource = Resource::kV1Members;
    return route;
  }
  if (inside.first == "members" && inside.more && route.group != GroupId(0)) {
    route.resource = Resource::kV1Member;
    route.name = inside.rest;
    return route;
  }
  if (group.rest == "leader" && route.group != GroupId(0)) {
    route.resource = Resource::kV1Leader;
    return route;
  }
  if (group.rest == "snapshot") {
    route.resource = Resource::kV1Snapshot;
    return route;
  }
  if (group.rest == "backup") {
    route.resource = Resource::kV1Backup;
    return route;
  }
  if (group.rest == "load" && route.group != GroupId(0)) {
    route.resource = Resource::kV1Load;
    return route;
  }
  if (group.rest == "txn") {
    route.resource = Resource::kV1Transaction;
  } else if (group.rest == "watch") {
    route.resource = Resource::kV1Watch;
  } else if (inside.first == "kv") {
    route.resource = inside.more ? Resource::kV1Key : Resource::kV1Keys;
    route.name = inside.rest;
  } else {
    return none("there is no such path below a group");
  }
  if (route.group == GroupId(0)) return none(kInternalGroup);
  return route;
}

Route path_route(std::string_view path) {
  path.remove_prefix(1);
  if (path == "livez") return named(Resource::kLive);
  if (path == "readyz") return named(Resource::kReady);
  if (path == "metrics") return named(Resource::kMetrics);
  if (path == "metrics/groups") return named(Resource::kGroupMetrics);
  if (path == "openapi.json") return named(Resource::kOpenApi);
  if (path == "mgmt/groups") return named(Resource::kNewGroup);
  const Segment first = take_segment(path);
  if (is_digits(first.first)) return group_route(first);
  if (first.first == "v1" && first.more) {
    Route route = v1_route(first.rest);
    route.strict = true;
    return route;
  }
  return none(kUnknownPath);
}

}  // namespace

bool parse_number(std::string_view text, uint64_t& number) {
  if (!is_digits(text)) return false;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size();
}

Route find_route(std::string_view target) {
  const std::optional<http::Target> parts = http::split_target(target);
  if (!parts) {
    Route route = none("the request target is neither a path nor an http URL without a fragment");
    route.resource = Resource::kBadTarget;
    return route;
  }
  Route route = path_route(parts->path);
  route.query = parts->query;
  return route;
}

namespace {

constexpr uint8_t bit(http::Method method) {
  return static_cast<uint8_t>(1U << static_cast<unsigned>(method));
}

/// Computed at compile time, because it is used for each request.
constexpr std::array<uint8_t, kResources> make_methods() {
  std::array<uint8_t, kResources> methods{};
  for (const Operation& operation : kOperations) {
    uint8_t& allowed = methods[static_cast<size_t>(operation.resource)];
    allowed |= bit(operation.method);
    if (operation.method == http::Method::kGet) allowed |= bit(http::Method::kHead);
  }
  return methods;
}
constexpr std::array<uint8_t, kResources> kMethods = make_methods();

}  // namespace

std::string allowed_methods(Resource resource) {
  constexpr std::pair<http::Method, std::string_view> kNames[] = {
      {http::Method::kGet, "GET"},       {http::Method::kHead, "HEAD"},
      {http::Method::kPut, "PUT"},       {http::Method::kPost, "POST"},
      {http::Method::kDelete, "DELETE"}, {http::Method::kPatch, "PATCH"}};
  std::string names;
  for (const auto& [method, name] : kNames) {
    if ((kMethods[static_cast<size_t>(resource)] & bit(method)) == 0) continue;
    if (!names.empty()) names += ", ";
    names += name;
  }
  return names;
}

bool is_allowed(Resource resource, http::Method method) {
  // These are errors with any method.
  if (resource == Resource::kNone || resource == Resource::kBadTarget) return true;
  return (kMethods[static_cast<size_t>(resource)] & bit(method)) != 0;
}

bool is_data_of_group(Resource resource) {
  switch (class_of(resource)) {
    case RouteClass::kKeyValue:
    case RouteClass::kKeyValueV1:
    case RouteClass::kWatch:
      return !is_keyspace(resource);
    default:
      return false;
  }
}

RouteClass class_of(Resource resource) {
  switch (resource) {
    case Resource::kNone:
    case Resource::kBadTarget:
      return RouteClass::kOther;
    case Resource::kGroupRoot:
    case Resource::kKey:
      return RouteClass::kKeyValue;
    case Resource::kV1Key:
    case Resource::kV1Keys:
    case Resource::kV1Transaction:
    case Resource::kKeyspaceKey:
    case Resource::kKeyspaceKeys:
    case Resource::kKeyspaceTransaction:
    case Resource::kKeyspaceBatch:
      return RouteClass::kKeyValueV1;
    case Resource::kV1Watch:
    case Resource::kKeyspaceWatch:
      return RouteClass::kWatch;
    case Resource::kMembers:
    case Resource::kMember:
    case Resource::kNewGroup:
    case Resource::kRangeSplit:
    case Resource::kRangeMerge:
    case Resource::kRangeMove:
    case Resource::kPlacement:
    case Resource::kRules:
    case Resource::kRule:
    case Resource::kV1Members:
    case Resource::kV1Member:
    case Resource::kV1Leader:
    case Resource::kV1Snapshot:
    case Resource::kV1Backup:
    case Resource::kV1Load:
    case Resource::kV1Node:
    case Resource::kV1Drain:
    case Resource::kV1Operation:
    case Resource::kV1Recover:
    case Resource::kV1RebuildRegistry:
      return RouteClass::kManagement;
    case Resource::kV1Groups:
    case Resource::kV1Group:
    case Resource::kV1Nodes:
    case Resource::kV1Cluster:
    case Resource::kRanges:
    case Resource::kRange:
    case Resource::kRangeLookup:
    case Resource::kV1Operations:
    case Resource::kV1Health:
    case Resource::kV1Events:
    case Resource::kOpenApi:
      return RouteClass::kListing;
    case Resource::kLive:
    case Resource::kReady:
      return RouteClass::kProbe;
    case Resource::kMetrics:
    case Resource::kGroupMetrics:
      return RouteClass::kMetrics;
  }
  return RouteClass::kOther;
}

}  // namespace multiraft::api
