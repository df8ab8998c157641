#pragma once
// The global options with which multiraftctl trusts its servers and proves who it is.

#include "cli/command.h"
#include "multiraft/client.h"

namespace multiraft::cli {

/// Sets the authority, the token and the client certificate of `options`. kInvalidArgument names
/// the option that is wrong.
Status read_credentials(const Arguments& arguments, client::Options& options);

}  // namespace multiraft::cli
