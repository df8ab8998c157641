#pragma once
// The place that a backup command names: a directory or an S3 URL, with its key.

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backup/storage/storage.h"
#include "cli/command.h"

namespace multiraft::cli {

inline const ArgumentSpec kLocation = {"LOCATION", "a directory, or s3://BUCKET/PREFIX"};

/// With this option, the location shows an earlier time and cannot be changed.
inline constexpr OptionSpec kAsOfOption = {
    "s3-as-of", "TIME",
    "read a bucket with versioning as it was at this time, before files were deleted or replaced"};

/// `others`, followed by the options that open_location() reads.
std::vector<OptionSpec> location_options(std::vector<OptionSpec> others);
/// The same with kAsOfOption, for a command that works without changing the location.
std::vector<OptionSpec> source_options(std::vector<OptionSpec> others);
/// Compresses what is written, unless the command has and was given --uncompressed. Makes no
/// request. kInvalidArgument says which argument is wrong. `env` outlives the result.
Result<std::unique_ptr<storage::Storage>> open_location(env::Environment& env,
                                                        const Arguments& arguments);
/// As agent::is_continuous(), for a backup that is to be read. kNotFound if the location is a
/// directory that does not exist.
Result<bool> is_continuous_backup(env::Environment& env, storage::Storage& location);
/// A path or a URL as a word for a shell, which means the same in any working directory.
std::string place_word(const std::string& place);
/// The location and its options, as such words.
std::string location_words(const Arguments& arguments);
/// In quotes, if a shell needs them.
std::string shell_word(std::string_view text);

}  // namespace multiraft::cli
