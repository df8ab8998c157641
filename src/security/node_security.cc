#include "security/node_security.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/mutex.h"
#include "security/acceptor.h"
#include "security/client_authority.h"
#include "security/connect.h"
#include "security/credentials.h"
#include "security/digest.h"
#include "security/names.h"
#include "security/refusal_log.h"
#include "security/tenant_gate.h"
#include "security/trust_file.h"
#include "wire/handshake.h"

namespace multiraft::security {
namespace {

constexpr int64_t kLookIntervalNs = env::kSecond;
/// How long Freshness::kStarting lasts at most.
constexpr int64_t kStartingNs = 5 * env::kSecond;

/// A final refusal in the protocol between nodes, so that a node without TLS ends and says why.
std::string refusal_of_plain_node() {
  wire::HelloReply reply;
  reply.code = StatusCode::kInvalidArgument;
  reply.text = "this port only accepts TLS; start the node with the cluster's -security_dir";
  return wire::encode(reply);
}

CredentialOptions credential_options(const NodeSecurityOptions& options) {
  CredentialOptions made{{"localhost", "127.0.0.1", "::1"}, options.peer_names};
  for (const std::string& host : options.hosts) {
    const bool is_known = std::find(made.hosts.begin(), made.hosts.end(), host) != made.hosts.end();
    if (!is_known && host != "0.0.0.0" && host != "::" && is_certificate_host(host)) {
      made.hosts.push_back(host);
    }
  }
  return made;
}

std::string metric_head(const std::string& name, const char* type, const char* help) {
  return "# HELP " + name + " " + help + "\n# TYPE " + name + " " + type + "\n";
}

class WatchedDirectory final : public NodeSecurity {
 public:
  WatchedDirectory(env::Environment& env, NodeSecurityOptions options)
      : env_(env), options_(std::move(options)) {}
  ~WatchedDirectory() override {
    if (thread_) thread_->stop();
  }

  Mode mode() const override {
    if (options_.directory.empty()) return Mode::kOff;
    return options_.is_permissive ? Mode::kPermissive : Mode::kStrict;
  }
  uint64_t generation() const override { return generation_.load(std::memory_order_acquire); }
  bool is_admin_token(std::string_view token) const override;
  Freshness freshness() const override {
    if (trust_->is_unwatched() || is_behind_.load(std::memory_order_acquire)) {
      return Freshness::kBehind;
    }
    if (is_confirmed_.load(std::memory_order_acquire)) return Freshness::kConfirmed;
    return env_.clock().now().ns < isolated_at_ns_.load() ? Freshness::kStarting
                                                          : Freshness::kIsolated;
  }
  Status check_revocable(const std::string& fingerprint) const override;
  Status check_client_ca(std::string_view pem) const override {
    return check_client_authority(pem, trust_->get(), now());
  }
  std::string effect_of_client_ca(std::string_view pem, GroupId store) const override;

  Status start() override;
  void reload() override {
    if (thread_) thread_->post([this] { look(/*is_asked=*/true); });
  }
  void follow_registry(RegistryTrust records, Task enforced) override;
  void add_revoked_keys(std::vector<std::string> keys, Task enforced) override;
  void set_behind(bool is_behind) override;
  void set_watched_until(env::MonotonicTime time) override { trust_->set_watched_until(time); }
  std::string certificate_key() const override {
    const auto credentials = current();
    return credentials->issued_at || !credentials->issuers ? "" : credentials->issuers->own_key;
  }
  std::vector<std::string> conflicts() const override {
    const Trust trust = trust_->get();
    return trust.issuers->conflicts_with(*trust.records);
  }
  std::unique_ptr<env::Environment> environment(Port port) override;
  std::unique_ptr<TenantGate> start_tenant_gate(const std::string& name) override {
    MR_ASSERT(mode() != Mode::kOff);
    return TenantGate::start(env_, name, refused_, [this] { return current(); });
  }
  std::vector<nodes::gossip::Key> gossip_keys() const override { return current()->gossip_keys; }
  std::string admin_token() const override { return current()->admin_token; }
  std::vector<std::string> problems() const override;
  std::string metrics() const override;

 private:
  class PortEnvironment;

