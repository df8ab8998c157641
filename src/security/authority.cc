#include "security/authority.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/typed_text.h"
#include "security/certificates.h"
#include "security/credentials.h"
#include "security/directory.h"

namespace multiraft::security {
namespace {

constexpr int64_t kAuthorityLifetimeSeconds = 3'653 * kDaySeconds;
/// The limit of X.509 for a common name.
constexpr size_t kUserBytesMax = 64;
/// Exists during a rotation, and has the number of the last complete step.
constexpr const char* kRotationFile = "rotation";

/// Names and contents, in the order in which they are written.
using Writes = std::vector<std::pair<std::string, std::string>>;

int64_t seconds_now(env::Environment& env) { return env.clock().wall_ns() / env::kSecond; }

/// Where a rotation keeps the new secret of a file.
std::string next_of(const std::string& name) { return name + ".next"; }

std::string new_admin_token() { return "mrt_" + random_secret(); }

/// Each has its own name, so that clients can tell them apart during a rotation.
Result<Identity> new_authority(const std::string& of_whom, int64_t now) {
  const std::string name = "multiraft " + of_whom + " " + random_secret().substr(0, 12);
  return issue({Subject::Use::kAuthority, name, {}, kAuthorityLifetimeSeconds}, nullptr, now);
}

Status write_all(env::FileSystem& fs, const std::string& directory, const Writes& writes) {
  for (const auto& [name, content] : writes) {
    MR_RETURN_IF_ERROR(fs.write_file_atomically(directory + "/" + name, content));
  }
  return Status::ok();
}

bool is_user_name(const std::string& name) {
  return !name.empty() && name.size() <= kUserBytesMax && name.front() != '.' &&
         std::all_of(name.begin(), name.end(), [](char c) {
           return c == '@' || (c != '/' && is_label_word({&c, 1}));
         });
}

std::string as_lines(const std::vector<std::string>& lines) {
  std::string text;
  for (const std::string& line : lines) text += line + "\n";
  return text;
}

/// For a file with one secret per line, of which the first is used.
Status rotate_lines(const Files& files, const std::string& name, const std::string& fresh,
                    RotationStep step, Writes& writes) {
  if (!files.has(name)) return Status::ok();
  auto lines = files.parse(name, parse_tokens);
  if (!lines) return lines.status();
  if (step == RotationStep::kTrustNew) {
    lines->push_back(fresh);
    writes.emplace_back(next_of(name), fresh + "\n");
  } else {
    const auto next = files.parse(next_of(name), parse_tokens);
    if (!next) return next.status();
    if (std::erase(*lines, next->front()) == 0) {
      return files.error(name, "has lost the line that is in " + next_of(name));
    }
    if (step == RotationStep::kDropOld) lines->clear();
    lines->insert(lines->begin(), next->front());
  }
  writes.emplace_back(name, as_lines(*lines));
  return Status::ok();
}

Status rotate_authority(const Files& files, RotationStep step, int64_t now, Writes& writes) {
  if (!files.has(kAuthorityKeyFile)) return Status::ok();
  if (step == RotationStep::kTrustNew) {
    const auto trusted = files.parse(kAuthorityFile, parse_certificates);
    if (!trusted) return trusted.status();
    const Result<Identity> fresh = new_authority("nodes", now);
    if (!fresh) return fresh.status();
    std::string pem;
    for (const Certificate& each : *trusted) pem += to_pem(each);
    writes.emplace_back(next_of(kAuthorityKeyFile), to_pem(fresh->key));
    writes.emplace_back(kAuthorityFile, pem + to_pem(fresh->chain.front()));
    return Status::ok();
  }
  const Result<Identity> next = find_authority(files, kAuthorityFile, next_of(kAuthorityKeyFile));
  if (!next) return next.status();
  if (step == RotationStep::kUseNew) {
    writes.emplace_back(kAuthorityKeyFile, to_pem(next->key));
  } else {
    writes.emplace_back(kAuthorityFile, to_pem(next->chain.front()));
  }
  return Status::ok();
}

Result<RotationStep> parse_step_after(std::string_view text) {
  if (text == "1\n") return RotationStep::kUseNew;
  if (text == "2\n") return RotationStep::kDropOld;
  return Status(StatusCode::kInvalidArgument, "does not name step 1 or 2 of a rotation");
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
  return write_all(env.file_system(), directory,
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
  return write_all(fs, directory,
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
                  "a user's name has up to 64 letters, digits and . _ - @");
  }
  env::FileSystem& fs = env.file_system();
  const auto files = Files::read(fs, directory, {kClientAuthorityFile, kClientAuthorityKeyFile});
  if (!files) return files.status();
  const auto authority = find_authority(*files, kClientAuthorityFile, kClientAuthorityKeyFile);
  if (!authority) return authority.status();
  const int64_t now = seconds_now(env);
  const int64_t lifetime_s =
      std::min(request.days * kDaySeconds, valid_until(authority->leaf()) - now);
  if (lifetime_s <= 0) return files->error(kClientAuthorityFile, "has expired");
  const auto made = issue({Subject::Use::kClient, request.user, {}, lifetime_s}, &*authority, now);
  if (!made) return made.status();
  const Writes writes = {{request.user + ".key", to_pem(made->key)},
                         {request.user + ".crt", to_pem(made->chain.front())}};
  // The user "ca" must not cost the cluster its authority.
  for (const auto& each : writes) {
    const std::string path = request.folder + "/" + each.first;
    const Result<bool> exists = fs.exists(path);
    if (!exists) return exists.status();
    if (*exists) return Status(StatusCode::kAlreadyExists, path + " exists; remove it first");
  }
  MR_RETURN_IF_ERROR(fs.create_directories(request.folder));
  MR_RETURN_IF_ERROR(write_all(fs, request.folder, writes));
  return date_text(now + lifetime_s);
}

Result<RotationStep> next_rotation_step(env::FileSystem& fs, const std::string& directory) {
  const auto files = Files::read(fs, directory, {kRotationFile});
  if (!files) return files.status();
  if (!files->has(kRotationFile)) return RotationStep::kTrustNew;
  return files->parse(kRotationFile, parse_step_after);
}

Status take_rotation_step(env::Environment& env, const std::string& directory) {
  env::FileSystem& fs = env.file_system();
  const Result<RotationStep> step = next_rotation_step(fs, directory);
  if (!step) return step.status();
  const std::vector<std::string> next_files = {next_of(kAuthorityKeyFile), next_of(kGossipKeysFile),
                                               next_of(kAdminTokenFile)};
  std::vector<std::string> names = credential_files();
  names.insert(names.end(), next_files.begin(), next_files.end());
  const auto files = Files::read(fs, directory, names);
  if (!files) return files.status();
  MR_RETURN_IF_ERROR(files->parse(kGossipKeysFile, parse_gossip_keys).status());

  Writes writes;
  MR_RETURN_IF_ERROR(rotate_authority(*files, *step, seconds_now(env), writes));
  MR_RETURN_IF_ERROR(rotate_lines(*files, kGossipKeysFile, random_secret(), *step, writes));
  MR_RETURN_IF_ERROR(rotate_lines(*files, kAdminTokenFile, new_admin_token(), *step, writes));
  if (*step != RotationStep::kDropOld) {
    writes.emplace_back(kRotationFile, std::to_string(static_cast<int>(*step)) + "\n");
    return write_all(fs, directory, writes);
  }
  MR_RETURN_IF_ERROR(write_all(fs, directory, writes));
  MR_RETURN_IF_ERROR(fs.remove(files->path(kRotationFile)));
  for (const std::string& name : next_files) {
    if (files->has(name)) MR_RETURN_IF_ERROR(fs.remove(files->path(name)));
  }
  return fs.sync_directory(directory);
}

}  // namespace multiraft::security
