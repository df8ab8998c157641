#include "rest/etag.h"

#include <algorithm>

#include "api/text.h"
#include "rest/field_list.h"

namespace multiraft::rest {
namespace {

bool is_quoted(std::string_view tag) {
  return tag.size() >= 2 && tag.front() == '"' && tag.back() == '"';
}

bool has_only_entity_tags(std::string_view list) {
  do {
    std::string_view tag = take_item(list, ',');
    if (tag.starts_with("W/")) tag.remove_prefix(2);
    if (!is_quoted(tag)) return false;
  } while (!list.empty());
  return true;
}

}  // namespace

std::string etag_of(kv::Revision revision) { return "\"" + to_string(revision) + "\""; }

std::string joined(const std::vector<std::string_view>& lines) {
  std::string list;
  for (const std::string_view line : lines) {
    if (!list.empty()) list += ',';
    list += line;
  }
  return list;
}

bool lists_etag(std::string_view list, std::string_view etag, bool weak) {
  while (!list.empty()) {
    std::string_view tag = take_item(list, ',');  // Tags contain neither commas nor quotes.
    if (weak && tag.substr(0, 2) == "W/") tag.remove_prefix(2);
    if (tag == "*" || tag == etag) return true;
  }
  return false;
}

std::vector<kv::Revision> revisions_in(const std::vector<std::string_view>& if_match) {
  std::vector<kv::Revision> revisions;
  for (std::string_view list : if_match) {
    while (!list.empty()) {
      const std::string_view tag = take_item(list, ',');
      uint64_t number = 0;
      if (is_quoted(tag) && api::parse_number(tag.substr(1, tag.size() - 2), number) &&
          number != 0) {
        revisions.emplace_back(number);
      }
    }
  }
  std::sort(revisions.begin(), revisions.end());
  revisions.erase(std::unique(revisions.begin(), revisions.end()), revisions.end());
  return revisions;
}

std::string take_condition(const std::vector<std::string_view>& if_match,
                           const std::vector<std::string_view>& if_none_match,
                           kv::Condition& condition) {
  if (if_match.empty() && if_none_match.empty()) return {};
  if (!if_match.empty() && !if_none_match.empty()) {
    return "a write can have If-Match or If-None-Match, not both";
  }
  if (!if_none_match.empty()) {
    if (if_none_match.size() > 1 || trimmed(if_none_match.front()) != "*") {
      return "If-None-Match of a write can only be *: the key must not exist";
    }
    condition.kind = kv::Condition::Kind::kAbsent;
    return {};
  }
  if (if_match.size() == 1 && trimmed(if_match.front()) == "*") {
    condition.kind = kv::Condition::Kind::kExists;
    return {};
  }
  if (!std::all_of(if_match.begin(), if_match.end(), has_only_entity_tags)) {
    return "If-Match must be * or the ETag of a key, which is a number in double quotes";
  }
  const std::vector<kv::Revision> revisions = revisions_in(if_match);
  condition.kind = kv::Condition::Kind::kRevision;
  condition.revision = revisions.empty() ? kUnmatchedRevision : revisions.front();
  return {};
}

}  // namespace multiraft::rest
