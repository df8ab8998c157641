#include "rest/etag.h"

#include "api/text.h"
#include "rest/field_list.h"

namespace multiraft::rest {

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
  const std::string_view tag = trimmed(if_match.front());
  if (if_match.size() > 1 || tag.find(',') != std::string_view::npos || tag.empty()) {
    return "If-Match of a write must be one entity tag, or *";
  }
  if (tag == "*") {
    condition.kind = kv::Condition::Kind::kExists;
    return {};
  }
  uint64_t revision = 0;
  if (tag.size() < 3 || tag.front() != '"' || tag.back() != '"' ||
      !api::parse_number(tag.substr(1, tag.size() - 2), revision) || revision == 0) {
    return "If-Match must be the ETag of a key, which is a number in double quotes";
  }
  condition.kind = kv::Condition::Kind::kRevision;
  condition.revision = kv::Revision(revision);
  return {};
}

}  // namespace multiraft::rest
