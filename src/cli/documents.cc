#include "cli/documents.h"

#include "base/base64.h"
#include "base/utf8.h"

namespace multiraft::cli {

json::array rows_of(const json::value& document, std::string_view field) {
  json::array rows;
  for (const json::value& row : responses::list_in(document, field)) {
    if (row.is_object()) rows.push_back(row);
  }
  return rows;
}

void put_bytes(json::object& item, const std::string& name, std::string_view bytes) {
  if (is_utf8(bytes)) {
    item[name] = bytes;
  } else {
    item[name + "_base64"] = encode_base64(bytes);
  }
}

json::array member_ids(const std::vector<responses::Member>& members) {
  json::array ids;
  for (const responses::Member& member : members) ids.emplace_back(member.id);
  return ids;
}

std::string problem_summary(const responses::Health& health, std::string_view code) {
  for (const responses::HealthProblem& problem : health.problems) {
    if (problem.code == code) return problem.summary;
  }
  return {};
}

}  // namespace multiraft::cli
