#pragma once
// Sets the flags of options.cc from the command line, the environment and the configuration file,
// in that order. `given` collects the names that are set, which later sources leave unchanged and
// note in `overridden`.

#include <absl/flags/commandlineflag.h>

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/config_file.h"
#include "server/options.h"

namespace multiraft::server {

/// An error that makes the server exit with status 2.
Status usage(std::string message);
/// The name must be one of kFlagNames.
absl::CommandLineFlag& flag(std::string_view name);

/// Accepts one or two dashes, and `=` or a space; boolean flags take a value only after `=`.
Status read_arguments(int argc, const char* const* argv, std::set<std::string>& given);
/// An empty variable counts as not set, because compose files pass it that way.
Status read_environment(std::set<std::string>& given, std::vector<Setting>& overridden);
/// Variables that look like settings but are not known, perhaps because of a typo.
std::vector<std::string> unknown_variables();

/// For a node without a hold: fails if a variable seems meant as one. Other empty or unknown
/// variables are ignored, but ignoring this one would make an upgrade final.
Status check_for_lost_hold();
Status read_file(const std::string& path, env::FileSystem& fs, std::set<std::string>& given,
                 std::vector<Setting>& overridden);

/// A node that ignores the directory with its data would start as a new, empty cluster. A node that
/// also overrides the id is another node, which only shares the settings.
Status check_overridden_state_dir(const CommandLine& line, env::FileSystem& fs);
/// A shell leaves `-state_dir=~/data` as it is, and a file of variables keeps its quotes.
Status check_paths(env::FileSystem& fs);

}  // namespace multiraft::server
