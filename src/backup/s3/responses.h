#pragma once
// The XML bodies of S3 and STS.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"

namespace multiraft::s3 {

/// One response to ListObjectsV2. A page may be empty although more pages follow.
struct ListPage {
  std::vector<std::string> keys;
  std::vector<std::string> prefixes;
  std::string next_token;  ///< Empty on the last page.
};
/// Returns kIoError unless the body is a complete listing, so that no other response can pass for
/// an empty directory.
Result<ListPage> parse_list_page(std::string_view body);

struct ObjectVersion {
  std::string key;
  std::string id;
  int64_t modified_ns = 0;  ///< Since 1970, by the clock of the service.
  bool is_delete_marker = false;
  bool is_latest = false;

  bool operator==(const ObjectVersion&) const = default;
};
/// Where a listing of versions continues.
struct VersionMarker {
  std::string key;
  std::string id;

  bool operator==(const VersionMarker&) const = default;
};
/// One response to ListObjectVersions.
struct VersionPage {
  std::vector<ObjectVersion> versions;
  VersionMarker next;  ///< Its key is empty on the last page.
};
/// Returns kIoError unless the body is a complete listing of versions.
Result<VersionPage> parse_version_page(std::string_view body);

struct ErrorBody {
  std::string code;
  std::string message;
  std::string region;  ///< The right one, if the request has named a wrong one.
};
std::optional<ErrorBody> parse_error_body(std::string_view body);
std::optional<ErrorBody> parse_sts_error(std::string_view body);

using TextFields = std::map<std::string, std::string>;
/// The children of Credentials in a response to AssumeRoleWithWebIdentity. Empty for another body.
TextFields parse_sts_credentials(std::string_view body);

/// Makes text from a server fit for a message. Some servers repeat secrets in it.
std::string quotable(std::string text, const std::vector<std::string>& secrets);

/// The body of a DeleteObjects request.
std::string encode_deletion(const std::vector<std::string>& keys);
/// Whether the response to DeleteObjects says that all objects are deleted.
bool is_complete_deletion(std::string_view body);

}  // namespace multiraft::s3
