#pragma once
// The options --if-match and --if-none-match.

#include <string>
#include <vector>

#include "cli/command.h"
#include "client/api/call.h"

namespace multiraft::cli {

/// The header for an ETag with or without its quotes, or for *.
client::Field if_match_field(const std::string& etag);

/// Adds the headers for those of the two options that are given.
template <class Response>
client_api::Call<Response> with_conditions(client_api::Call<Response> call,
                                           const Arguments& arguments) {
  std::vector<client::Field>& fields = call.request.fields;
  if (arguments.has("if-match")) fields.push_back(if_match_field(arguments.text("if-match")));
  if (arguments.has("if-none-match")) fields.push_back({"If-None-Match", "*"});
  return call;
}

}  // namespace multiraft::cli
