// Snapshot: the bytes of a SnapshotSource, in the frame that etcdctl expects: zeros up to a
// multiple of 512 bytes, and then the SHA-256 of all that.

#include <array>
#include <utility>

#include "etcd/api/cluster.pb.h"
#include "etcd/snapshot/sha256.h"
#include "etcd/store/methods.h"
#include "etcd/store/snapshot_source.h"

namespace multiraft::etcd {
namespace {

constexpr long kSnapshotsPerStoreMax = 2;
constexpr long kSnapshotsPerNodeMax = 8;
/// An open snapshot keeps old versions in the engine, also those of other groups.
constexpr int64_t kClientPatienceNs = 60 * env::kSecond;

class SnapshotStream final : public UnaryHandler {
 public:
  using UnaryHandler::UnaryHandler;

  void on_window() override { send_pieces(); }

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
    // A file cannot say that it lacks acknowledged writes, so a member without a leader refuses.
    context.host.read(store().group(), host::ReadMode::kLinearizable,
                      [self = shared<SnapshotStream>()](const host::ReadPermit& permit) {
                        if (self->admits(permit)) self->begin(*permit.state_machine);
                      });
  }

  void begin(StateMachine& state) {
    auto source = SnapshotSource::open(store(), state, [this] { send_pieces(); });
    if (!source) return fail(to_error(source.status()));
    source_ = std::move(*source);
    send_pieces();
  }

  void send_pieces() {
    while (source_ && call().has_window()) {
      patience_.stop();
      auto piece = source_->next();
      if (!piece) return fail(to_error(piece.status()));
      if (!*piece) return;
      send_piece(std::move(**piece));
    }
    if (!has_ended()) patience_.run_by(store().context().now() + kClientPatienceNs);
  }

  void send_piece(SnapshotSource::Piece piece) {
    using etcd_snapshot::kSectorBytes;
    bytes_ += piece.bytes.size();
    if (piece.is_last)
      piece.bytes.append((kSectorBytes - bytes_ % kSectorBytes) % kSectorBytes, '\0');
    hash_.add(piece.bytes);
    send(std::move(piece.bytes), piece.remaining_bytes);
    if (!piece.is_last) return;
    send(hash_.finish(), 0);
    call().finish(grpc::Code::kOk, {});
  }

  void send(std::string blob, uint64_t remaining_bytes) {
    etcdserverpb::SnapshotResponse response;
    response.set_remaining_bytes(remaining_bytes);
    response.set_blob(std::move(blob));
    call().send(response.SerializeAsString());
  }

  void release() override {
    patience_.stop();
    source_.reset();
    places_ = {};
  }

  std::array<std::shared_ptr<const int>, 2> places_;
  std::unique_ptr<SnapshotSource> source_;
  etcd_snapshot::Sha256 hash_;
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
