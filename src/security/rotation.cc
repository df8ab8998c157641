#include "security/rotation.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "security/admin_token.h"
#include "security/certificates.h"
#include "security/credentials.h"
#include "security/directory.h"
#include "security/file_writes.h"

namespace multiraft::security {
namespace {

/// Exists during a rotation, and has the number of the last step whose files were all written.
constexpr const char* kRotationFile = "rotation";
/// The client CA that the last step removes. Other CAs in client-ca.crt are not ours to replace.
constexpr const char* kOldClientAuthorityFile = "client-ca.crt.old";

struct AuthorityFiles {
  const char* of_whom;
  const char* certificates;
  const char* key;
};
constexpr AuthorityFiles kNodeCaFiles{"nodes", kAuthorityFile, kAuthorityKeyFile};
constexpr AuthorityFiles kClientCaFiles{"clients", kClientAuthorityFile, kClientAuthorityKeyFile};

/// Where a rotation keeps the new secret of a file.
std::string next_of(const std::string& name) { return name + ".next"; }

std::vector<std::string> rotation_state_files() {
  return {next_of(kAuthorityKeyFile), next_of(kGossipKeysFile), next_of(kAdminTokenFile),
          next_of(kClientAuthorityKeyFile), kOldClientAuthorityFile};
}

Result<int> parse_step_number(std::string_view text) {
  if (text == "1\n" || text == "2\n" || text == "3\n") return text.front() - '0';
  return Status(StatusCode::kInvalidArgument, "does not name a step of a rotation");
}

Result<int> written_steps(const Files& files) {
  if (!files.has(kRotationFile)) return 0;
  return files.parse(kRotationFile, parse_step_number);
}

RotationStep step_after(int written) { return static_cast<RotationStep>(std::min(written + 1, 3)); }

/// For a file with one secret per line, of which the first is used.
Status rotate_lines(const Files& files, const std::string& name, const std::string& fresh,
                    RotationStep step, FileWrites& writes) {
  if (!files.has(name)) return Status::ok();
  auto lines = files.parse(name, parse_tokens);
  if (!lines) return lines.status();
  const auto next = files.parse(next_of(name), parse_tokens);
  if (step == RotationStep::kTrustNew) {
    const bool is_added = next && std::count(lines->begin() + 1, lines->end(), next->front()) > 0;
    if (is_added) return Status::ok();
    lines->push_back(fresh);
    writes.push_back({next_of(name), fresh + "\n", name});
  } else {
    if (!next) return next.status();
    if (std::erase(*lines, next->front()) == 0) {
      return files.error(name, "has lost the line that is in " + next_of(name));
    }
    if (step == RotationStep::kDropOld) lines->clear();
    lines->insert(lines->begin(), next->front());
  }
  writes.push_back({name, as_lines(*lines)});
  return Status::ok();
}

Status add_authority(const Files& files, const AuthorityFiles& ca, int64_t now,
                     FileWrites& writes) {
  // An interrupted attempt may have added it. Version 0.2.0 could also leave a key that is in use.
  const auto added = find_authority(files, ca.certificates, next_of(ca.key));
  const auto used = files.parse(ca.key, parse_private_key);
  if (added && used && !key_belongs_to(*used, added->chain.front())) return Status::ok();
  const auto trusted = files.parse(ca.certificates, parse_certificates);
  if (!trusted) return trusted.status();
  const Result<Identity> fresh = new_authority(ca.of_whom, now);
  if (!fresh) return fresh.status();
  writes.push_back({next_of(ca.key), to_pem(fresh->key), ca.key});
  writes.push_back({ca.certificates, to_pem(*trusted) + to_pem(fresh->chain)});
  return Status::ok();
}

Status rotate_authority(const Files& files, const AuthorityFiles& ca, RotationStep step,
                        int64_t now, FileWrites& writes) {
  if (step == RotationStep::kTrustNew) return add_authority(files, ca, now, writes);
  const Result<Identity> next = find_authority(files, ca.certificates, next_of(ca.key));
  if (!next) return next.status();
  writes.push_back(step == RotationStep::kUseNew ? FileWrite{ca.key, to_pem(next->key)}
                                                 : FileWrite{ca.certificates, to_pem(next->chain)});
  return Status::ok();
}

Status drop_old_client_authority(const Files& files, FileWrites& writes) {
  MR_RETURN_IF_ERROR(
      find_authority(files, kClientAuthorityFile, next_of(kClientAuthorityKeyFile)).status());
  const auto old = files.parse(kOldClientAuthorityFile, parse_certificates);
  if (!old) return old.status();
  auto trusted = files.parse(kClientAuthorityFile, parse_certificates);
  if (!trusted) return trusted.status();
  std::erase_if(*trusted, [&old](const Certificate& each) {
    return EVP_PKEY_eq(X509_get0_pubkey(each.get()), X509_get0_pubkey(old->front().get())) == 1;
  });
  writes.push_back({kClientAuthorityFile, to_pem(*trusted)});
  return Status::ok();
}

Status rotate_client_authority(const Files& files, RotationStep step, int64_t now,
                               FileWrites& writes) {
  if (step == RotationStep::kDropOld) return drop_old_client_authority(files, writes);
  if (step == RotationStep::kTrustNew) {
    if (!files.has(kClientAuthorityKeyFile)) {
      return files.error(kClientAuthorityKeyFile,
                         "is missing. Rotate without --clients, and replace your own client CA "
                         "in client-ca.crt yourself");
    }
    const auto old = find_authority(files, kClientAuthorityFile, kClientAuthorityKeyFile);
    if (!old) return old.status();
    writes.push_back({kOldClientAuthorityFile, to_pem(old->chain), kClientAuthorityFile});
  }
  return rotate_authority(files, kClientCaFiles, step, now, writes);
}

Result<FileWrites> plan_step(const Files& files, RotationStep step, RotationScope scope,
                             int64_t now) {
  MR_RETURN_IF_ERROR(files.parse(kGossipKeysFile, parse_gossip_keys).status());
  FileWrites writes;
  // This comes first, so that an interrupted step has recorded its scope if it changed anything.
  if (scope == RotationScope::kWithClients) {
    MR_RETURN_IF_ERROR(rotate_client_authority(files, step, now, writes));
  }
  if (files.has(kAuthorityKeyFile)) {
    MR_RETURN_IF_ERROR(rotate_authority(files, kNodeCaFiles, step, now, writes));
  }
  MR_RETURN_IF_ERROR(rotate_lines(files, kGossipKeysFile, random_secret(), step, writes));
  MR_RETURN_IF_ERROR(rotate_lines(files, kAdminTokenFile, new_admin_token(), step, writes));
  writes.push_back({kRotationFile, std::to_string(static_cast<int>(step)) + "\n", kGossipKeysFile});
  return writes;
}

Result<RotationScope> choose_scope(const Files& files, int written,
                                   std::optional<RotationScope> wanted) {
  if (files.has(kOldClientAuthorityFile) || files.has(next_of(kClientAuthorityKeyFile))) {
    if (wanted != RotationScope::kCluster) return RotationScope::kWithClients;
    return Status(StatusCode::kConflict,
                  "this rotation already replaces the client CA; nothing was changed. Complete it "
                  "without --keep-clients");
  }
  if (written == 1 || written == 2) {
    if (wanted != RotationScope::kWithClients) return RotationScope::kCluster;
    return Status(StatusCode::kConflict,
                  "this rotation was started without the client CA; nothing was changed. Complete "
                  "it without --clients, and then start another one");
  }
  // An interrupted last step only has files left to delete, and these no longer show its scope.
  const bool has_clients = written == 0 && files.has(kClientAuthorityKeyFile);
  return wanted.value_or(has_clients ? RotationScope::kWithClients : RotationScope::kCluster);
}

}  // namespace

Result<RotationStep> next_rotation_step(env::FileSystem& fs, const std::string& directory) {
  const auto files = read_admin_directory(fs, directory, {kRotationFile});
  if (!files) return files.status();
  const Result<int> written = written_steps(*files);
  if (!written) return written.status();
  return step_after(*written);
}

Result<RotationScope> take_rotation_step(env::Environment& env, const std::string& directory,
                                         std::optional<RotationScope> wanted) {
  env::FileSystem& fs = env.file_system();
  std::vector<std::string> names = rotation_state_files();
  names.insert(names.end(), {kRotationFile, kAuthorityFile, kAuthorityKeyFile, kClientAuthorityFile,
                             kGossipKeysFile, kAdminTokenFile, kClientAuthorityKeyFile});
  const auto files = read_admin_directory(fs, directory, names);
  if (!files) return files.status();
  const Result<int> written = written_steps(*files);
  if (!written) return written.status();
  const Result<RotationScope> scope = choose_scope(*files, *written, wanted);
  if (!scope) return scope;
  const RotationStep step = step_after(*written);
  if (*written < 3) {
    const auto writes = plan_step(*files, step, *scope, env.clock().wall_ns() / env::kSecond);
    if (!writes) return writes.status();
    MR_RETURN_IF_ERROR(write_files(fs, directory, *writes));
  }
  if (step == RotationStep::kDropOld) {
    MR_RETURN_IF_ERROR(remove_files(fs, directory, rotation_state_files()));
    MR_RETURN_IF_ERROR(remove_files(fs, directory, {kRotationFile}));
  }
  return scope;
}

}  // namespace multiraft::security
