#include "security/authority.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/typed_text.h"
#include "security/admin_token.h"
#include "security/certificates.h"
#include "security/credentials.h"
#include "security/directory.h"
#include "security/file_writes.h"

namespace multiraft::security {
namespace {

/// The limit of X.509 for a common name.
constexpr size_t kUserBytesMax = 64;

int64_t seconds_now(env::Environment& env) { return env.clock().wall_ns() / env::kSecond; }

bool is_user_name(const std::string& name) {
  return !name.empty() && name.size() <= kUserBytesMax && name.front() != '.' &&
         std::all_of(name.begin(), name.end(), [](char c) {
           return c == '@' || (c != '/' && is_label_word({&c, 1}));
         });
}

/// `other_verb` is what the operator may have meant if it is not empty.
Status create_empty(env::FileSystem& fs, const std::string& directory, const char* other_verb) {
  MR_RETURN_IF_ERROR(fs.create_directories(directory));
  const auto present = fs.list(directory);
  if (!present) return present.status();
  if (present->empty()) return Status::ok();
  return {StatusCode::kAlreadyExists,
          directory + " is not empty. Name a new directory, or use `security " + other_verb + "`"};
}

}  // namespace

Status create_tenant_directory(env::Environment& env, const std::string& directory) {
  MR_RETURN_IF_ERROR(create_empty(env.file_system(), directory, "cert"));
  const Result<Identity> authority = new_authority("tenant", seconds_now(env));
  if (!authority) return authority.status();
  return write_files(env.file_system(), directory,
                     {{kClientAuthorityKeyFile, to_pem(authority->key)},
                      {kClientAuthorityFile, to_pem(authority->chain.front())}});
}

Status create_directory(env::Environment& env, const std::string& directory) {
  env::FileSystem& fs = env.file_system();
  MR_RETURN_IF_ERROR(create_empty(fs, directory, "rotate"));
  const Result<Identity> of_nodes = new_authority("nodes", seconds_now(env));
  if (!of_nodes) return of_nodes.status();
  const Result<Identity> of_clients = new_authority("clients", seconds_now(env));
  if (!of_clients) return of_clients.status();
  // ca.crt comes last: without it no node starts.
  return write_files(fs, directory,
                     {{kAuthorityKeyFile, to_pem(of_nodes->key)},
                      {kClientAuthorityKeyFile, to_pem(of_clients->key)},
                      {kClientAuthorityFile, to_pem(of_clients->chain.front())},
                      {kGossipKeysFile, random_secret() + "\n"},
                      {kAdminTokenFile, new_admin_token() + "\n"},
                      {kAuthorityFile, to_pem(of_nodes->chain.front())}});
}

Result<std::string> issue_client_certificate(env::Environment& env, const std::string& directory,
                                             const ClientCertificateRequest& request) {
  if (!is_user_name(request.user)) {
    return Status(StatusCode::kInvalidArgument,
                  "a user's name may have up to 64 letters, digits and . _ - @");
  }
  env::FileSystem& fs = env.file_system();
  const auto files =
      read_admin_directory(fs, directory, {kClientAuthorityFile, kClientAuthorityKeyFile});
  if (!files) return files.status();
  const auto authority = find_authority(*files, kClientAuthorityFile, kClientAuthorityKeyFile);
  if (!authority) return authority.status();
  const int64_t now = seconds_now(env);
  const int64_t lifetime_s =
      std::min(request.days * kDaySeconds, valid_until(authority->leaf()) - now);
  if (lifetime_s <= 0) return files->error(kClientAuthorityFile, "has expired");
  const auto made = issue({Subject::Use::kClient, request.user, {}, lifetime_s}, &*authority, now);
  if (!made) return made.status();
  const FileWrites writes = {{request.user + ".key", to_pem(made->key)},
                             {request.user + ".crt", to_pem(made->chain.front())}};
  // The user "ca" must not cost the cluster its authority.
  for (const auto& each : writes) {
    const std::string path = request.folder + "/" + each.name;
    const Result<bool> exists = fs.exists(path);
    if (!exists) return exists.status();
    if (*exists) return Status(StatusCode::kAlreadyExists, path + " exists; remove it first");
  }
  MR_RETURN_IF_ERROR(fs.create_directories(request.folder));
  MR_RETURN_IF_ERROR(write_files(fs, request.folder, writes));
  return date_text(now + lifetime_s);
}

}  // namespace multiraft::security
