#include "backup/s3/signature.h"

#include <absl/strings/escaping.h>
#include <absl/strings/match.h>
#include <absl/time/time.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <string>

#include "base/assert.h"
#include "base/base64.h"

namespace multiraft::s3 {
namespace {

/// Empty if OpenSSL does not provide the algorithm.
std::string digest_of(std::string_view bytes, const EVP_MD* algorithm) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  if (EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, algorithm, nullptr) != 1) {
    return "";
  }
  return {digest.begin(), digest.begin() + size};
}

std::string sha256_in_hex(std::string_view bytes) {
  return absl::BytesToHexString(digest_of(bytes, EVP_sha256()));
}

std::string hmac_of(std::string_view key, std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  const unsigned char* const result =
      HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
           reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data(), &size);
  MR_ASSERT(result != nullptr);
  return {digest.begin(), digest.begin() + size};
}

struct UrlParts {
  std::string host;
  std::string path;
  std::string query;
};

UrlParts split_url(const std::string& url) {
  const size_t host = url.find("://") + 3;
  const size_t path = url.find('/', host);
  MR_ASSERT(path != std::string::npos);
  const size_t query = std::min(url.find('?', path), url.size());
  UrlParts parts{url.substr(host, path - host), url.substr(path, query - path),
                 url.substr(std::min(query + 1, url.size()))};
  // A proxy may remove a default port from the header Host, which would break the signature.
  const std::string_view usual_port = absl::StartsWithIgnoreCase(url, "https:") ? ":443" : ":80";
  if (parts.host.ends_with(usual_port)) parts.host.erase(parts.host.size() - usual_port.size());
  return parts;
}

}  // namespace

void add_content_md5(HttpRequest& request) {
  const std::string md5 = digest_of(request.body, EVP_md5());
  if (!md5.empty()) request.headers["content-md5"] = encode_base64(md5);
}

HttpRequest sign(HttpRequest request, const Credentials& credentials, std::string_view region,
                 int64_t wall_ns) {
  const UrlParts url = split_url(request.url);
  const std::string time =
      absl::FormatTime("%Y%m%dT%H%M%SZ", absl::FromUnixNanos(wall_ns), absl::UTCTimeZone());
  const std::string body_hash = sha256_in_hex(request.body);
  request.headers["host"] = url.host;
  request.headers["x-amz-content-sha256"] = body_hash;
  request.headers["x-amz-date"] = time;
  if (!credentials.session_token.empty()) {
    request.headers["x-amz-security-token"] = credentials.session_token;
  }

  std::string canonical = name_of(request.method);
  canonical.append("\n").append(url.path).append("\n").append(url.query).append("\n");
  std::string names;
  for (const auto& [name, value] : request.headers) {
    canonical.append(name).append(":").append(value).append("\n");
    names.append(names.empty() ? "" : ";").append(name);
  }
  canonical.append("\n").append(names).append("\n").append(body_hash);

  std::string scope;
  std::string key = "AWS4" + credentials.secret_access_key;
  const std::array<std::string_view, 4> scope_parts = {std::string_view(time).substr(0, 8), region,
                                                       "s3", "aws4_request"};
  for (const std::string_view part : scope_parts) {
    scope.append(scope.empty() ? "" : "/").append(part);
    key = hmac_of(key, part);
  }
  const std::string algorithm = "AWS4-HMAC-SHA256";
  const std::string signature =
      hmac_of(key, algorithm + "\n" + time + "\n" + scope + "\n" + sha256_in_hex(canonical));
  request.headers["authorization"] = algorithm + " Credential=" + credentials.access_key_id + "/" +
                                     scope + ", SignedHeaders=" + names +
                                     ", Signature=" + absl::BytesToHexString(signature);
  return request;
}

}  // namespace multiraft::s3
