// Finds the route of a request in a tree of path segments, which is built from the table.

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "api/text.h"
#include "base/assert.h"
#include "http/uri.h"
#include "rest/routes/route.h"

namespace multiraft::rest {
namespace {

constexpr std::string_view kUnknownPath =
    "there is no such path; data is at /v1/kv/{key}, and at /{group}/{key} with a number for the "
    "group";
constexpr std::string_view kUnknownV1Path =
    "there is no such path below /v1; groups and ranges are named by their numbers, and GET "
    "/openapi.json lists all paths";
constexpr std::string_view kBadGroup = "a group must be a number from 1 to 2^64-1";
constexpr std::string_view kInternalGroup =
    "group 0 is the cluster's own registry and holds no keys; see /v1/groups and /v1/nodes";

/// The paths that begin with the same segments.
struct PathNode {
  // -- What may follow, in the order in which it is tried.
  std::vector<std::pair<std::string_view, std::unique_ptr<PathNode>>> literals;
  std::unique_ptr<PathNode> group;
  std::unique_ptr<PathNode> segment;
  std::unique_ptr<PathNode> rest;
  // -- The routes that end here.
  std::vector<const Route*> routes;
  std::string allowed;
  bool accepts_group_zero = true;
};

/// Removes "/a" from "/a/b", and returns "a".
std::string_view take_segment(std::string_view& path) {
  const std::string_view segment = path.substr(1, path.find('/', 1) - 1);
  path.remove_prefix(1 + segment.size());
  return segment;
}

std::unique_ptr<PathNode>& child_for(PathNode& node, std::string_view pattern) {
  if (pattern == "{group}" || pattern.ends_with(":any}")) return node.group;
  if (pattern.ends_with(":rest}")) return node.rest;
  if (pattern.starts_with('{')) return node.segment;
  for (auto& [literal, child] : node.literals) {
    if (literal == pattern) return child;
  }
  return node.literals.emplace_back(pattern, nullptr).second;
}

const Route* route_for(const PathNode& node, http::Method method) {
  if (method == http::Method::kHead) method = http::Method::kGet;
  const auto found = std::ranges::find(node.routes, method, &Route::method);
  return found == node.routes.end() ? nullptr : *found;
}

void add_route(PathNode& root, const Route& route) {
  PathNode* node = &root;
  for (std::string_view path = route.path; !path.empty();) {
    std::unique_ptr<PathNode>& child = child_for(*node, take_segment(path));
    if (!child) child = std::make_unique<PathNode>();
    node = child.get();
  }
  MR_ASSERT(route_for(*node, route.method) == nullptr);
  node->routes.push_back(&route);
  node->accepts_group_zero = route.path.find("{group}") == std::string_view::npos;
  node->allowed.clear();
  using enum http::Method;
  for (const http::Method method : {kGet, kHead, kPut, kPost, kDelete, kPatch}) {
    if (route_for(*node, method) == nullptr) continue;
    node->allowed.append(node->allowed.empty() ? "" : ", ").append(http::method_name(method));
  }
}

const PathNode& path_tree() {
  static const PathNode tree = [] {
    PathNode root;
    for (const Route& route : all_routes()) add_route(root, route);
    return root;
  }();
  return tree;
}

/// The node at which `path` ends, or null. Only a successful descent sets the parameters.
const PathNode* descend(const PathNode& node, std::string_view path, std::string_view& group,
                        RouteMatch& match) {
  if (path.empty()) return node.routes.empty() ? nullptr : &node;
  std::string_view after = path;
  const std::string_view segment = take_segment(after);
  for (const auto& [literal, child] : node.literals) {
    if (literal != segment) continue;
    if (const PathNode* found = descend(*child, after, group, match)) return found;
  }
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  if (node.group && !segment.empty() && std::ranges::all_of(segment, is_digit)) {
    if (const PathNode* found = descend(*node.group, after, group, match)) {
      group = segment;
      return found;
    }
  }
  if (const PathNode* found =
          node.segment ? descend(*node.segment, after, group, match) : nullptr) {
    match.item = std::exchange(match.name, segment);
    return found;
  }
  if (node.rest) match.name = path.substr(1);
  return node.rest.get();
}

}  // namespace

RouteMatch match_route(http::Method method, std::string_view target) {
  RouteMatch match;
  const std::optional<http::Target> parts = http::split_target(target);
  if (!parts) {
    match.result = RouteMatch::Result::kBadTarget;
    match.detail = "the request target is neither a path nor an http URL without a fragment";
    return match;
  }
  match.query = parts->query;
  std::string_view group;
  const PathNode* node = descend(path_tree(), parts->path, group, match);
  // ".../kv?key_base64=" is about one key, like ".../kv/{key}".
  if (node != nullptr && node->rest && parts->path.ends_with("/kv") &&
      http::has_parameter(match.query, "key_base64")) {
    node = node->rest.get();
  }
  if (node == nullptr) {
    match.detail = parts->path.starts_with("/v1/") ? kUnknownV1Path : kUnknownPath;
  } else if (!group.empty() && !api::parse_number(group, match.group.value)) {
    match.detail = kBadGroup;
  } else if (!match.group && !node->accepts_group_zero) {
    match.detail = kInternalGroup;
  } else {
    match.has_group = !group.empty();
    match.route = route_for(*node, method);
    match.result = RouteMatch::Result::kFound;
    if (match.route != nullptr) return match;
    match.result = RouteMatch::Result::kWrongMethod;
    match.route = node->routes.front();
    match.detail = node->allowed;
  }
  return match;
}

}  // namespace multiraft::rest
