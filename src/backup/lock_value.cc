#include "backup/lock_value.h"

#include <algorithm>
#include <array>

#include "responses/json_fields.h"

namespace multiraft::backup {

bool is_lock_value(std::string_view value) {
  static constexpr std::array<std::string_view, 4> kFields = {"value", "host", "pid", "id"};
  // This spares nearly all other values the parser.
  if (!value.starts_with('{') || value.find("\"pid\"") == std::string_view::npos) return false;
  const boost::json::value holder = responses::parse_json(value);
  return holder.is_object() && holder.get_object().size() == kFields.size() &&
         std::ranges::all_of(
             kFields, [&](auto name) { return responses::find_field(holder, name) != nullptr; });
}

}  // namespace multiraft::backup
