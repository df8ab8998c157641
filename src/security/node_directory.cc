#include "security/node_directory.h"

#include <openssl/err.h>

#include <algorithm>
#include <utility>

#include "security/admin_token.h"
#include "security/certificates.h"
#include "security/credentials.h"
#include "security/directory.h"
#include "security/file_writes.h"
#include "security/names.h"

namespace multiraft::security {
namespace {

/// Keeps the certificate small enough for a handshake.
constexpr size_t kNodeHostsMax = 32;

/// Refuses any other directory than a node's, because it may hold the only copy of a CA key.
Result<Files> read_former_node_files(env::FileSystem& fs, const std::string& directory) {
  const Result<bool> exists = fs.exists(directory);
  if (!exists) return exists.status();
  if (!*exists) return Files();
  const auto names = fs.list(directory);
  if (!names) return names.status();
  const bool is_node_directory = std::ranges::count(*names, std::string(kAdminHashFile)) > 0;
  for (const std::string& name : *names) {
    const bool is_harmless = name.ends_with(kStagedSuffix) || name == "lost+found" ||
                             name == kCertificateFile || name == kKeyFile;
    if (!is_node_directory && !is_harmless) {
      return Status(StatusCode::kAlreadyExists,
                    directory +
                        " is neither empty nor a node directory; nothing was changed. "
                        "Give --out a new directory");
    }
  }
  return Files::read(fs, directory, {kAuthorityFile, kCertificateFile, kKeyFile});
}

/// Files are parsed and written again, so that a key that was pasted into one stays behind.
Result<FileWrites> shared_node_files(const Files& admin) {
  const auto hashes = read_admin_token_hashes(admin);
  if (!hashes) return hashes.status();
  // This file comes first, because it marks the directory as a node's for the next attempt.
  FileWrites writes = {
      {kAdminHashFile, "# SHA-256 of each admin token\n" + as_lines(*hashes), "."}};
  MR_RETURN_IF_ERROR(admin.parse(kGossipKeysFile, parse_gossip_keys).status());
  const auto keys = admin.parse(kGossipKeysFile, parse_tokens);
  if (!keys) return keys.status();
  writes.push_back({kGossipKeysFile, as_lines(*keys), "."});
  for (const std::string name : {kClientAuthorityFile, kAuthorityFile}) {
    if (name == kClientAuthorityFile && !admin.has(name)) continue;
    const auto certificates = admin.parse(name, parse_certificates);
    if (!certificates) return certificates.status();
    writes.push_back({name, to_pem(*certificates), "."});
  }
  return writes;
}

Result<std::vector<std::string>> node_hosts(const Files& former, std::vector<std::string> given) {
  const auto certificate = former.parse(kCertificateFile, parse_certificates);
  if (given.empty() && certificate) given = hosts_of(certificate->front().get());
  if (given.empty()) {
    return Status(StatusCode::kInvalidArgument,
                  "give --hosts: the names and addresses under which clients reach this node");
  }
  given.insert(given.end(), {"localhost", "127.0.0.1", "::1"});
  std::vector<std::string> hosts;
  for (const std::string& host : given) {
    if (!is_ip_address(host) && !is_dns_name(host)) {
      return Status(StatusCode::kInvalidArgument,
                    "--hosts: \"" + printable_name(host) +
                        "\" is not a DNS name or an IP address; give hosts without ports");
    }
    if (std::ranges::count(hosts, host) == 0) hosts.push_back(host);
    if (hosts.size() > kNodeHostsMax) {
      return Status(StatusCode::kInvalidArgument,
                    "--hosts: a certificate has at most " + std::to_string(kNodeHostsMax) +
                        " names, with those of loopback; use a wildcard such as *.example.com");
    }
  }
  return hosts;
}

/// Keeping the key makes a renewal one atomic write, and lets one revocation cover all certificates
/// of the node. A new CA must not certify the old key, because that key may be what has leaked.
PrivateKey reusable_node_key(const Files& former, const Identity& authority) {
  const auto chain = former.parse(kCertificateFile, parse_certificates);
  const auto key = former.parse(kKeyFile, parse_private_key);
  if (!chain || !key || !key_belongs_to(*key, chain->front())) return nullptr;
  const bool has_same_issuer = X509_verify(chain->front().get(), authority.key.get()) == 1;
  ERR_clear_error();
  return has_same_issuer ? *key : nullptr;
}

Result<NodeDirectory> add_node_certificate(const Files& admin, const Files& former,
                                           const NodeDirectoryRequest& request, int64_t now,
                                           FileWrites& writes) {
  if (!admin.has(kAuthorityKeyFile)) {
    if (request.hosts.empty()) return NodeDirectory();
    return admin.error(kAuthorityKeyFile,
                       "is missing, so no certificate can be issued. With your own CA, leave out "
                       "--hosts, and add tls.crt and tls.key yourself");
  }
  const auto authority = find_authority(admin, kAuthorityFile, kAuthorityKeyFile);
  if (!authority) return authority.status();
  const auto hosts = node_hosts(former, request.hosts);
  if (!hosts) return hosts.status();
  const int64_t lifetime_s =
      std::min(request.days * kDaySeconds, valid_until(authority->leaf()) - now);
  if (lifetime_s <= 0) {
    return admin.error(kAuthorityFile, "has expired; run `multiraftctl security rotate`");
  }
  const PrivateKey kept = reusable_node_key(former, *authority);
  const auto made =
      issue({Subject::Use::kNode, "multiraft node", *hosts, lifetime_s, kept}, &*authority, now);
  if (!made) return made.status();
  if (!kept) writes.push_back({kKeyFile, to_pem(made->key), "."});
  writes.push_back({kCertificateFile, to_pem(made->chain), "."});
  const auto trusted = former.parse(kAuthorityFile, parse_certificates);
  const auto is_issuer = [&](const Certificate& ca) { return key_belongs_to(authority->key, ca); };
  return NodeDirectory{*hosts, date_text(now + lifetime_s),
                       trusted && std::ranges::none_of(*trusted, is_issuer)};
}

}  // namespace

Result<NodeDirectory> write_node_directory(env::Environment& env,
                                           const std::string& admin_directory,
                                           const NodeDirectoryRequest& request) {
  env::FileSystem& fs = env.file_system();
  const auto admin = read_admin_directory(fs, admin_directory, credential_files());
  if (!admin) return admin.status();
  const auto former = read_former_node_files(fs, request.directory);
  if (!former) return former.status();
  auto writes = shared_node_files(*admin);
  if (!writes) return writes.status();
  const int64_t now = env.clock().wall_ns() / env::kSecond;
  auto written = add_node_certificate(*admin, *former, request, now, *writes);
  if (!written) return written.status();
  MR_RETURN_IF_ERROR(fs.create_directories(request.directory));
  MR_RETURN_IF_ERROR(write_files(fs, request.directory, *writes));
  if (!admin->has(kClientAuthorityFile)) {
    MR_RETURN_IF_ERROR(remove_files(fs, request.directory, {kClientAuthorityFile}));
  }
  return written;
}

}  // namespace multiraft::security
