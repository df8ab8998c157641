#include "rest/accept.h"

#include "http/uri.h"
#include "rest/field_list.h"

namespace multiraft::rest {
namespace {

/// A weight such as "1" or "0.25", in thousandths.
int thousandths_of(std::string_view weight) {
  if (!weight.starts_with('0')) return 1'000;
  int value = 0;
  for (size_t at = 2; at < 5; ++at) {
    const bool is_digit = at < weight.size() && weight[at] >= '0' && weight[at] <= '9';
    value = 10 * value + (is_digit ? weight[at] - '0' : 0);
  }
  return value;
}

/// 0 if the client does not name the type, or refuses it.
int weight_of(std::string_view accept, std::string_view type) {
  while (!accept.empty()) {
    std::string_view range = take_item(accept, ',');
    if (!http::equals_ignoring_case(take_item(range, ';'), type)) continue;
    while (!range.empty()) {
      const std::string_view parameter = take_item(range, ';');
      if (http::equals_ignoring_case(parameter.substr(0, 2), "q=")) {
        return thousandths_of(parameter.substr(2));
      }
    }
    return 1'000;
  }
  return 0;
}

}  // namespace

bool accepts_json(std::string_view accept) {
  const int weight = weight_of(accept, "application/json");
  return weight > 0 && weight >= weight_of(accept, "application/octet-stream");
}

bool accepts_events(std::string_view accept) { return weight_of(accept, "text/event-stream") > 0; }

}  // namespace multiraft::rest