  std::shared_ptr<const Credentials> current() const {
    MutexLock lock(mutex_);
    return credentials_;
  }
  int64_t now() const { return env_.clock().wall_ns() / env::kSecond; }
  Result<Files> read_files() const {
    return Files::read(env_.file_system(), options_.directory, credential_files());
  }
  Status adopt(const Files& files);
  void adopt_records();
  void save_records();
  void enforce(Trust trust);
  void look_later();
  void look(bool is_asked);
  void follow_files(bool is_asked);
  void set_failure(const std::string& why);
  void warn_of_expiry();
  std::vector<Expiry> expiries(bool with_clients) const;

  env::Environment& env_;
  const NodeSecurityOptions options_;
  RefusalLog refused_{env_, "TLS connection refused"};
  RefusalLog failed_{env_, "TLS connection to a node failed"};
  std::atomic<uint64_t> generation_{0};
  const std::shared_ptr<LiveTrust> trust_ = std::make_shared<LiveTrust>(env_.clock());
  std::atomic<bool> is_confirmed_{false};  ///< A copy from `trust_` that needs no lock.
  std::atomic<bool> is_behind_{false};     ///< Likewise.
  std::atomic<int64_t> isolated_at_ns_{INT64_MAX};
  StoreExpiries store_expiries_;

  mutable Mutex mutex_;
  std::shared_ptr<const Credentials> credentials_ MR_GUARDED_BY(mutex_) =
      std::make_shared<Credentials>();
  std::string misplaced_ MR_GUARDED_BY(mutex_);  ///< See misplaced_secrets().
  std::string failure_ MR_GUARDED_BY(mutex_);    ///< Why the present files are not in force.
  std::optional<RegistryTrust> next_records_ MR_GUARDED_BY(mutex_);
  Task on_next_enforced_ MR_GUARDED_BY(mutex_);
  ClientCas client_cas_ MR_GUARDED_BY(mutex_);

  // -- Used on the thread only, once it runs.
  TrustFile trust_file_{env_.file_system(), options_.state_dir};
  bool has_failed_to_save_ = false;
  Files in_force_;
  std::optional<Files> last_seen_;            ///< nullopt: they could not be read.
  std::map<std::string, int64_t> warned_at_;  ///< By Expiry::certificate.
  std::unique_ptr<env::Executor> thread_;
};

class WatchedDirectory::PortEnvironment final : public env::Environment, private env::Network {
 public:
  PortEnvironment(WatchedDirectory& security, Port port)
      : security_(security), real_(security.env_), port_(port) {}

  env::Network& network() override {
    return security_.mode() == Mode::kOff ? real_.network() : *this;
  }
  env::Clock& clock() override { return real_.clock(); }
  env::FileSystem& file_system() override { return real_.file_system(); }
  env::EventLog& event_log() override { return real_.event_log(); }
  uint64_t random_u64() override { return real_.random_u64(); }
  std::unique_ptr<env::Executor> start_executor(const std::string& name) override {
    return real_.start_executor(name);
  }
  std::unique_ptr<env::Executor> start_blocking_executor(const std::string& name) override {
    return real_.start_blocking_executor(name);
  }
  std::unique_ptr<env::SharedThreads> start_shared_threads(
      const std::vector<std::string>& names) override {
    return real_.start_shared_threads(names);
  }
  Result<std::unique_ptr<env::DirectWriter>> make_direct_writer(
      env::Executor& owner, const std::string& directory) override {
    return real_.make_direct_writer(owner, directory);
  }

 private:
  using Connected = Callback<void(Result<std::unique_ptr<env::Stream>>)>;

  const char* port_name() const { return port_ == Port::kRaft ? "raft" : "api"; }

  Result<std::unique_ptr<env::Listener>> listen(
      env::Executor& executor, const env::Address& address,
      Callback<void(std::unique_ptr<env::Stream>)> on_accept) override {
    MR_ASSERT_MSG(security_.generation() > 0, "the security directory was not read");
    // The wait begins only now, because opening the state may have taken a long time.
    if (port_ == Port::kApi) security_.isolated_at_ns_ = real_.clock().now().ns + kStartingNs;
    AcceptorOptions options;
    options.name = port_name();
    options.context = [this] {
      const auto credentials = security_.current();
      return port_ == Port::kRaft ? credentials->raft_server : credentials->api_server;
    };
    if (port_ == Port::kRaft && security_.mode() == Mode::kStrict) {
      options.plain_refusal = refusal_of_plain_node();
    }
    options.refusals = &security_.refused_;
    options.pending_max = security_.options_.pending_connections_max;
    return listen_with_tls(real_, executor, address, std::move(options), std::move(on_accept));
  }

