#include "api/operation_fields.h"

#include <boost/json/value.hpp>
#include <cstdint>

#include "kv/counter.h"

namespace multiraft::api {
namespace {

std::string take_counter_number(const boost::json::key_value_pair& field, int64_t& out) {
  std::optional<int64_t> number;
  if (field.value().is_int64()) number = field.value().get_int64();
  if (field.value().is_string()) number = kv::parse_counter(field.value().get_string());
  if (!number) {
    return "has a \"" + std::string(field.key()) +
           R"(" that is not a signed 64-bit integer, such as "-1")";
  }
  out = *number;
  return {};
}

}  // namespace

std::optional<kv::Operation> operation_named(std::string_view name, bool is_batch) {
  using enum kv::Operation::Kind;
  if (name == "put") return kv::Operation{kPut, {}};
  if (name == "delete") return kv::Operation{kDelete, {}};
  if (name == "get") return kv::Operation{kGet, {}};
  if (name == "add") return kv::Operation{kAdd, {}};
  if (is_batch) return std::nullopt;
  if (name == "append") return kv::Operation{kAppend, {}};
  if (name != "max") return std::nullopt;
  return kv::Operation{.kind = kAdd, .key = {}, .hides_sum = true, .rule = {.is_max = true}};
}

std::optional<std::string> take_counter_field(const boost::json::key_value_pair& field,
                                              bool is_batch, kv::Operation& operation) {
  if (operation.kind != kv::Operation::Kind::kAdd) return std::nullopt;
  kv::CounterRule& rule = operation.rule;
  const std::string_view name = field.key();
  if (name == (rule.is_max ? "to" : "by")) return take_counter_number(field, operation.by);
  if (rule.is_max || is_batch) return std::nullopt;
  if (name == "at_least") return take_counter_number(field, rule.at_least);
  if (name == "at_most") return take_counter_number(field, rule.at_most);
  if (name != "sum" && name != "delete_at_zero") return std::nullopt;
  if (!field.value().is_bool()) {
    return "has a \"" + std::string(name) + "\" that is neither true nor false";
  }
  if (name == "sum") {
    operation.hides_sum = !field.value().get_bool();
  } else {
    rule.deletes_at_zero = field.value().get_bool();
  }
  return "";
}

}  // namespace multiraft::api
