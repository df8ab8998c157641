#include "security/client_network.h"

#include <optional>
#include <utility>

#include "security/certificates.h"
#include "security/connect.h"
#include "security/directory.h"

namespace multiraft::security {
namespace {

template <class T>
Result<T> parse_file(const ReadClientFile& read, const std::string& path,
                     Result<T> (*parser)(std::string_view)) {
  const Result<std::string> content = read(path);
  if (!content) return content.status();
  Result<T> parsed = parser(*content);
  if (!parsed) return Status(StatusCode::kInvalidArgument, path + " " + parsed.status().message());
  return parsed;
}

Result<Identity> read_identity(const ReadClientFile& read, const ClientFiles& files) {
  if (files.certificate.empty() || files.key.empty()) {
    return Status(StatusCode::kInvalidArgument, "a client certificate needs both its file and key");
  }
  auto chain = parse_file(read, files.certificate, parse_certificates);
  if (!chain) return chain.status();
  auto key = parse_file(read, files.key, parse_private_key);
  if (!key) return key.status();
  if (!key_belongs_to(*key, chain->front())) {
    return Status(StatusCode::kInvalidArgument, files.key + " does not match " + files.certificate);
  }
  return Identity{std::move(*chain), std::move(*key)};
}

}  // namespace

ClientNetwork::ClientNetwork(env::Environment& env, std::shared_ptr<const TlsContext> context)
    : env_(env), context_(std::move(context)) {}

Result<std::unique_ptr<env::Listener>> ClientNetwork::listen(
    env::Executor&, const env::Address&, Callback<void(std::unique_ptr<env::Stream>)>) {
  return Status(StatusCode::kUnsupported, "the network of a client does not listen");
}

void ClientNetwork::connect(env::Executor& executor, const env::Address& address,
                            int64_t timeout_ns,
                            Callback<void(Result<std::unique_ptr<env::Stream>>)> done) {
  connect_to_host(executor, address.host, address, timeout_ns, std::move(done));
}

void ClientNetwork::connect_to_host(env::Executor& executor, const std::string& host,
                                    const env::Address& address, int64_t timeout_ns,
                                    Callback<void(Result<std::unique_ptr<env::Stream>>)> done) {
  connect_with_tls(env_, executor, address, timeout_ns,
                   std::make_unique<TlsSession>(context_, host.empty() ? "localhost" : host),
                   std::move(done));
}

Result<std::shared_ptr<ClientNetwork>> make_client_network(env::Environment& env,
                                                           const ClientFiles& files,
                                                           ReadClientFile read) {
  if (!read) {
    read = [&env](const std::string& path) {
      return read_credentials_file(env.file_system(), path);
    };
  }
  TlsContext::Options options;
  std::optional<Authorities> authorities;
  if (!files.authorities.empty()) {
    auto certificates = parse_file(read, files.authorities, parse_certificates);
    if (!certificates) return certificates.status();
    options.authorities = &authorities.emplace(std::move(*certificates));
  }
  Identity identity;
  if (!files.certificate.empty() || !files.key.empty()) {
    Result<Identity> parsed = read_identity(read, files);
    if (!parsed) return parsed.status();
    identity = std::move(*parsed);
    options.identity = &identity;
  }
  auto context = TlsContext::make(options);
  if (!context) {
    return Status(StatusCode::kInvalidArgument,
                  files.certificate + " " + context.status().message());
  }
  return std::make_shared<ClientNetwork>(env, std::move(*context));
}

}  // namespace multiraft::security