  void connect(env::Executor& executor, const env::Address& address, int64_t timeout_ns,
               Connected done) override {
    connect_with_tls(real_, executor, address, timeout_ns,
                     std::make_unique<TlsSession>(security_.current()->node_client),
                     [this, &executor, address, timeout_ns,
                      done = std::move(done)](Result<std::unique_ptr<env::Stream>> stream) mutable {
                       // Only an answer in another protocol leads back to a plain connection.
                       if (stream.status().code() == StatusCode::kUnsupported &&
                           security_.mode() == Mode::kPermissive) {
                         return real_.network().connect(executor, address, timeout_ns,
                                                        std::move(done));
                       }
                       stream ? done(std::move(stream)) : done(explain(address, stream.status()));
                     });
  }

  Status explain(const env::Address& address, const Status& failure) {
    const bool is_plain = failure.code() == StatusCode::kUnsupported;
    if (!is_plain && failure.code() != StatusCode::kInvalidArgument) return failure;
    constexpr const char* kPlain =
        "it does not speak TLS; beside nodes without -security_dir use -security_mode=permissive";
    const std::string why = is_plain ? kPlain : failure.message();
    security_.failed_.report(port_name(), address.to_string(), why);
    return {StatusCode::kInvalidArgument, "the node at " + address.to_string() + ": " + why};
  }

  bool admits(const env::Stream& accepted) const override {
    return real_.network().admits(accepted);
  }
  bool admits_host(std::string_view host) const override {
    return real_.network().admits_host(host);
  }

  /// Gossip encrypts its datagrams itself.
  Result<std::unique_ptr<env::DatagramSocket>> bind_datagrams(env::Executor& executor,
                                                              const env::Address& address,
                                                              env::OnDatagram receive) override {
    return real_.network().bind_datagrams(executor, address, std::move(receive));
  }

