#include "cli/location.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <utility>

#include "backup/agent/catalog.h"
#include "backup/agent/times.h"
#include "backup/s3/s3.h"
#include "backup/storage/packing.h"
#include "base/typed_path.h"
#include "base/typed_text.h"
#include "env/posix/run_command.h"

namespace multiraft::cli {
namespace {

constexpr std::array<OptionSpec, 3> kS3Options = {{
    {"s3-endpoint", "URL", "the server, unless it is Amazon S3 (default: AWS_ENDPOINT_URL)"},
    {"s3-region", "REGION",
     "the region of the bucket (default: AWS_REGION, the profile's, or us-east-1)"},
    {"s3-credentials", "FILE",
     "a file like ~/.aws/credentials (default: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)"},
}};

std::string aws_variable(const std::string& name) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread changes the environment.
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? "" : value;
}

Status invalid_location(const std::string& why) {
  return {StatusCode::kInvalidArgument, "LOCATION: " + why};
}

/// True for the colons of "backup-2031-01-31T12:00:00+01:00", unlike that of "10.0.0.15:9000".
bool is_colon_of_time(std::string_view name, size_t colon) {
  const auto is_digit = [&](size_t at) {
    return at < name.size() && absl::ascii_isdigit(static_cast<unsigned char>(name[at]));
  };
  return is_digit(colon - 2) && is_digit(colon - 1) && is_digit(colon + 1) &&
         name[colon + 1] < '6' && is_digit(colon + 2) && !is_digit(colon + 3);
}

/// Recognizes how rclone, restic, scp, Windows and the consoles of services name a remote place.
bool is_remote_address(std::string_view path) {
  const std::string_view first = path.substr(0, path.find('/'));
  for (size_t at = 0; at < first.size(); ++at) {
    if (first[at] == ':' && (!is_colon_of_time(first, at) || first.find('@') < at)) return true;
  }
  constexpr std::array<std::string_view, 6> kDomains = {".amazonaws.com",
                                                        ".amazonaws.eu",
                                                        ".googleapis.com",
                                                        ".core.windows.net",
                                                        ".r2.cloudflarestorage.com",
                                                        ".backblazeb2.com"};
  return path.starts_with("\\\\") || path.starts_with("s3//") ||
         std::ranges::any_of(kDomains, [&](auto domain) { return first.ends_with(domain); });
}

/// No message repeats the location, because it may contain a password.
Status check_backup_directory(const Arguments& arguments) {
  const std::string& location = arguments.text(kLocation.name);
  const std::string_view typed = trim_blanks(location);
  if (typed.empty()) {
    return invalid_location("it is empty; give a directory, or s3://BUCKET/PREFIX");
  }
  if (typed == "-") return invalid_location(check_local_path(typed).message());
  if (typed.find_first_of("~$\"'") == 0) {
    return invalid_location(
        "it begins with ~, a variable or a quote, which only a shell replaces. Write the full "
        "path; if a directory really has this name, put ./ before the path");
  }
  if (typed != location) {
    return invalid_location(
        "it begins or ends with whitespace. Remove that; if a directory really has this name, put "
        "./ before the path, or / after it");
  }
  if (is_remote_address(typed)) {
    return invalid_location(
        "it is a URL or a remote address, but only directories and s3://BUCKET/PREFIX are "
        "supported. For the HOST:/PATH of backup status, run the command on that host with only "
        "/PATH. Give an S3-compatible server with --s3-endpoint; if a directory really has "
        "this name, put ./ before the path");
  }
  // Otherwise a forgotten s3:// would leave the backup on this machine.
  for (const OptionSpec& option : source_options({})) {
    if (!option.name.starts_with("s3-") || !arguments.has(option.name)) continue;
    return invalid_location("--" + std::string(option.name) +
                            " needs a location like s3://BUCKET/PREFIX");
  }
  return Status::ok();
}

/// A query would become part of the prefix, and a secret in it would reach logs and the cluster's
/// record. Such a prefix may already hold a backup, so "/." at the end makes it literal.
Result<std::string> checked_s3_url(const std::string& url) {
  if (url.ends_with("/.")) return url.substr(0, url.size() - 1);
  const std::string literal = "; if the prefix really has this name, put /. after the URL";
  if (url.find('?') != std::string::npos) {
    return invalid_location(
        "an S3 URL takes no query after a ?. Use --s3-endpoint and --s3-region, and put the "
        "credentials into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" +
        literal);
  }
  if (trim_blanks(url) == url) return url;
  return invalid_location("the S3 URL ends with whitespace. Remove that" + literal);
}

Result<std::optional<int64_t>> read_as_of_ns(const Arguments& arguments) {
  if (!arguments.has(kAsOfOption.name)) return std::optional<int64_t>();
  const Result<uint64_t> time_ms = agent::typed_time(arguments.text(kAsOfOption.name));
  if (!time_ms) {
    return Status(StatusCode::kInvalidArgument,
                  "--s3-as-of takes a time with a zone, such as 2031-01-31T12:00:00Z");
  }
  constexpr uint64_t kTimeMsMax = INT64_MAX / env::kMillisecond;
  return std::optional(static_cast<int64_t>(std::min(*time_ms, kTimeMsMax)) * env::kMillisecond);
}

Result<std::unique_ptr<storage::Storage>> open_unpacked(env::Environment& env,
                                                        const Arguments& arguments) {
  const std::string& location = arguments.text(kLocation.name);
  if (s3::is_s3_url(location)) {
    const Result<std::string> url = checked_s3_url(location);
    if (!url) return url.status();
    const Result<std::optional<int64_t>> as_of_ns = read_as_of_ns(arguments);
    if (!as_of_ns) return as_of_ns.status();
    return s3::open_bucket(
        env, {.url = *url,
              .endpoint = arguments.text("s3-endpoint"),
              .region = arguments.text("s3-region"),
              .credentials_file = arguments.text("s3-credentials"),
              .as_of_ns = *as_of_ns,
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

std::vector<OptionSpec> source_options(std::vector<OptionSpec> others) {
  others = location_options(std::move(others));
  others.push_back(kAsOfOption);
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

Result<bool> is_continuous_backup(env::Environment& env, storage::Storage& location) {
  const std::string path = location.describe("");
  if (!s3::is_s3_url(path)) {
    const Result<bool> exists = env.file_system().exists(path);
    if (exists && !*exists) {
      return Status(StatusCode::kNotFound,
                    path + " does not exist. Check the path, and that its volume is mounted");
    }
  }
  return agent::is_continuous(location);
}

std::string place_word(const std::string& place) {
  if (s3::is_s3_url(place)) return shell_word(place);
  std::error_code error;
  const std::filesystem::path path = std::filesystem::absolute(place, error);
  return shell_word(error ? place : path.string());
}

std::string location_words(const Arguments& arguments) {
  std::string words = place_word(arguments.text(kLocation.name));
  for (const OptionSpec& option : source_options({})) {
    if (!arguments.has(option.name)) continue;
    const std::string& value = arguments.text(option.name);
    words += " --" + std::string(option.name) + " " +
             (option.value == "FILE" ? place_word(value) : shell_word(value));
  }
  return words;
}

std::string shell_word(std::string_view text) {
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view("/.:_-").find(c) != std::string_view::npos;
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  return absl::StrCat("'", absl::StrReplaceAll(std::string(text), {{"'", "'\\''"}}), "'");
}

}  // namespace multiraft::cli
