#pragma once
// Refuses the options that a command would ignore, as its row in the tables declares them.

#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "cli/command.h"
#include "multiraft/status.h"

namespace multiraft::cli {

/// The variable of the environment that is the default of a global option.
std::string variable_of(std::string_view option);
/// False for --group, --output or --timeout, if they mean nothing to the command. The other global
/// options describe the connection, so a script may pass them to every command.
bool accepts_global(const Command& command, std::string_view option);
/// A sentence for the help, such as "Also takes --group and --output.", or nothing.
std::string globals_sentence(const Command& command);

/// `typed` has the names of the options on the command line. A variable of the environment is a
/// default for the commands that can use it, so it is never refused.
Status check_option_rules(const Command& command, const std::set<std::string, std::less<>>& typed);

}  // namespace multiraft::cli
