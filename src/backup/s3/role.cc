#include "backup/s3/role.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <utility>

#include "backup/s3/address.h"
#include "backup/s3/responses.h"
#include "backup/s3/transfer.h"
#include "base/typed_text.h"
#include "env/whole_file.h"

namespace multiraft::s3 {
namespace {

constexpr size_t kRoleResponseBytesMax = size_t{64} << 10;
constexpr const char* kEcsAgent = "http://169.254.170.2";
/// Besides 127.0.0.0/8, these may get a container's token without TLS: loopback, and the agents of
/// ECS and EKS.
constexpr std::array<std::string_view, 5> kPlainHosts = {"localhost", "[::1]", "169.254.170.2",
                                                         "169.254.170.23", "[fd00:ec2::23]"};
/// A token may be rejected just before the platform replaces it.
constexpr std::array<std::string_view, 5> kTemporaryStsCodes = {
    "ExpiredToken", "ExpiredTokenException", "IDPCommunicationError", "InvalidIdentityToken",
    "Throttling"};

Status invalid_role(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

std::string variable_of(const Options& options, const char* name) {
  return std::string(trim_blanks(options.variable(name)));
}

/// Empty unless this is an HTTP URL without a user, in which libcurl cannot find another host.
std::string host_of_url(const std::string& url) {
  if (!url.starts_with("http://") && !url.starts_with("https://")) return "";
  const size_t begin = url.find("://") + 3;
  const std::string authority = url.substr(begin, url.find('/', begin) - begin);
  const auto is_plain = [](unsigned char c) {
    return absl::ascii_isalnum(c) || absl::StrContains("-._:[]", static_cast<char>(c));
  };
  if (!std::ranges::all_of(authority, is_plain) || !std::ranges::all_of(url, absl::ascii_isgraph)) {
    return "";
  }
  return authority.substr(0, authority.ends_with(']') ? authority.size() : authority.rfind(':'));
}

bool is_ipv4_loopback(const std::string& host) {
  in_addr address{};
  return host.starts_with("127.") && inet_pton(AF_INET, host.c_str(), &address) == 1;
}

Result<Role> web_identity_role(const Options& options, const std::string& region,
                               const std::string& token_file) {
  const std::string arn = variable_of(options, "AWS_ROLE_ARN");
  if (arn.empty()) return invalid_role("AWS_WEB_IDENTITY_TOKEN_FILE also needs AWS_ROLE_ARN");
  std::string session = variable_of(options, "AWS_ROLE_SESSION_NAME");
  if (session.empty()) session = "multiraftctl";
  std::string url = variable_of(options, "AWS_ENDPOINT_URL_STS");
  if (url.empty()) url = variable_of(options, "AWS_ENDPOINT_URL");
  if (url.empty()) url = "https://sts." + amazon_domain(region);
  if (host_of_url(url).empty()) {
    return invalid_role("set AWS_ENDPOINT_URL_STS to a URL such as https://sts.example.com");
  }
  return Role{"the web identity (AWS_ROLE_ARN)", url,
              "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=" + encode_value(arn) +
                  "&RoleSessionName=" + encode_value(session) + "&WebIdentityToken=",
              token_file};
}

Result<Role> container_role(const Options& options, const std::string& variable,
                            const std::string& url) {
  const std::string host = host_of_url(url);
  const bool is_safe = url.starts_with("https://") || is_ipv4_loopback(host) ||
                       std::ranges::find(kPlainHosts, host) != kPlainHosts.end();
  if (host.empty() || !is_safe) {
    return invalid_role(variable +
                        " must name an https:// URL, loopback, or the agent of ECS or EKS");
  }
  return Role{"the container's role (" + variable + ")", url, "",
              variable_of(options, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
              variable_of(options, "AWS_CONTAINER_AUTHORIZATION_TOKEN")};
}

Result<std::optional<Role>> as_found(Result<Role> role) {
  if (!role) return role.status();
  return std::optional(std::move(*role));
}

Result<std::string> token_of(const Role& role, env::FileSystem& fs) {
  std::string token = role.token;
  if (!role.token_file.empty()) {
    Result<std::string> file = env::read_whole_file(fs, role.token_file, 1);
    if (!file) return invalid_role("cannot read its token: " + file.status().message());
    token = std::move(*file);
    absl::StripAsciiWhitespace(&token);
  }
  if (!std::ranges::all_of(token, absl::ascii_isprint)) {
    return invalid_role("its token must be one line of ASCII text");
  }
  return token;
}

Status refusal_of_role(int status, const std::string& body, const std::string& token) {
  const ErrorBody error = parse_sts_error(body).value_or(ErrorBody());
  std::string text = absl::StrCat("HTTP ", status);
  if (!error.code.empty()) text += " " + error.code + ": " + error.message;
  // The agents explain a refusal in JSON or in plain text.
  if (error.code.empty() && status >= 400 && !body.empty()) text += ": " + body;
  text = quotable(text, {token, encode_value(token)});
  if (status == 408 || status == 429 || status >= 500 ||
      std::ranges::find(kTemporaryStsCodes, error.code) != kTemporaryStsCodes.end()) {
    return {StatusCode::kUnavailable, text};
  }
  return {StatusCode::kIoError, text + ". Check the role and its trust policy"};
}

}  // namespace

Result<std::optional<Role>> find_role(const Options& options, const std::string& region) {
  const std::string token_file = variable_of(options, "AWS_WEB_IDENTITY_TOKEN_FILE");
  if (!token_file.empty()) return as_found(web_identity_role(options, region, token_file));
  constexpr const char* kRelative = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
  if (const std::string path = variable_of(options, kRelative); !path.empty()) {
    if (!path.starts_with('/')) return invalid_role(absl::StrCat(kRelative, " must begin with /"));
    return as_found(container_role(options, kRelative, kEcsAgent + path));
  }
  constexpr const char* kFull = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
  const std::string url = variable_of(options, kFull);
  if (url.empty()) return std::optional<Role>();
  return as_found(container_role(options, kFull, url));
}

Result<Credentials> assume_role(const Role& role, env::FileSystem& fs, Transfers& transfers) {
  const Result<std::string> token = token_of(role, fs);
  if (!token) return token.status();
  const bool is_sts = !role.form.empty();
  const std::string form = is_sts ? role.form + encode_value(*token) : "";
  HttpRequest request{is_sts ? Method::kPost : Method::kGet, role.url, form};
  if (is_sts) request.headers["content-type"] = "application/x-www-form-urlencoded";
  if (!is_sts && !token->empty()) request.headers["authorization"] = *token;
  // A proxy would see the token, and would reach the agent of its own machine.
  request.may_use_proxy = is_sts || role.url.starts_with("https://");

  Transfer transfer;
  std::string body;
  const Status status = transfers.perform(request, transfer, [&](std::string_view bytes) {
    return body.append(bytes).size() <= kRoleResponseBytesMax;
  });
  if (status.code() == StatusCode::kCancelled) {
    return Status(StatusCode::kIoError, "the response is too large");
  }
  MR_RETURN_IF_ERROR(status);
  if (transfer.head.status != 200) return refusal_of_role(transfer.head.status, body, *token);
  return parse_issued_credentials(body, is_sts ? Issuer::kSts : Issuer::kContainer);
}

}  // namespace multiraft::s3
