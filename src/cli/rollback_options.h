#pragma once
// The command line of `backup rollback`: from its words to options, and from options to words.

#include <memory>
#include <string>
#include <vector>

#include "backup/agent/rollback.h"
#include "cli/command.h"

namespace multiraft::cli {

/// The options that `backup rollback` and its older spelling, `backup restore --prefix`, share.
std::vector<OptionSpec> with_rollback_options(std::vector<OptionSpec> others);
std::vector<OptionRule> with_rollback_rules(std::vector<OptionRule> others);

/// Reads the choice of keys and the permissions. `replaces` says what becomes of existing keys.
Result<agent::RollbackOptions> read_rollback_options(const Arguments& arguments, bool replaces);
/// The place that --undo-to names, with the key of the backup. Null without that option.
Result<std::unique_ptr<storage::Storage>> open_undo_location(env::Environment& env,
                                                             const Arguments& arguments);

/// The command that runs the same rollback. `point_words` choose its restore point, and are empty
/// or begin with a space.
std::string repeating_command(const Arguments& arguments, const agent::RollbackScope& scope,
                              const std::string& point_words);
std::string undoing_command(const Arguments& arguments, const agent::Undo& undo);

}  // namespace multiraft::cli
