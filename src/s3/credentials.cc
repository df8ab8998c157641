#include "s3/credentials.h"

#include <absl/strings/ascii.h>

#include <algorithm>

#include "base/typed_text.h"
#include "env/whole_file.h"

namespace multiraft::s3 {
namespace {

constexpr size_t kCredentialBytesMax = 16'384;

Status invalid_credentials(std::string why) {
  return {StatusCode::kInvalidArgument, std::move(why)};
}

/// The key id and the token become part of HTTP headers.
Status check_credentials(const Credentials& credentials) {
  const std::string in_headers = credentials.access_key_id + credentials.session_token;
  if (in_headers.size() + credentials.secret_access_key.size() > kCredentialBytesMax ||
      !std::ranges::all_of(in_headers, absl::ascii_isgraph) ||
      std::ranges::any_of(credentials.secret_access_key, absl::ascii_iscntrl)) {
    return invalid_credentials(
        "the S3 credentials are too long, or contain a space or a control character; copy them "
        "again");
  }
  return Status::ok();
}

std::string* field_named(std::string_view name, Credentials& credentials) {
  const std::string lower = absl::AsciiStrToLower(std::string(name));
  if (lower == "aws_access_key_id") return &credentials.access_key_id;
  if (lower == "aws_secret_access_key") return &credentials.secret_access_key;
  return lower == "aws_session_token" ? &credentials.session_token : nullptr;
}

Result<Credentials> read_credentials(env::FileSystem& fs, const std::string& path,
                                     std::string_view profile) {
  const Result<std::string> file = env::read_whole_file(fs, path, 1);
  if (!file) {
    return invalid_credentials("cannot read the S3 credentials: " + file.status().message());
  }
  Result<Credentials> credentials = parse_credentials(*file, profile);
  if (!credentials) return invalid_credentials(path + ": " + credentials.status().message());
  return credentials;
}

Result<Credentials> credentials_from_variables(const Options& options) {
  const auto variable = [&](const char* name) {
    return std::string(trim_blanks(options.variable(name)));
  };
  Credentials credentials{variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"),
                          variable("AWS_SESSION_TOKEN")};
  if (credentials.access_key_id.empty() || credentials.secret_access_key.empty()) {
    return invalid_credentials(
        "S3 needs credentials: set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give a "
        "file with --s3-credentials. Neither ~/.aws nor the role of the machine is used "
        "automatically");
  }
  MR_RETURN_IF_ERROR(check_credentials(credentials));
  return credentials;
}

}  // namespace

Result<Credentials> parse_credentials(std::string_view file, std::string_view profile) {
  const auto lines = typed_lines(file);
  if (!lines) return invalid_credentials("the file is not UTF-8 text");
  Credentials credentials;
  std::string_view section = "default";
  for (const TypedLine& line : *lines) {
    const std::string_view text = trim_blanks(line.text);
    if (text.starts_with(';')) continue;
    if (const size_t end = text.find(']'); text.starts_with('[') && end != std::string_view::npos) {
      section = trim_blanks(text.substr(1, end - 1));
      if (section.starts_with("profile ")) section = trim_blanks(section.substr(8));
      continue;
    }
    const size_t equals = text.find('=');
    const Status malformed = invalid_credentials("line " + std::to_string(line.number) +
                                                 " is neither [PROFILE] nor NAME = VALUE");
    if (equals == std::string_view::npos) return malformed;
    std::string* const field = field_named(trim_blanks(text.substr(0, equals)), credentials);
    if (section != profile || field == nullptr) continue;
    const Result<std::string_view> value = typed_value(text.substr(equals + 1));
    if (!value) return malformed;
    *field = *value;
  }
  if (credentials.access_key_id.empty() || credentials.secret_access_key.empty()) {
    return invalid_credentials("the profile [" + std::string(profile) +
                               "] needs both aws_access_key_id and aws_secret_access_key; "
                               "AWS_PROFILE chooses another profile");
  }
  MR_RETURN_IF_ERROR(check_credentials(credentials));
  return credentials;
}

Result<std::unique_ptr<CredentialSource>> CredentialSource::open(env::FileSystem& fs,
                                                                 const Options& options) {
  std::string path = options.credentials_file;
  if (path.empty() && options.variable("AWS_ACCESS_KEY_ID").empty()) {
    path = options.variable("AWS_SHARED_CREDENTIALS_FILE");
  }
  std::string profile = options.variable("AWS_PROFILE");
  if (profile.empty()) profile = "default";
  Result<Credentials> credentials =
      path.empty() ? credentials_from_variables(options) : read_credentials(fs, path, profile);
  if (!credentials) return credentials.status();
  return std::make_unique<CredentialSource>(fs, path, profile, std::move(*credentials));
}

Credentials CredentialSource::current() const {
  const MutexLock lock(mutex_);
  return current_;
}

void CredentialSource::reload() {
  if (path_.empty()) return;
  const MutexLock lock(mutex_);
  if (auto credentials = read_credentials(fs_, path_, profile_)) current_ = std::move(*credentials);
}

}  // namespace multiraft::s3
