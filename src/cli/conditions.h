#pragma once
// The options --if-match and --if-none-match.

#include <string>

#include "cli/command.h"
#include "multiraft/client.h"

namespace multiraft::cli {

/// Adds the headers for those of the two options that are given.
client::Request with_conditions(client::Request request, const Arguments& arguments);

/// The header for an ETag with or without its quotes, or for *.
client::Field if_match_field(const std::string& etag);

}  // namespace multiraft::cli
