#include "security/directory.h"

#include <algorithm>
#include <utility>

#include "base/typed_text.h"
#include "env/whole_file.h"

namespace multiraft::security {
namespace {

constexpr size_t kTokenBytesMax = 1'024;

}  // namespace

Result<std::string> read_credentials_file(env::FileSystem& fs, const std::string& path) {
  Result<std::string> content = env::read_whole_file(fs, path, kCredentialsFileMibMax);
  if (!content) return Status(StatusCode::kInvalidArgument, content.status().message());
  return content;
}

Result<Files> Files::read(env::FileSystem& fs, const std::string& directory,
                          const std::vector<std::string>& names) {
  const Result<bool> is_there = fs.exists(directory);
  if (is_there && !*is_there) {
    return Status(StatusCode::kInvalidArgument,
                  directory + " does not exist; `multiraftctl security init` creates it");
  }
  Files files;
  files.directory_ = directory;
  for (const std::string& name : names) {
    const Result<bool> exists = fs.exists(files.path(name));
    if (!exists) return Status(StatusCode::kInvalidArgument, exists.status().message());
    if (!*exists) continue;
    Result<std::string> content = read_credentials_file(fs, files.path(name));
    if (!content) return content.status();
    files.contents_[name] = std::move(*content);
  }
  return files;
}

Result<Files> read_admin_directory(env::FileSystem& fs, const std::string& directory,
                                   std::vector<std::string> names) {
  names.emplace_back(kAdminHashFile);
  Result<Files> files = Files::read(fs, directory, names);
  if (!files || !files->has(kAdminHashFile)) return files;
  return Status(StatusCode::kInvalidArgument,
                directory +
                    " is a node directory, because it has admin.token.sha256. Name the "
                    "directory that `multiraftctl security init` has created");
}

std::string misplaced_secrets(env::FileSystem& fs, const std::string& directory) {
  const auto has = [&](const char* name) {
    const Result<bool> exists = fs.exists(directory + "/" + name);
    return exists && *exists;
  };
  std::string names;
  if (!has(kAdminHashFile)) return names;
  for (const char* name : {kAuthorityKeyFile, kClientAuthorityKeyFile, kAdminTokenFile}) {
    if (has(name)) names.append(names.empty() ? "" : ", ").append(name);
  }
  return names;
}

bool is_token(std::string_view text) {
  return !text.empty() && text.size() <= kTokenBytesMax &&
         std::all_of(text.begin(), text.end(), [](char c) {
           return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                  std::string_view("-._~+/=").find(c) != std::string_view::npos;
         });
}

Result<std::vector<std::string>> parse_tokens(std::string_view text) {
  const Result<std::vector<TypedLine>> lines = typed_lines(text);
  if (!lines) {
    return Status(StatusCode::kInvalidArgument, "cannot be read: " + lines.status().message());
  }
  std::vector<std::string> tokens;
  for (const TypedLine& line : *lines) {
    const Result<std::string_view> token = typed_value(line.text);
    if (!token || !is_token(*token)) {
      return Status(StatusCode::kInvalidArgument,
                    "has no token in line " + std::to_string(line.number) +
                        ": a token has only letters, digits and -._~+/=");
    }
    tokens.emplace_back(*token);
  }
  if (tokens.empty()) return Status(StatusCode::kInvalidArgument, "has no token");
  return tokens;
}

std::string as_lines(const std::vector<std::string>& tokens) {
  std::string text;
  for (const std::string& token : tokens) text += token + "\n";
  return text;
}

}  // namespace multiraft::security
