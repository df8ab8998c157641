#pragma once
// The JSON of placement (docs/reference/http.md). Parsers return what is wrong, or an empty string.

#include <optional>
#include <string>
#include <string_view>

#include "service/administration.h"

namespace multiraft::api {

/// `id` is from the path; the body may repeat it. Fields that are left out have the values of the
/// built-in default rule. `etag` gets the field of that name, which rule_text() prints.
std::string parse_rule_body(std::string_view id, std::string_view text, placement::Rule& rule,
                            std::string* etag = nullptr);
/// The body of PUT /v1/placement: either {"paused":true}, {"paused":false} or {"force":true}.
struct PlacementChange {
  std::optional<bool> paused;
  std::optional<bool> force;
};
std::string parse_placement_body(std::string_view text, PlacementChange& change);
/// {"from":1,"to":4}
std::string parse_move_body(std::string_view text, service::MoveReplica& move);

/// In the form that parse_rule_body() reads.
std::string rule_text(const placement::Rule& rule);
std::string placement_text(const service::PlacementStatus& status);

}  // namespace multiraft::api
