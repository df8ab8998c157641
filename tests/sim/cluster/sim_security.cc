#include "sim_security.h"

#include <utility>

#include "auth/token.h"
#include "env/peer.h"

namespace multiraft::sim {
namespace {

constexpr int64_t kStartingNs = 5 * env::kSecond;

std::string fingerprint_of(std::string_view owner) { return auth::to_hex(auth::hash_of(owner)); }

env::Peer peer_at(std::string_view address) {
  const std::string_view host = address.substr(0, address.find(':'));
  const std::string_view label = host.substr(0, host.find('.'));
  env::Peer peer;
  peer.is_tls = label != kPlainIdentity;
  peer.is_node = label == host;
  if (label.starts_with(kUserIdentity)) peer.user = label.substr(kUserIdentity.size());
  if (peer.is_node || !peer.user.empty()) peer.fingerprint = fingerprint_of(label);
  return peer;
}

class IdentifiedStream final : public env::AuthenticatedStream {
 public:
  explicit IdentifiedStream(std::unique_ptr<env::Stream> stream)
      : stream_(std::move(stream)), peer_(peer_at(stream_->remote_address())) {}

  const env::Peer& peer() const override { return peer_; }
  bool is_outdated() const override { return false; }

  void read_some(std::span<char> buffer, Callback<void(Result<size_t>)> done) override {
    stream_->read_some(buffer, std::move(done));
  }
  void write(std::span<const std::string_view> parts, Callback<void(Status)> done) override {
    stream_->write(parts, std::move(done));
  }
  void shutdown_write() override { stream_->shutdown_write(); }
  void close() override { stream_->close(); }
  void prioritize() override { stream_->prioritize(); }
  std::string local_address() const override { return stream_->local_address(); }
  std::string remote_address() const override { return stream_->remote_address(); }
  void move_to(env::Executor& other, Callback<void(std::unique_ptr<env::Stream>)> ready) override {
    stream_->move_to(other, [ready = std::move(ready)](std::unique_ptr<env::Stream> moved) mutable {
      ready(with_identity(std::move(moved)));
    });
  }

 private:
  const std::unique_ptr<env::Stream> stream_;
  const env::Peer peer_;
};

}  // namespace

std::unique_ptr<env::Stream> with_identity(std::unique_ptr<env::Stream> stream) {
  return std::make_unique<IdentifiedStream>(std::move(stream));
}

SimSecurity::SimSecurity(env::Environment& env, std::string host)
    : clock_(env.clock()),
      host_(std::move(host)),
      isolated_at_(clock_.now() + kStartingNs),
      files_(env.start_blocking_executor("security-files")) {}

cluster::SecurityHooks SimSecurity::hooks() {
  cluster::SecurityHooks hooks;
  hooks.on_records = [this](const registry::RegistryView&, Task enforced) {
    files_->post([this, enforced = std::move(enforced)]() mutable {
      is_confirmed_ = true;
      enforced();
    });
  };
  hooks.on_revoked_keys = [this](const std::vector<std::string>&, Task enforced) {
    files_->post(std::move(enforced));
  };
  hooks.on_behind = [this](bool is_behind) { is_behind_ = is_behind; };
  hooks.on_watched_until = [this](env::MonotonicTime time) { watched_until_ = time; };
  hooks.certificate_key = [] { return std::string(); };  // The node issues its own certificate.
  return hooks;
}

security::Freshness SimSecurity::freshness() const {
  using security::Freshness;
  if (is_behind_ || clock_.now_since_boot() >= watched_until_) return Freshness::kBehind;
  if (is_confirmed_) return Freshness::kConfirmed;
  return clock_.now() < isolated_at_ ? Freshness::kStarting : Freshness::kIsolated;
}

Status SimSecurity::check_revocable(const std::string& fingerprint) const {
  if (fingerprint != fingerprint_of(host_)) return Status::ok();
  return {StatusCode::kConflict, "this node uses this certificate"};
}

}  // namespace multiraft::sim
