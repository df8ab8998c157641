#pragma once
// The description of the HTTP interface, for /openapi.json and -openapi.

#include <string>
#include <string_view>

namespace multiraft::rest {

/// All routes as an OpenAPI 3.0 document. `version` is that of the program.
std::string openapi_text(std::string_view version);

}  // namespace multiraft::rest
