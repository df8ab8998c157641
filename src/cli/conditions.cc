#include "cli/conditions.h"

namespace multiraft::cli {

client::Field if_match_field(const std::string& etag) {
  return {"If-Match", etag == "*" || etag.starts_with('"') ? etag : "\"" + etag + "\""};
}

}  // namespace multiraft::cli
