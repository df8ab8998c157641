#include "cli/conditions.h"

namespace multiraft::cli {

client::Request with_conditions(client::Request request, const Arguments& arguments) {
  if (arguments.has("if-match")) {
    request.fields.push_back(if_match_field(arguments.text("if-match")));
  }
  if (arguments.has("if-none-match")) request.fields.push_back({"If-None-Match", "*"});
  return request;
}

client::Field if_match_field(const std::string& etag) {
  return {"If-Match", etag == "*" || etag.starts_with('"') ? etag : "\"" + etag + "\""};
}

}  // namespace multiraft::cli
