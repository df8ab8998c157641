#pragma once
// Describes the JSON body of an administrative request for the audit log.

#include <string>
#include <string_view>

namespace multiraft::rest {

/// The whole body as the handlers parse it, in compact JSON of printable ASCII. So neither spaces
/// nor escapes can hide a change. A `client_ca` is replaced by the hashes of its certificates,
/// and tokens and their hashes are left out. A body that cannot be parsed is not quoted.
std::string audited_body(std::string_view body);

}  // namespace multiraft::rest
