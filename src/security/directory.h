#pragma once
// The files of a security directory (docs/security.md).

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "multiraft/status.h"

namespace multiraft::security {

inline constexpr const char* kAuthorityFile = "ca.crt";
inline constexpr const char* kAuthorityKeyFile = "ca.key";
inline constexpr const char* kCertificateFile = "tls.crt";
inline constexpr const char* kKeyFile = "tls.key";
inline constexpr const char* kClientAuthorityFile = "client-ca.crt";
inline constexpr const char* kClientAuthorityKeyFile = "client-ca.key";
inline constexpr const char* kGossipKeysFile = "gossip.keys";
inline constexpr const char* kAdminTokenFile = "admin.token";
/// Every node directory has this file, and no other directory has.
inline constexpr const char* kAdminHashFile = "admin.token.sha256";

/// The contents of some files of one directory at one moment. All errors are kInvalidArgument, name
/// the file, and never quote it.
class Files {
 public:
  /// Reads those of `names` that exist.
  static Result<Files> read(env::FileSystem& fs, const std::string& directory,
                            const std::vector<std::string>& names);

  bool has(const std::string& name) const { return contents_.contains(name); }
  std::string path(const std::string& name) const { return directory_ + "/" + name; }
  /// "PATH `what`".
  Status error(const std::string& name, const std::string& what) const {
    return {StatusCode::kInvalidArgument, path(name) + " " + what};
  }
  /// Calls `parser` with the content. It is an error if the file is missing.
  template <class T>
  Result<T> parse(const std::string& name, Result<T> (*parser)(std::string_view)) const {
    if (!has(name)) return error(name, "is missing");
    Result<T> parsed = parser(contents_.at(name));
    if (!parsed) return error(name, parsed.status().message());
    return parsed;
  }

  friend bool operator==(const Files&, const Files&) = default;

 private:
  std::string directory_;
  std::map<std::string, std::string> contents_;
};

/// As Files::read(), but refuses a node directory.
Result<Files> read_admin_directory(env::FileSystem& fs, const std::string& directory,
                                   std::vector<std::string> names);
/// The files of the admin that lie in a node directory, separated by commas. Empty for a directory
/// of another kind.
std::string misplaced_secrets(env::FileSystem& fs, const std::string& directory);

/// Enough for all public authorities.
inline constexpr size_t kCredentialsFileMibMax = 1;

/// Reads a small file with credentials. Errors as for Files.
Result<std::string> read_credentials_file(env::FileSystem& fs, const std::string& path);

/// True if it can be sent as `Authorization: Bearer` (RFC 6750 2.1).
bool is_token(std::string_view text);
/// One token per line, at least one; clients use the first. Ignores blank lines and comments. An
/// error completes a sentence about the file.
Result<std::vector<std::string>> parse_tokens(std::string_view text);
/// The inverse of parse_tokens().
std::string as_lines(const std::vector<std::string>& tokens);

}  // namespace multiraft::security
