#pragma once
// Turns an s3:// URL, an endpoint and a region into the URLs of requests.

#include <map>
#include <string>
#include <string_view>

#include "backup/s3/s3.h"

namespace multiraft::s3 {

using Query = std::map<std::string, std::string>;

struct Address {
  std::string bucket;
  std::string prefix;  ///< Without a slash at either end. It may be empty.
  std::string region;
  std::string bucket_url;  ///< Without a slash at the end.
  bool has_bucket_in_host = false;

  /// The key of a file of the storage.
  std::string key_of(std::string_view name) const;
  /// It ends with a slash, so that the directory "prod" does not include "production".
  std::string prefix_of(std::string_view directory) const;
  /// An empty `key` is the bucket itself. The URL is in the canonical form of Signature Version 4,
  /// so that it is sent exactly as it is signed.
  std::string url_of(std::string_view key, const Query& query) const;
};

/// Encodes a value of a query or a form.
std::string encode_value(std::string_view value);
/// What follows the name of a service in Amazon's host names, such as "eu-west-1.amazonaws.com".
std::string amazon_domain(const std::string& region);

/// Errors do not repeat a URL, because it may contain a password.
Result<Address> resolve_address(const Options& options);

}  // namespace multiraft::s3
