#include "rest/preconditions.h"

#include <string>

#include "rest/etag.h"
#include "rest/field_list.h"

namespace multiraft::rest {
namespace {

/// Returns what is wrong, or an empty string.
std::string take_record_etags(std::string_view list, service::Precondition& precondition) {
  precondition.kind = service::Precondition::Kind::kMatches;
  do {
    std::string_view tag = take_item(list, ',');
    const bool is_weak = tag.starts_with("W/");
    if (is_weak) tag.remove_prefix(2);
    if (tag.size() < 2 || tag.front() != '"' || tag.back() != '"') {
      return "If-Match must be * or an ETag in double quotes, as in the ETag header of a GET";
    }
    // A weak tag, or one that no record can have, matches nothing (RFC 9110 13.1.1).
    const auto etag = auth::parse_id(tag.substr(1, tag.size() - 2));
    if (etag && !is_weak) precondition.etags.push_back(*etag);
  } while (!list.empty());
  return {};
}

std::string take_record_condition(const http::RequestHead& head, std::string_view etag_in_body,
                                  service::Precondition& precondition) {
  if (!head.if_none_match.empty()) {
    if (!head.if_match.empty()) return "a write can have If-Match or If-None-Match, not both";
    precondition.kind = service::Precondition::Kind::kAbsent;
    return trimmed(joined(head.if_none_match)) == "*" ? ""
                                                      : "If-None-Match of a write can only be *";
  }
  if (head.if_match.empty()) {
    if (etag_in_body.empty()) return {};
    return take_record_etags("\"" + std::string(etag_in_body) + "\"", precondition);
  }
  const std::string list = joined(head.if_match);
  if (trimmed(list) != "*") return take_record_etags(list, precondition);
  precondition.kind = service::Precondition::Kind::kExists;
  return {};
}

}  // namespace

bool take_precondition(Call& call, service::Precondition& precondition,
                       std::string_view etag_in_body) {
  const std::string wrong = take_record_condition(call.head, etag_in_body, precondition);
  if (!wrong.empty()) send_problem(*call.exchange, wrong);
  return wrong.empty();
}

void add_record_etag(http::Exchange& exchange, uint64_t etag) {
  exchange.response.add_header("ETag", "\"" + auth::id_text(etag) + "\"");
  exchange.response.add_header("Cache-Control", "no-store");
}

}  // namespace multiraft::rest
