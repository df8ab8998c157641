#include "backup/s3/credentials.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <map>
#include <utility>

#include "backup/s3/responses.h"
#include "base/typed_text.h"

namespace multiraft::s3 {
namespace {

constexpr size_t kCredentialBytesMax = 16'384;

Status invalid_credentials(std::string why) {
  return {StatusCode::kInvalidArgument, std::move(why)};
}

/// Amazon's tools prefer these to the keys of a profile, or to its credential_process.
constexpr std::array<const char*, 9> kIdentitySettings = {
    "role_arn",     "source_profile", "credential_source", "web_identity_token_file",
    "sso_session",  "sso_start_url",  "sso_account_id",    "sso_role_name",
    "login_session"};

struct EndpointSetting {
  const char* name;
  const char* neutral_value;  ///< It selects the default server, as an empty value does.
};
constexpr std::array<EndpointSetting, 9> kEndpointSettings = {{
    {"endpoint_url", ""},
    {"services", ""},
    {"use_fips_endpoint", "false"},
    {"use_dualstack_endpoint", "false"},
    {"s3.endpoint_url", ""},
    {"s3api.endpoint_url", ""},
    {"s3.use_accelerate_endpoint", "false"},
    {"s3.use_dualstack_endpoint", "false"},
    {"s3.addressing_style", "auto"},
}};

/// The text after the equals sign of each setting of a profile. Names are in lower case, and that
/// of a nested setting is PARENT.NAME.
using ProfileLines = std::map<std::string, TypedLine>;

Status malformed_line(size_t number) {
  return invalid_credentials("line " + std::to_string(number) +
                             " is neither [PROFILE] nor NAME = VALUE");
}

Result<ProfileLines> lines_of_profile(std::string_view file, std::string_view name) {
  const auto lines = typed_lines(file);
  if (!lines) return invalid_credentials("the file is not UTF-8 text");
  ProfileLines settings;
  std::string_view section = "default";
  // A setting without a value is the parent of the lines after it that are indented further.
  std::string parent;
  size_t parent_indent = 0;
  for (const TypedLine& line : *lines) {
    const std::string_view text = trim_blanks(line.text);
    if (text.starts_with(';')) continue;
    if (const size_t end = text.find(']'); text.starts_with('[') && end != std::string_view::npos) {
      section = trim_blanks(text.substr(1, end - 1));
      if (section.starts_with("profile ")) section = trim_blanks(section.substr(8));
      parent.clear();
      continue;
    }
    const size_t equals = text.find('=');
    if (equals == std::string_view::npos) return malformed_line(line.number);
    if (section != name) continue;
    std::string setting = absl::AsciiStrToLower(std::string(trim_blanks(text.substr(0, equals))));
    const std::string_view value = text.substr(equals + 1);
    const size_t indent = line.text.find_first_not_of(" \t");
    if (!parent.empty() && indent > parent_indent) {
      setting.insert(0, parent + ".");
    } else {
      const Result<std::string_view> typed = typed_value(value);
      parent = typed && typed->empty() ? setting : "";
      parent_indent = indent;
    }
    settings[setting] = {line.number, value};
  }
  return settings;
}

/// Leaves `value` unchanged if the profile lacks the setting.
Status read_setting(const ProfileLines& settings, const char* name, std::string& value) {
  const auto found = settings.find(name);
  if (found == settings.end()) return Status::ok();
  const Result<std::string_view> typed = typed_value(found->second.text);
  if (!typed) return malformed_line(found->second.number);
  value = *typed;
  return Status::ok();
}

Status refuse_other_identity(const ProfileLines& settings, std::string_view profile_name) {
  for (const char* const name : kIdentitySettings) {
    std::string value;
    MR_RETURN_IF_ERROR(read_setting(settings, name, value));
    if (value.empty()) continue;
    return invalid_credentials(
        "the profile [" + std::string(profile_name) + "] has " + name +
        ", which is not supported; use another profile that has only \"credential_process = aws "
        "configure export-credentials --profile " +
        std::string(profile_name) + "\"");
  }
  return Status::ok();
}

Status read_server_settings(const ProfileLines& settings, Profile& profile) {
  MR_RETURN_IF_ERROR(read_setting(settings, "region", profile.region));
  MR_RETURN_IF_ERROR(read_setting(settings, "ca_bundle", profile.ca_bundle));
  std::string ignores;
  MR_RETURN_IF_ERROR(read_setting(settings, "ignore_configured_endpoint_urls", ignores));
  profile.ignores_endpoint_variables = absl::EqualsIgnoreCase(ignores, "true");
  for (const EndpointSetting& setting : kEndpointSettings) {
    std::string value;
    MR_RETURN_IF_ERROR(read_setting(settings, setting.name, value));
    if (!value.empty() && !absl::EqualsIgnoreCase(value, setting.neutral_value)) {
      profile.endpoint_setting = setting.name;
      break;
    }
  }
  return Status::ok();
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
  const Result<ProfileLines> settings = lines_of_profile(file, name);
  if (!settings) return settings.status();
  MR_RETURN_IF_ERROR(refuse_other_identity(*settings, name));
  Profile profile;
  MR_RETURN_IF_ERROR(read_server_settings(*settings, profile));
  Credentials& credentials = profile.keys;
  MR_RETURN_IF_ERROR(read_setting(*settings, "aws_access_key_id", credentials.access_key_id));
  MR_RETURN_IF_ERROR(
      read_setting(*settings, "aws_secret_access_key", credentials.secret_access_key));
  // This is the older name of aws_session_token.
  MR_RETURN_IF_ERROR(read_setting(*settings, "aws_security_token", credentials.session_token));
  MR_RETURN_IF_ERROR(read_setting(*settings, "aws_session_token", credentials.session_token));
  const auto process = settings->find("credential_process");
  if (credentials == Credentials() && process != settings->end()) {
    // Its quotes and comments are for the shell.
    profile.process = trim_blanks(process->second.text);
    if (!profile.process.empty()) return profile;
  }
  if (credentials.access_key_id.empty() || credentials.secret_access_key.empty()) {
    return invalid_credentials("the profile [" + std::string(name) +
                               "] needs both aws_access_key_id and aws_secret_access_key, or only "
                               "credential_process; AWS_PROFILE chooses another profile");
  }
  MR_RETURN_IF_ERROR(check_credentials(credentials));
  return profile;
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
