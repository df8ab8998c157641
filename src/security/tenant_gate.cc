#include "security/tenant_gate.h"

#include <utility>

#include "security/acceptor.h"
#include "security/connect.h"
#include "security/credentials.h"

namespace multiraft::security {

struct TenantGate::Tenant {
  const std::string port;
  const std::string authority;
  // -- Used on the gate's thread only.
  std::weak_ptr<const Credentials> made_from;
  std::shared_ptr<const TlsContext> context;
};

namespace {

/// The owners of the ports limit the descriptors of each tenant. After a failover, the clients of
/// all tenants come at once.
constexpr size_t kTenantHandshakesWaitingMax = 8'192;

class ThreadedGate final : public TenantGate {
 public:
  ThreadedGate(env::Environment& env, std::unique_ptr<Handshaker> handshaker,
               std::function<std::shared_ptr<const Credentials>()> credentials)
      : env_(env), credentials_(std::move(credentials)), handshaker_(std::move(handshaker)) {}

  void accept(std::shared_ptr<Tenant> tenant, env::Executor& owner,
              std::unique_ptr<env::Stream> stream, std::string first,
              Callback<void(std::unique_ptr<env::Stream>)> done) override {
    handshaker_->take(std::move(stream),
                      {tenant->port, std::move(first),
                       [this, tenant] { return context_of(*tenant); }, &owner, std::move(done)});
  }

  void connect(env::Executor& owner, const env::Address& address, int64_t timeout_ns,
               Callback<void(Result<std::unique_ptr<env::Stream>>)> done) override {
    auto hand_over = [&owner,
                      done = std::move(done)](Result<std::unique_ptr<env::Stream>> stream) mutable {
      if (!stream) return env::posted_to(owner, std::move(done))(stream.status());
      (*stream)->move_to(owner, std::move(done));
    };
    env::Executor& thread = handshaker_->thread();
    thread.post([this, &thread, address, timeout_ns, hand_over = std::move(hand_over)]() mutable {
      connect_with_tls(env_, thread, address, timeout_ns,
                       std::make_unique<TlsSession>(credentials_()->node_client),
                       std::move(hand_over));
    });
  }

 private:
  Result<std::shared_ptr<const TlsContext>> context_of(Tenant& tenant) const {
    const std::shared_ptr<const Credentials> credentials = credentials_();
    if (tenant.made_from.lock() == credentials) return tenant.context;
    auto certificates = parse_certificates(tenant.authority);
    if (!certificates) {
      return Status(StatusCode::kInvalidArgument, "client_ca " + certificates.status().message());
    }
    auto context = credentials->tenant_server(CaSet(std::move(*certificates)));
    if (context) {
      tenant.made_from = credentials;
      tenant.context = *context;
    }
    return context;
  }

  env::Environment& env_;
  const std::function<std::shared_ptr<const Credentials>()> credentials_;
  const std::unique_ptr<Handshaker> handshaker_;  ///< Last: its thread uses the rest.
};

}  // namespace

bool TenantGate::begins_tls(std::string_view first) { return first.starts_with(kHandshakeRecord); }

std::shared_ptr<TenantGate::Tenant> TenantGate::make_tenant(std::string port,
                                                            std::string authority) {
  return std::make_shared<Tenant>(Tenant{std::move(port), std::move(authority), {}, {}});
}

std::unique_ptr<TenantGate> TenantGate::start(
    env::Environment& env, const std::string& name, RefusalLog& refusals,
    std::function<std::shared_ptr<const Credentials>()> credentials) {
  AcceptorOptions options;
  options.name = name;
  options.refusals = &refusals;
  options.pending_max = kTenantHandshakesWaitingMax;
  return std::make_unique<ThreadedGate>(env, Handshaker::start(env, std::move(options)),
                                        std::move(credentials));
}

}  // namespace multiraft::security
