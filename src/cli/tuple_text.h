#pragma once
// Tuples as JSON arrays, for the option --tuple. A shell cannot pass their keys, which contain zero
// bytes. The notation is that of the test vectors (docs/formats/tuples.md), but an integer may also
// be a plain number.

#include <boost/json/array.hpp>
#include <string_view>

#include "multiraft/status.h"
#include "multiraft/tuple.h"

namespace multiraft::cli {

/// The message of an error is for the user of --tuple.
Result<Tuple> parse_tuple(std::string_view text);
/// parse_tuple() accepts the text of the result.
boost::json::array tuple_to_json(const Tuple& tuple);

}  // namespace multiraft::cli
