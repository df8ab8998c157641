// Snapshot: the group's backup (docs/formats/backup.md), in the frame that etcdctl expects: zeros
// up to a multiple of 512 bytes, and then the SHA-256 of all that.

#include <openssl/evp.h>

#include <array>
#include <utility>

#include "backup/stream_format.h"
#include "base/assert.h"
#include "etcd/store/methods.h"
#include "etcd_api/cluster.pb.h"
#include "registry/view.h"
#include "service/group_backup.h"

namespace multiraft::etcd {
namespace {

constexpr size_t kBlockBytes = 512;
constexpr long kSnapshotsPerStoreMax = 2;
constexpr long kSnapshotsPerNodeMax = 8;
/// An open snapshot keeps old versions in the engine, also those of other groups.
constexpr int64_t kClientPatienceNs = 60 * env::kSecond;

class Sha256 {
 public:
  Sha256() { MR_ASSERT(EVP_DigestInit_ex(state_.get(), EVP_sha256(), nullptr) == 1); }
  void add(std::string_view bytes) {
    MR_ASSERT(EVP_DigestUpdate(state_.get(), bytes.data(), bytes.size()) == 1);
  }
  std::string finish() {
    std::array<unsigned char, 32> sum{};
    MR_ASSERT(EVP_DigestFinal_ex(state_.get(), sum.data(), nullptr) == 1);
    return {sum.begin(), sum.end()};
  }

 private:
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> state_{EVP_MD_CTX_new(),
                                                                 &EVP_MD_CTX_free};
};

class SnapshotStream final : public UnaryHandler {
 public:
  using UnaryHandler::UnaryHandler;

  void on_window() override { go_on(); }

 private:
  void serve(std::string_view message) override {
    etcdserverpb::SnapshotRequest request;
    if (!parse(message, request)) return;
    Context& context = store().context();
    if (store().snapshots().use_count() > kSnapshotsPerStoreMax ||
        context.shared_state->snapshots.use_count() > kSnapshotsPerNodeMax) {
      context.counters.calls_refused.add();
      return fail(etcd_api::kTooManyRequests);
    }
    places_ = {store().snapshots(), context.shared_state->snapshots};
    // Without a leader we read the local state, so that a store that has lost its majority can
    // still be backed up. Such a snapshot may lack the latest writes.
    context.host.read(store().group(),
                      store().leader() ? host::ReadMode::kLinearizable : host::ReadMode::kLocal,
                      [self = shared<SnapshotStream>()](const host::ReadPermit& permit) {
                        if (self->admits(permit)) self->begin(*permit.state_machine);
                      });
  }

  void begin(StateMachine& state) {
    auto reader = state.snapshot();
    if (!reader) return fail(to_error(reader.status()));
    Context& context = store().context();
    backup::StreamHeader header;
    header.cluster = context.node.registry()->cluster();
    header.group = store().group();
    header.index = (*reader)->applied_index();
    header.term = (*reader)->applied_term();
    header.store = store().status().record;
    std::string blob;
    writer_.header(header, blob);
    send_hashed(std::move(blob));
    backup_ = std::make_unique<service::GroupBackup>(
        std::move(*reader), context.host.pool(), context.executor, [this] { go_on(); }, nullptr);
  }

  void go_on() {
    using State = service::GroupBackup::State;
    while (backup_ && call().has_window()) {
      patience_.stop();
      std::string piece;
      std::string blob;
      const State state = backup_->next(piece);
      if (state == State::kWaiting) return;
      if (state == State::kFailed) return fail(etcd_api::kStopped);
      if (state == State::kEnd) return end();
      writer_.piece(piece, blob);
      send_hashed(std::move(blob));
    }
    if (!has_ended()) patience_.run_by(store().context().now() + kClientPatienceNs);
  }

  void end() {
    std::string blob;
    writer_.end(blob);
    blob.append((kBlockBytes - (bytes_ + blob.size()) % kBlockBytes) % kBlockBytes, '\0');
    send_hashed(std::move(blob));
    send(hash_.finish());
    call().finish(grpc::Code::kOk, {});
  }

  void send_hashed(std::string blob) {
    hash_.add(blob);
    bytes_ += blob.size();
    send(std::move(blob));
  }

  void send(std::string blob) {
    etcdserverpb::SnapshotResponse response;
    response.set_blob(std::move(blob));
    call().send(response.SerializeAsString());
  }

  void release() override {
    patience_.stop();
    backup_.reset();
    places_ = {};
  }

  std::array<std::shared_ptr<const int>, 2> places_;
  std::unique_ptr<service::GroupBackup> backup_;
  backup::StreamWriter writer_;
  Sha256 hash_;
  size_t bytes_ = 0;
  Timer patience_{store().context().executor, [this] {
                    fail(etcd_api::kTimedOut);
                    release();
                  }};
};

}  // namespace

std::shared_ptr<Handler> start_snapshot(std::shared_ptr<Store> store,
                                        std::shared_ptr<grpc::Call> call) {
  return std::make_shared<SnapshotStream>(std::move(store), std::move(call));
}

}  // namespace multiraft::etcd
