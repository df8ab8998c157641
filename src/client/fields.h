#pragma once
// Small helpers for requests and their header fields.

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "multiraft/client.h"

namespace multiraft::client {

/// Names are compared in any case.
inline bool has_name(const Field& field, std::string_view name) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
  return std::ranges::equal(field.name, name, {}, lower, lower);
}

inline bool has_field(const Request& request, std::string_view name) {
  return std::ranges::any_of(request.fields,
                             [name](const Field& field) { return has_name(field, name); });
}

/// Adds nothing if `value` is empty, or if the application has set that field itself.
inline void add_missing_field(Request& request, const char* name, std::string value) {
  if (!value.empty() && !has_field(request, name)) {
    request.fields.push_back({name, std::move(value)});
  }
}

inline bool changes_nothing(const Request& request) {
  // A feed is read with POST only because its position can be too long for a header.
  const bool reads_feed = request.method == "POST" && request.target.starts_with("/v1/feeds/") &&
                          request.target.ends_with("/read");
  // Requests about snapshots change no key. If a retry creates a second snapshot, that expires.
  const bool is_for_snapshot = request.target.starts_with("/v1/snapshots");
  return request.method == "GET" || request.method == "HEAD" || reads_feed || is_for_snapshot;
}

inline Request make_get(std::string target) {
  Request request;
  request.target = std::move(target);
  return request;
}

}  // namespace multiraft::client
