#pragma once
// The place that a backup command names: a directory or an S3 URL, with its key.

#include <memory>
#include <vector>

#include "cli/command.h"
#include "storage/storage.h"

namespace multiraft::cli {

inline const ArgumentSpec kLocation = {"LOCATION", "a directory, or s3://BUCKET/PREFIX"};

/// `others`, followed by the options that open_location() reads.
std::vector<OptionSpec> location_options(std::vector<OptionSpec> others);
/// Compresses what is written, unless the command has and was given --uncompressed. Makes no
/// request. kInvalidArgument says which argument is wrong. `env` outlives the result.
Result<std::unique_ptr<storage::Storage>> open_location(env::Environment& env,
                                                        const Arguments& arguments);

}  // namespace multiraft::cli
