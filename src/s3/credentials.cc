#include "s3/credentials.h"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <utility>

#include "base/typed_text.h"
#include "s3/responses.h"

namespace multiraft::s3 {
namespace {

constexpr size_t kCredentialBytesMax = 16'384;

Status invalid_credentials(std::string why) {
  return {StatusCode::kInvalidArgument, std::move(why)};
}

std::string* field_named(std::string_view name, Credentials& credentials) {
  const std::string lower = absl::AsciiStrToLower(std::string(name));
  if (lower == "aws_access_key_id") return &credentials.access_key_id;
  if (lower == "aws_secret_access_key") return &credentials.secret_access_key;
  return lower == "aws_session_token" ? &credentials.session_token : nullptr;
}

/// Empty unless the text is a JSON object.
TextFields fields_of_json(std::string_view text) {
  boost::json::error_code error;
  const boost::json::value document = boost::json::parse({text.data(), text.size()}, error);
  TextFields fields;
  if (error || !document.is_object()) return fields;
  for (const auto& field : document.get_object()) {
    const boost::json::value& value = field.value();
    if (value.is_null()) continue;
    fields[std::string(field.key())] =
        value.is_string() ? std::string(value.get_string()) : boost::json::serialize(value);
  }
  return fields;
}

}  // namespace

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

Result<Profile> parse_profile(std::string_view file, std::string_view name) {
  const auto lines = typed_lines(file);
  if (!lines) return invalid_credentials("the file is not UTF-8 text");
  Credentials credentials;
  std::string process;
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
    if (section != name) continue;
    const std::string_view setting = trim_blanks(text.substr(0, equals));
    // Its quotes and comments are for the shell.
    if (setting == "credential_process") process = trim_blanks(text.substr(equals + 1));
    std::string* const field = field_named(setting, credentials);
    if (field == nullptr) continue;
    const Result<std::string_view> value = typed_value(text.substr(equals + 1));
    if (!value) return malformed;
    *field = *value;
  }
  if (credentials == Credentials() && !process.empty()) return Profile{{}, process};
  if (credentials.access_key_id.empty() || credentials.secret_access_key.empty()) {
    return invalid_credentials("the profile [" + std::string(name) +
                               "] needs both aws_access_key_id and aws_secret_access_key, or only "
                               "credential_process; AWS_PROFILE chooses another profile");
  }
  MR_RETURN_IF_ERROR(check_credentials(credentials));
  return Profile{credentials, ""};
}

Result<Credentials> parse_issued_credentials(std::string_view text, Issuer issuer) {
  TextFields fields = issuer == Issuer::kSts ? parse_sts_credentials(text) : fields_of_json(text);
  Credentials credentials{fields["AccessKeyId"], fields["SecretAccessKey"],
                          fields[issuer == Issuer::kContainer ? "Token" : "SessionToken"]};
  if (credentials.access_key_id.empty() || credentials.secret_access_key.empty()) {
    return Status(StatusCode::kIoError,
                  "the result is not a document with AccessKeyId and SecretAccessKey");
  }
  if (issuer == Issuer::kProcess && fields["Version"] != "1") {
    return Status(StatusCode::kIoError, R"(the output must have "Version": 1)");
  }
  if (const std::string& expiration = fields["Expiration"]; !expiration.empty()) {
    absl::Time time;
    if (!absl::ParseTime("%Y-%m-%dT%H:%M:%E*S%Ez", expiration, &time, nullptr)) {
      return Status(StatusCode::kIoError, "Expiration must be a time such as 2031-01-31T12:00:00Z");
    }
    credentials.expires_ns = std::max<int64_t>(0, absl::ToUnixNanos(time));
  }
  MR_RETURN_IF_ERROR(check_credentials(credentials));
  return credentials;
}

}  // namespace multiraft::s3
