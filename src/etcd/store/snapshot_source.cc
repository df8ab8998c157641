#include "etcd/store/snapshot_source.h"

#include <utility>

#include "backup/stream_format.h"
#include "base/field_codec.h"
#include "base/lifetime.h"
#include "etcd/snapshot/exporter.h"
#include "etcd/store/timer.h"
#include "kv/reader_of.h"
#include "registry/view.h"
#include "service/group_backup.h"

namespace multiraft::etcd {
namespace {

/// The group's backup (docs/formats/backup.md).
class BackupSource final : public SnapshotSource {
 public:
  BackupSource(Store& store, std::unique_ptr<SnapshotReader> reader,
               std::function<void()> on_ready) {
    Context& context = store.context();
    writer_.header({context.node.registry()->cluster(), store.group(), reader->applied_index(),
                    reader->applied_term(), store.status().record},
                   header_);
    backup_ = std::make_unique<service::GroupBackup>(
        std::move(reader), context.host.pool(), context.executor, std::move(on_ready), nullptr);
  }

  Result<std::optional<Piece>> next() override {
    using State = service::GroupBackup::State;
    if (!header_.empty()) return std::optional(Piece{std::exchange(header_, {})});
    std::string rows;
    const State state = backup_->next(rows);
    if (state == State::kWaiting) return std::optional<Piece>();
    if (state == State::kFailed) return Status(StatusCode::kCancelled, "the backup has failed");
    Piece piece{{}, state == State::kEnd};
    piece.is_last ? writer_.end(piece.bytes) : writer_.piece(rows, piece.bytes);
    return std::optional(std::move(piece));
  }

 private:
  backup::StreamWriter writer_;
  std::string header_;
  std::unique_ptr<service::GroupBackup> backup_;
};

/// A database of etcd (docs/formats/etcd-snapshot.md). Each step of the exporter is a short read of
/// the store's tenant, so a snapshot takes turns with other reads and holds one piece at a time.
class DatabaseSource final : public SnapshotSource {
 public:
  DatabaseSource(Store& store, std::shared_ptr<const kv::KvReader> reader,
                 std::function<void()> on_ready)
      : context_(store.context()),
        account_(store.rows().own_account()),
        state_(std::make_shared<PinnedState>(PinnedState{std::move(reader)})),
        exporter_(encode_fields(store.status().record)),
        on_ready_(std::move(on_ready)) {
    start_step();
  }

  Result<std::optional<Piece>> next() override {
    MR_RETURN_IF_ERROR(failure_);
    if (!ready_) return std::optional<Piece>();
    const std::shared_ptr<Step> step = std::exchange(ready_, nullptr);
    taken_bytes_ += step->bytes.size();
    if (!exporter_.is_done()) start_step();
    return std::optional(
        Piece{std::move(step->bytes), exporter_.is_done(), exporter_.total_bytes() - taken_bytes_});
  }

 private:
  static constexpr int64_t kRetryNs = 200 * env::kMillisecond;
  static constexpr int64_t kRetriesMax = RowReader::kWaitNs / kRetryNs;

  struct PinnedState {
    std::shared_ptr<const kv::KvReader> reader;
    std::unique_ptr<kv::StoreRows> rows = nullptr;  ///< The first step opens them.
  };
  struct Step {
    Status status;
    std::optional<etcd_snapshot::Exporter> exporter;  ///< As it is after the step.
    std::string bytes;
    admission::Charge charge;
  };

  /// Runs on the pool, which may stop it and run it again.
  static Status run_step(PinnedState& state, const admission::Account& account, Step& step) {
    if (!state.rows) {
      auto rows = state.reader->store_rows(kv::ReadTier::kAny);
      if (!rows) return rows.status();
      state.rows = std::move(*rows);
    }
    Result<std::string> bytes = step.exporter->step(*state.rows);
    if (!bytes) return bytes.status();
    // On a very small node the largest piece exceeds the share, and would wait for it in vain.
    const auto charge = account.charge(std::min(bytes->size(), account.memory()->total() / 2));
    if (!charge) return charge.status();
    step.charge = *charge;
    step.bytes = std::move(*bytes);
    return Status::ok();
  }

  void start_step() {
    auto step = std::make_shared<Step>();
    // A read that is still queued must not keep the state, because it may outlive the engine.
    auto read = [step, weak = std::weak_ptr(state_), before = exporter_, account = account_] {
      *step = {Status::ok(), before, {}, {}};
      const std::shared_ptr<PinnedState> state = weak.lock();
      step->status = state ? run_step(*state, account, *step) : admission::nobody_waits();
    };
    auto done = if_alive(lifetime_, [this, step](const Status& status) {
      end_step(status ? step->status : status, step);
    });
    context_.node.admission->read_pool().run(account_, std::move(read),
                                             env::posted_to(context_.executor, std::move(done)));
  }

  void end_step(const Status& status, const std::shared_ptr<Step>& step) {
    if (status.code() == StatusCode::kOverloaded && ++retries_ <= kRetriesMax) {
      return retry_.run_by(context_.now() + kRetryNs);
    }
    retries_ = 0;
    failure_ = status;
    if (status) {
      exporter_ = std::move(*step->exporter);
      if (step->bytes.empty()) return start_step();
      ready_ = step;
    }
    on_ready_();
  }

  Context& context_;
  const admission::Account account_;
  const std::shared_ptr<PinnedState> state_;
  etcd_snapshot::Exporter exporter_;
  const std::function<void()> on_ready_;
  std::shared_ptr<Step> ready_;
  Status failure_;
  uint64_t taken_bytes_ = 0;
  int64_t retries_ = 0;
  Timer retry_{context_.executor, [this] { start_step(); }};
  Lifetime lifetime_;
};

}  // namespace

Result<std::unique_ptr<SnapshotSource>> SnapshotSource::open(Store& store, StateMachine& state,
                                                             std::function<void()> on_ready) {
  if (store.status().record.snapshot_format == registry::SnapshotFormat::kEtcd) {
    return std::unique_ptr<SnapshotSource>(
        std::make_unique<DatabaseSource>(store, kv::reader_of(state), std::move(on_ready)));
  }
  auto reader = state.snapshot();
  if (!reader) return reader.status();
  return std::unique_ptr<SnapshotSource>(
      std::make_unique<BackupSource>(store, std::move(*reader), std::move(on_ready)));
}

}  // namespace multiraft::etcd
