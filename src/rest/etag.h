#pragma once
// Entity tags: the revision of a key, in quotes.

#include <string>
#include <string_view>
#include <vector>

#include "kv/command.h"
#include "kv/types.h"

namespace multiraft::rest {

std::string etag_of(kv::Revision revision);

/// Joins the lines of a field into one list.
std::string joined(const std::vector<std::string_view>& lines);

/// True if `etag` is in a list of entity tags (RFC 9110 13.1.1, 13.1.2), or if the list is "*".
/// `weak`: ignores "W/".
bool lists_etag(std::string_view list, std::string_view etag, bool weak);

/// The revisions that the lines of If-Match name, ascending. Weak tags, and tags that no key can
/// have, are left out.
std::vector<kv::Revision> revisions_in(const std::vector<std::string_view>& if_match);

/// No key has it, so a condition that asks for it fails.
inline constexpr kv::Revision kUnmatchedRevision{UINT64_MAX};

/// Turns the lines of If-Match and If-None-Match into a condition for a write. Of several revisions
/// it takes the lowest; see listed_write.h. Returns what is wrong, or an empty string.
std::string take_condition(const std::vector<std::string_view>& if_match,
                           const std::vector<std::string_view>& if_none_match,
                           kv::Condition& condition);

}  // namespace multiraft::rest
