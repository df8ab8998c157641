#pragma once
// The decoded query parameters of one request.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/types.h"

namespace multiraft::api {

class Query {
 public:
  /// Returns what is wrong, or an empty string. Errors: a parameter that is not in `names`
  /// (separated by spaces), a repeated one, or a % without two hexadecimal digits. In values '+'
  /// means a space, as in HTML forms. An empty "page_token" counts as absent: clients send it for
  /// the first page. With `skips_unknown`, parameters that are not in `names` are no error.
  std::string parse(std::string_view query, std::string_view names, bool skips_unknown = false);

  /// Null if the parameter is absent.
  const std::string* find(std::string_view name) const;

  // If the parameter is absent these leave `value` unchanged. They return what is wrong.
  /// Accepts either `name` or `name`_base64.
  std::string take_bytes(std::string_view name, std::optional<std::string>& value) const;
  std::string take_number(std::string_view name, uint64_t min, uint64_t max, uint64_t& value) const;
  /// Accepts "true" and "false"; a name without a value means true.
  std::string take_flag(std::string_view name, bool& value) const;

 private:
  struct Parameter {
    std::string name;
    std::string value;
  };
  std::vector<Parameter> parameters_;
};

}  // namespace multiraft::api