  WatchedDirectory& security_;
  env::Environment& real_;
  const Port port_;
};

std::unique_ptr<env::Environment> WatchedDirectory::environment(Port port) {
  return std::make_unique<PortEnvironment>(*this, port);
}

bool WatchedDirectory::is_admin_token(std::string_view token) const {
  const std::string hash = sha256_text(token);
  MutexLock lock(mutex_);
  bool is_known = false;
  for (const std::string& known : credentials_->admin_token_hashes) {
    is_known |= CRYPTO_memcmp(known.data(), hash.data(), hash.size()) == 0;
  }
  return is_known;
}

Status WatchedDirectory::start() {
  if (mode() == Mode::kOff) return Status::ok();
  const Result<Files> files = read_files();
  if (!files) return files.status();
  MR_RETURN_IF_ERROR(trust_file_.load());
  trust_->set({.records = std::make_shared<TrustRecords>(trust_file_.records())});
  MR_RETURN_IF_ERROR(adopt(*files));
  for (const std::string& note : current()->issuers->notes()) {
    env_.event_log().info("note on the security directory", {{"detail", note}});
  }
  last_seen_ = *files;
  thread_ = env_.start_executor("security-files");
  thread_->post([this] { look_later(); });
  return Status::ok();
}

Status WatchedDirectory::adopt(const Files& files) {
  auto made = make_credentials(files, credential_options(options_), trust_);
  if (!made) return made.status();
  Trust trust = trust_->get();
  if (generation() > 0) {
    MR_RETURN_IF_ERROR((*made)->issuers->check_reload(*trust.issuers, *trust.records));
  }
  trust.issuers = (*made)->issuers;
  enforce(std::move(trust));
  in_force_ = files;
  MutexLock lock(mutex_);
  credentials_.swap(*made);
  generation_.fetch_add(1, std::memory_order_release);
  return Status::ok();
}

void WatchedDirectory::follow_registry(RegistryTrust records, Task enforced) {
  MutexLock lock(mutex_);
  if (!next_records_) thread_->post([this] { adopt_records(); });
  client_cas_ = records.client_cas;
  next_records_ = std::move(records);
  on_next_enforced_ = std::move(enforced);
}

void WatchedDirectory::add_revoked_keys(std::vector<std::string> keys, Task enforced) {
  thread_->post([this, added = std::move(keys), done = std::move(enforced)]() mutable {
    trust_file_.add_revoked(added);
    save_records();
    Trust trust = trust_->get();
    trust.records = std::make_shared<TrustRecords>(trust_file_.records());
    enforce(std::move(trust));
    done();
  });
}

void WatchedDirectory::set_behind(bool is_behind) {
  trust_->set_behind(is_behind);
  is_behind_.store(is_behind, std::memory_order_release);
  if (!is_behind) return env_.event_log().info("the registry has caught up on this node");
  env_.event_log().warn(
      "the registry is behind on this node, which refuses users until it has caught up; run "
      "multiraftctl health for the cause");
}

std::string WatchedDirectory::effect_of_client_ca(std::string_view pem, GroupId store) const {
  ClientCas others;
  {
    MutexLock lock(mutex_);
    others = client_cas_;
  }
  std::erase_if(others, [store](const auto& other) { return other.first == store; });
  return effect_on_other_stores(pem, others);
}

void WatchedDirectory::adopt_records() {
  std::optional<RegistryTrust> records;
  Task enforced;
  {
    MutexLock lock(mutex_);
    records.swap(next_records_);
    enforced = std::exchange(on_next_enforced_, nullptr);
  }
  store_expiries_.update(records->client_cas);
  trust_file_.update(std::move(*records));
  // Saving comes first, so that a certificate that was refused once is refused after a crash too.
  save_records();
  enforce({trust_->get().issuers, std::make_shared<TrustRecords>(trust_file_.records()), true});
  is_confirmed_.store(true, std::memory_order_release);
  enforced();
}

/// A full disk must not keep a certificate valid, so a failure is only reported, and retried.
void WatchedDirectory::save_records() {
  const Status saved = trust_file_.save();
  if (!std::exchange(has_failed_to_save_, !saved) && !saved) {
    env_.event_log().error("revocations not saved; the node keeps trying",
                           {{"reason", saved.message()}});
  }
}

void WatchedDirectory::enforce(Trust trust) {
  const std::vector<std::string> known = conflicts();
  trust_->set(std::move(trust));
  for (const std::string& conflict : conflicts()) {
    if (std::ranges::count(known, conflict) > 0) continue;
    env_.event_log().error("security files conflict with the registry", {{"reason", conflict}});
  }
}

Status WatchedDirectory::check_revocable(const std::string& fingerprint) const {
  const std::shared_ptr<const Issuers> issuers = trust_->get().issuers;
  if (fingerprint == issuers->own_key) {
    return {StatusCode::kConflict,
            "this node uses this certificate: give the node a new key and certificate first, or "
            "remove it with multiraftctl node remove"};
  }
  const std::string purpose = issuers->purpose_of(fingerprint);
  if (purpose.empty()) return Status::ok();
  return {StatusCode::kConflict,
          "this is " + purpose + ": to withdraw it, replace it in the security directories"};
}

void WatchedDirectory::look_later() {
  thread_->run_at(env_.clock().now() + kLookIntervalNs, [this] {
    look(/*is_asked=*/false);
    look_later();
  });
}

void WatchedDirectory::look(bool is_asked) {
  follow_files(is_asked);
  save_records();
  // If this fails, the authority has expired, of which the operator is warned.
  if (current()->needs_renewal(now()) && adopt(Files(in_force_))) {
    env_.event_log().info("certificate renewed",
                          {{"until", date_text(current()->expiries.front().at(now()))}});
  }
  warn_of_expiry();
  std::string misplaced = misplaced_secrets(env_.file_system(), options_.directory);
  MutexLock lock(mutex_);
  misplaced_ = std::move(misplaced);
}

/// Compares contents, not times, so it does not matter how files or links were replaced.
void WatchedDirectory::follow_files(bool is_asked) {
  const Result<Files> files = read_files();
  const std::optional<Files> seen = files ? std::optional(*files) : std::nullopt;
  // Somebody may be in the middle of copying them.
  const bool is_steady = std::exchange(last_seen_, seen) == seen;
  if (!is_steady && !is_asked) return;
  if (!files) return set_failure(files.status().message());
  if (*files == in_force_) {
    if (is_asked) env_.event_log().info("security files are unchanged");
    return set_failure("");
  }
  const Status adopted = adopt(*files);
  set_failure(adopted.message());
  if (adopted) env_.event_log().info("security files loaded", {{"directory", options_.directory}});
}

void WatchedDirectory::set_failure(const std::string& why) {
  {
    MutexLock lock(mutex_);
    if (std::exchange(failure_, why) == why || why.empty()) return;
  }
  env_.event_log().error("security files not loaded; the former ones stay in force",
                         {{"reason", why}});
}

void WatchedDirectory::warn_of_expiry() {
  for (const Expiry& expiry : expiries(/*with_clients=*/true)) {
    int64_t& warned_at = warned_at_[expiry.certificate];
    if (!expiry.is_near(now()) || now() - warned_at < kDaySeconds) continue;
    warned_at = now();
    env_.event_log().warn("certificate expires", {{"detail", expiry.warning(now())}});
  }
}

std::vector<Expiry> WatchedDirectory::expiries(bool with_clients) const {
  std::vector<Expiry> all = current()->expiries;
  if (auto store = store_expiries_.first(now())) all.push_back(std::move(*store));
  if (!with_clients) return all;
  if (auto client = trust_->client_expiries().first(now())) all.push_back(std::move(*client));
  return all;
}

std::vector<std::string> WatchedDirectory::problems() const {
  std::vector<std::string> problems;
  // A tenant issues its own client certificates, and must not be able to degrade the cluster's
  // health.
  for (const Expiry& expiry : expiries(/*with_clients=*/false)) {
    if (expiry.is_near(now())) problems.push_back(expiry.warning(now()));
  }
  for (std::string& conflict : conflicts()) problems.push_back(std::move(conflict));
  MutexLock lock(mutex_);
  if (!misplaced_.empty()) {
    problems.push_back(options_.directory +
                       " has secrets that this node does not need: " + misplaced_ +
                       ". Check that the admin directory has them, and delete them here");
  }
  if (!failure_.empty()) {
    problems.push_back("this node uses its former security files, and would not start again: " +
                       failure_);
  }
  return problems;
}

std::string WatchedDirectory::metrics() const {
  const std::string expiry_name = "multiraft_tls_certificate_expiry_timestamp_seconds";
  std::string text = metric_head(expiry_name, "gauge", "When a certificate in use expires");
  if (mode() == Mode::kOff) {
    // So that the alerts find their metrics on every node.
    text += expiry_name + "{certificate=\"none\"} +Inf\n";
  } else {
    for (const Expiry& expiry : expiries(/*with_clients=*/true)) {
      text += expiry_name + "{certificate=\"" + expiry.certificate + "\"} " +
              std::to_string(expiry.at(now())) + "\n";
    }
  }
  const auto add = [&text](const std::string& name, const char* type, const char* help,
                           uint64_t value) {
    text += metric_head(name, type, help) + name + " " + std::to_string(value) + "\n";
  };
  add("multiraft_tls_connections_refused_total", "counter",
      "Connections that were refused or dropped before the end of their handshake",
      refused_.count());
  add("multiraft_security_loads_total", "counter",
      "How often new security files or a renewed certificate took effect", generation());
  MutexLock lock(mutex_);
  add("multiraft_security_files_rejected", "gauge",
      "1 if the files of the security directory are invalid, and the previous ones are still in "
      "use",
      failure_.empty() ? 0 : 1);
  return text;
}

}  // namespace

bool is_certificate_host(const std::string& host) {
  return is_ip_address(host) || is_dns_name(host);
}

std::unique_ptr<NodeSecurity> NodeSecurity::create(env::Environment& env,
                                                   NodeSecurityOptions options) {
  MR_ASSERT(options.pending_connections_max > 0);
  return std::make_unique<WatchedDirectory>(env, std::move(options));
}

}  // namespace multiraft::security
