#include "client/credential_files.h"

#include <utility>
#include <vector>

#include "env/whole_file.h"
#include "security/client_network.h"
#include "security/directory.h"

namespace multiraft::client {

CredentialFiles::CredentialFiles(env::Environment& env, Options options)
    : env_(env), options_(std::move(options)) {}

Result<std::shared_ptr<CredentialFiles>> CredentialFiles::open(env::Environment& env,
                                                               const Options& options) {
  std::shared_ptr<CredentialFiles> result(new CredentialFiles(env, options));
  CredentialFiles& files = *result;
  MutexLock lock(files.mutex_);
  const Status status = files.load();
  if (!status) return Status(StatusCode::kInvalidArgument, status.message());
  return result;
}

CredentialFiles::Loaded CredentialFiles::current() {
  {
    MutexLock lock(mutex_);
    if (env_.clock().now() - checked_at_ < env::kSecond) return loaded_;
  }
  return reload();
}

CredentialFiles::Loaded CredentialFiles::reload() {
  MutexLock lock(mutex_);
  [[maybe_unused]] const Status ignored = load();
  return loaded_;
}

/// A fault in the token file must not keep a new CA from being used, nor the other way around.
Status CredentialFiles::load() {
  checked_at_ = env_.clock().now();
  const Status token = load_token();
  const Status tls = load_tls();
  return token ? tls : token;
}

Status CredentialFiles::load_token() {
  const std::string& path = options_.token_file;
  if (path.empty()) return Status::ok();
  MR_RETURN_IF_ERROR(read(path));
  const Result<std::vector<std::string>> tokens = security::parse_tokens(contents_[path].bytes);
  if (!tokens) return {StatusCode::kInvalidArgument, path + " " + tokens.status().message()};
  loaded_.token = tokens->front();
  return Status::ok();
}

Status CredentialFiles::load_tls() {
  std::map<std::string, std::string> contents;
  for (const std::string& path : {options_.ca_file, options_.cert_file, options_.key_file}) {
    if (path.empty()) continue;
    MR_RETURN_IF_ERROR(read(path));
    contents[path] = contents_[path].bytes;
  }
  if (loaded_.tls && contents == tls_contents_) return Status::ok();
  auto tls = security::make_client_network(
      env_, {options_.ca_file, options_.cert_file, options_.key_file},
      [&contents](const std::string& path) -> Result<std::string> { return contents.at(path); });
  if (!tls) return tls.status();
  loaded_.tls = std::move(*tls);
  tls_contents_ = std::move(contents);
  return Status::ok();
}

Status CredentialFiles::read(const std::string& path) {
  Content& content = contents_[path];
  // Opening a named pipe again would block until another process writes to it.
  if (content.is_pipe) return Status::ok();
  const auto file = env_.file_system().open(path, env::OpenMode::kRead);
  if (!file) return file.status();
  const Result<uint64_t> size = (*file)->size();
  if (!size) return size.status();
  Result<std::string> bytes = env::read_whole_file(**file, security::kCredentialsFileMibMax);
  if (!bytes) return bytes.status();
  // Only at the first load, because a file is also empty for a moment while it is overwritten.
  content.is_pipe = !loaded_.tls && *size == 0;
  content.bytes = std::move(*bytes);
  return Status::ok();
}

}  // namespace multiraft::client
