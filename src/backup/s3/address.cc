#include "backup/s3/address.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <initializer_list>

#include "backup/storage/names.h"
#include "base/typed_text.h"
#include "base/utf8.h"

namespace multiraft::s3 {
namespace {

constexpr std::string_view kScheme = "s3://";
constexpr const char* kBucketPlaceholder = "{bucket}";
/// A key has at most 1,024 bytes, and the names of the files need some of them.
constexpr size_t kPrefixBytesMax = 800;

Status invalid_address(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

bool is_alphanumeric_or(std::string_view text, std::string_view others) {
  return std::ranges::all_of(text, [&](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           others.find(c) != std::string_view::npos;
  });
}

std::string percent_encode(std::string_view text, std::string_view unreserved) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string encoded;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (is_alphanumeric_or({&c, 1}, unreserved)) {
      encoded += c;
    } else {
      encoded.append({'%', kDigits[byte >> 4U], kDigits[byte & 15U]});
    }
  }
  return encoded;
}

std::string option_or_variable(const Options& options, const std::string& option,
                               std::initializer_list<const char*> variables) {
  std::string value(trim_blanks(option));
  for (const char* const name : variables) {
    if (value.empty()) value = trim_blanks(options.variable(name));
  }
  return value;
}

Status parse_location(std::string_view url, Address& address) {
  if (!is_s3_url(url)) return invalid_address("an S3 URL has the form s3://BUCKET/PREFIX");
  url.remove_prefix(kScheme.size());
  const size_t slash = std::min(url.find('/'), url.size());
  address.bucket = url.substr(0, slash);
  if (address.bucket.empty() || address.bucket.size() > 255 ||
      !is_alphanumeric_or(address.bucket.substr(0, 1), "") ||
      !is_alphanumeric_or(address.bucket, "-._")) {
    return invalid_address(
        "the S3 URL does not begin with the name of a bucket. Write s3://BUCKET/PREFIX, give the "
        "server with --s3-endpoint, and put the credentials into AWS_ACCESS_KEY_ID and "
        "AWS_SECRET_ACCESS_KEY");
  }
  std::string_view prefix = url.substr(std::min(slash + 1, url.size()));
  while (prefix.ends_with('/')) prefix.remove_suffix(1);
  if (!prefix.empty() && !storage::check_name(prefix)) {
    return invalid_address(R"(the prefix of the S3 URL must not have an empty, "." or ".." part)");
  }
  if (prefix.size() > kPrefixBytesMax || !is_utf8(prefix) ||
      std::ranges::any_of(prefix, absl::ascii_iscntrl)) {
    return invalid_address("the prefix of the S3 URL must be UTF-8 text of at most " +
                           std::to_string(kPrefixBytesMax) + " bytes, without control characters");
  }
  address.prefix = prefix;
  return Status::ok();
}

std::string amazon_endpoint(const Address& address) {
  // Amazon's wildcard certificate does not cover a bucket with a dot.
  const bool fits_host = address.bucket.find_first_of("._") == std::string::npos &&
                         std::ranges::none_of(address.bucket, absl::ascii_isupper);
  return std::string(fits_host ? "https://{bucket}.s3." : "https://s3.") +
         amazon_domain(address.region);
}

Status apply_endpoint(std::string endpoint, Address& address) {
  const size_t host = absl::StartsWithIgnoreCase(endpoint, "https://")  ? 8
                      : absl::StartsWithIgnoreCase(endpoint, "http://") ? 7
                                                                        : 0;
  while (endpoint.size() > host && endpoint.ends_with('/')) endpoint.pop_back();
  address.has_bucket_in_host = endpoint.find(kBucketPlaceholder) < endpoint.find('/', host);
  const bool names_bucket =
      absl::StrReplaceAll({{kBucketPlaceholder, address.bucket}}, &endpoint) > 0;
  if (host == 0 || endpoint.size() == host || endpoint[host] == '/' || endpoint[host] == ':' ||
      !is_alphanumeric_or(endpoint.substr(host), "-._~:[]/")) {
    return invalid_address(
        "the S3 endpoint (--s3-endpoint or AWS_ENDPOINT_URL) must be a URL such as "
        "https://s3.example.com:9000, without a user or a query");
  }
  address.bucket_url = names_bucket ? endpoint : endpoint + "/" + address.bucket;
  return Status::ok();
}

}  // namespace

bool is_s3_url(std::string_view location) {
  return location.starts_with(kScheme) || location.starts_with("S3://");
}

std::string encode_value(std::string_view value) { return percent_encode(value, "-._~"); }

std::string amazon_domain(const std::string& region) {
  if (region.starts_with("eusc-")) return region + ".amazonaws.eu";
  return region + (region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com");
}

std::string Address::key_of(std::string_view name) const {
  return storage::join_names(prefix, name);
}

std::string Address::prefix_of(std::string_view directory) const {
  const std::string key = key_of(directory);
  return key.empty() ? key : key + "/";
}

std::string Address::url_of(std::string_view key, const Query& query) const {
  std::string url = bucket_url;
  if (has_bucket_in_host || !key.empty()) url += "/" + percent_encode(key, "-._~/");
  char separator = '?';
  for (const auto& [name, value] : query) {
    url += separator + name + "=" + encode_value(value);
    separator = '&';
  }
  return url;
}

Result<Address> resolve_address(const Options& options) {
  Address address;
  MR_RETURN_IF_ERROR(parse_location(options.url, address));
  address.region =
      option_or_variable(options, options.region, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (address.region.empty()) address.region = "us-east-1";
  if (address.region.size() > 63 || !is_alphanumeric_or(address.region, "-_")) {
    return invalid_address(
        "the S3 region (--s3-region, AWS_REGION or the profile's region) must be a name such as "
        "eu-west-1");
  }
  const std::string endpoint =
      option_or_variable(options, options.endpoint, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  MR_RETURN_IF_ERROR(
      apply_endpoint(endpoint.empty() ? amazon_endpoint(address) : endpoint, address));
  return address;
}

}  // namespace multiraft::s3
