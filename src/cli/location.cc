#include "cli/location.h"

#include <array>
#include <cstdlib>
#include <utility>

#include "base/typed_path.h"
#include "base/typed_text.h"
#include "env/posix/run_command.h"
#include "s3/s3.h"
#include "storage/packing.h"

namespace multiraft::cli {
namespace {

constexpr std::array<OptionSpec, 3> kS3Options = {{
    {"s3-endpoint", "URL", "the server, unless it is Amazon S3 (default: AWS_ENDPOINT_URL)"},
    {"s3-region", "REGION", "the region of the bucket (default: AWS_REGION, or us-east-1)"},
    {"s3-credentials", "FILE",
     "a file like ~/.aws/credentials (default: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)"},
}};

std::string aws_variable(const std::string& name) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread changes the environment.
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? "" : value;
}

Status check_backup_directory(const Arguments& arguments) {
  const std::string& location = arguments.text(kLocation.name);
  const std::string_view typed = trim_blanks(location);
  const auto invalid = [](const std::string& why) {
    return Status(StatusCode::kInvalidArgument, "LOCATION: " + why);
  };
  if (typed.empty()) return invalid("it is empty; give a directory, or s3://BUCKET/PREFIX");
  if (const Status local = check_local_path(location); !local) {
    if (typed == "-") return invalid(local.message());
    // The rest of a URL may contain a password.
    const std::string scheme(typed.substr(0, typed.find('/')));
    return invalid("\"" + scheme +
                   "/...\" is a URL, but only directories and s3://BUCKET/PREFIX are supported. "
                   "Give an S3-compatible server with --s3-endpoint; if a directory is really "
                   "named " +
                   scheme + ", put ./ before the path");
  }
  // Otherwise a forgotten s3:// would leave the backup on this machine.
  for (const OptionSpec& option : kS3Options) {
    if (!arguments.has(option.name)) continue;
    return invalid("--" + std::string(option.name) + " needs a location like s3://BUCKET/PREFIX");
  }
  return Status::ok();
}

Result<std::unique_ptr<storage::Storage>> open_unpacked(env::Environment& env,
                                                        const Arguments& arguments) {
  const std::string& location = arguments.text(kLocation.name);
  if (s3::is_s3_url(location)) {
    return s3::open_bucket(
        env, {.url = location,
              .endpoint = arguments.text("s3-endpoint"),
              .region = arguments.text("s3-region"),
              .credentials_file = arguments.text("s3-credentials"),
              .variable = aws_variable,
              .run_command = [](const std::string& command) { return env::run_command(command); }});
  }
  MR_RETURN_IF_ERROR(check_backup_directory(arguments));
  return storage::open_directory(env, location);
}

}  // namespace

std::vector<OptionSpec> location_options(std::vector<OptionSpec> others) {
  others.push_back({"key-file", "FILE", "the key with which the backup is encrypted"});
  others.insert(others.end(), kS3Options.begin(), kS3Options.end());
  return others;
}

Result<std::unique_ptr<storage::Storage>> open_location(env::Environment& env,
                                                        const Arguments& arguments) {
  auto place = open_unpacked(env, arguments);
  if (!place) return place.status();
  storage::Packing packing{.compresses = !arguments.has("uncompressed")};
  if (arguments.has("key-file")) {
    const auto key = storage::read_key_file(env.file_system(), arguments.text("key-file"));
    if (!key) return key.status();
    packing.key = *key;
  }
  return storage::with_packing(env, std::move(*place), packing);
}

}  // namespace multiraft::cli
