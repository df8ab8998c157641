#pragma once
// What the commands for groups say and show about etcd stores.

#include <boost/json/object.hpp>
#include <string>
#include <vector>

#include "cli/command.h"
#include "multiraft/status.h"

namespace multiraft::cli {

/// The options for those settings of a store that can change, followed by `more`.
std::vector<OptionSpec> store_options(std::vector<OptionSpec> more = {});
/// The given ones as the field "etcd" of a request. The error is for the user.
Result<boost::json::object> read_store_options(const Arguments& arguments);
/// Refuses a --quota-bytes that would stop the writes of an existing store, unless it is forced.
/// Sets `etag` to that of the store, if it has read one.
Exit check_quota_against_use(Session& session, const Arguments& arguments, std::string& etag);

/// Prints the endpoints of a store in one line, as etcd's clients take them.
Exit show_endpoints(Session& session, const std::string& group);

}  // namespace multiraft::cli
