#pragma once
// The JSON names of operations, and the fields of "add" and "max".

#include <boost/json/object.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "kv/command.h"

namespace multiraft::api {

/// An operation without its fields; nullopt if there is none with this name.
std::optional<kv::Operation> operation_named(std::string_view name, bool is_batch);

/// Stores the field in `operation`, and returns what is wrong with it, or an empty text. nullopt if
/// this kind of operation has no such field. An add in a batch has only "by".
std::optional<std::string> take_counter_field(const boost::json::key_value_pair& field,
                                              bool is_batch, kv::Operation& operation);

}  // namespace multiraft::api
