// Reads a group's state for a snapshot, and replaces a state by a received one.
//
// A restore writes table files beside the database. finish() adds them in a single ingestion: the
// rows in a new tablet, the position that names it, and a range tombstone for the old tablet. All
// entries of an ingested file have one sequence number, newer than everything in the database, and
// a tombstone hides only older entries. So the old state disappears and the new one appears with
// the single manifest record that names the files.

#include <absl/cleanup/cleanup.h>
#include <rocksdb/iterator.h>
#include <rocksdb/snapshot.h>

#include "base/assert.h"
#include "base/coverage.h"
#include "kv/pins/saved_rows.h"
#include "kv/rocks/inline_responses.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/staged_tables.h"
#include "kv/snapshot_format.h"

namespace multiraft::kv {
namespace {

class RocksCursor final : public RecordCursor {
 public:
  RocksCursor(RocksEngine& engine, const StatePosition& state, const rocksdb::Snapshot* snapshot)
      : engine_(engine),
        state_(state),
        space_(state.position.descriptor.version > 0 ? Space::kTransactions : Space::kData),
        snapshot_(&engine.db(), snapshot) {}

  // An iterator prevents memtables and table files from being freed; a snapshot does not.
  void pause() override {
    if (rows_) from_ = std::string(rows_->row().key) + '\0';  // The next possible key.
    rows_.reset();
  }

  Result<bool> next(Record& out) override {
    while (!ended_) {
      rows_ ? rows_->next() : resume();
      if (!rows_->valid()) {
        Status status = from_rocks(rows_->status(), "read a group's state");
        if (status) status = check_->ended();
        rows_.reset();
        from_.clear();
        const bool has_history = static_cast<bool>(state_.position.descriptor.saved_through);
        ended_ = !status || space_ == (has_history ? Space::kHistory : Space::kIdempotency);
        MR_RETURN_IF_ERROR(status);
        space_ = space_ >= Space::kIdempotency
                     ? Space::kHistory
                     : static_cast<Space>(static_cast<uint8_t>(space_) + 1);
        continue;
      }
      out = rows_->row();
      MR_RETURN_IF_ERROR(check_->saw(out));
      if (space_ == Space::kHistory && is_ahead(out.key)) continue;
      if (decode_stored(out.stored)) return true;
      return Status(StatusCode::kCorruption, "a value of a group's state does not decode");
    }
    return false;
  }

 private:
  /// True for the saved row of an entry that is not committed yet (deferred_copies.h).
  bool is_ahead(std::string_view row) const {
    std::string key;
    const Revision at = decode_saved_row(row, key).value_or(Revision());
    return at <= kBeforeTombstones && at > state_.position.revision();
  }

  void resume() {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot_.snapshot();
    options.fill_cache = false;  // Reading everything must not evict hot data.
    rows_.emplace(engine_.db(), options, state_, space_, from_);
    check_.emplace(engine_.db(), options, engine_.table_borders(), state_, space_, from_);
  }

  RocksEngine& engine_;
  const StatePosition state_;
  Space space_;
  std::string from_;                   ///< Where to go on in the current space.
  rocksdb::ManagedSnapshot snapshot_;  ///< Must outlive the iterators in `rows_`.
  std::optional<RowWalker> rows_;
  std::optional<WalkCheck> check_;
  bool ended_ = false;
};

/// Logs errors, because the receiver of a snapshot or a backup only sees a stream that breaks off.
class LoggingCursor final : public RecordCursor {
 public:
  LoggingCursor(std::unique_ptr<RecordCursor> rows, std::shared_ptr<rocksdb::Logger> log)
      : rows_(std::move(rows)), log_(std::move(log)) {}

  Result<bool> next(Record& out) override {
    Result<bool> more = rows_->next(out);
    if (!more) rocksdb::Error(log_, "%s", more.status().message().c_str());
    return more;
  }
  void pause() override { rows_->pause(); }

 private:
  const std::unique_ptr<RecordCursor> rows_;
  const std::shared_ptr<rocksdb::Logger> log_;
};

class RocksWriter final : public SnapshotWriter {
 public:
  RocksWriter(std::shared_ptr<RocksState> state, LogIndex index, Term term)
      : state_(std::move(state)),
        tablet_(state_->engine.new_tablet()),
        decoder_(index, term),
        replacement_(state_->engine) {}

  Status append(std::string_view chunk) override {
    return decoder_.append(chunk, [this](const Record& record) {
      if (record.space == Space::kExpiry) expires_ = true;
      if (record.space == Space::kTransactions) MR_RETURN_IF_ERROR(locks_.add(record));
      return replacement_.add(TabletPrefix(tablet_, record.space).with(record.key), record.stored);
    });
  }

  Status finish() override;

 private:
  std::shared_ptr<RocksState> state_;
  const TabletId tablet_;
  bool expires_ = false;
  TxnRows locks_;
  SnapshotDecoder decoder_;
  StagedTables replacement_;
};

Status RocksWriter::finish() {
  MR_RETURN_IF_ERROR(decoder_.finish());
  RocksEngine& engine = state_->engine;
  const MutexLock install(state_->install_mutex);
  state_->installing = true;
  const absl::Cleanup lower_flag = [this] { state_->installing = false; };
  if (state_->closed) return closed_status();
  MR_RETURN_IF_ERROR(engine.settle(*state_));
  Result<StatePosition> old = engine.read_position(state_->position_key, rocksdb::ReadOptions());
  if (!old) return old.status();
  StatePosition position{decoder_.position(), expires_, tablet_};
  // While a range is frozen its rows do not change. They stay where they are, because its
  // neighbour may take them over at any moment.
  const bool keeps_rows = position.position.descriptor.frozen &&
                          position.position.descriptor == old->position.descriptor;
  Erasure erasure(engine);
  if (keeps_rows) {
    MR_COVERAGE("kv: a snapshot of a frozen range leaves its rows alone");
    old->position = position.position;
    position = std::move(*old);
  } else if (old->tablet) {
    erasure.add(state_->group, *old);
  }
  const bool in_memtable = state_->has_unflushed();
  StagedTables no_rows(engine);
  state_->locks->expect(locks_);
  // From now on readers ask the database where the state is.
  ++state_->moves;
  const Status installed =
      (keeps_rows ? no_rows : replacement_)
          .install(state_->position_key, encode_position(position), erasure.spans(), in_memtable);
  if (installed) {
    const MutexLock lock(state_->mutex);
    state_->set_applied(position);
    state_->durability = Durability(position.position.index);
    state_->prefetched = {};
    state_->locks->replace(std::move(locks_));
  }
  state_->locks->settle();
  ++state_->moves;
  MR_RETURN_IF_ERROR(installed);
  erasure.leave_tablets();
  engine.expiry().doubt(position);
  engine.schedule().forget(state_->group);
  if (expires_) engine.schedule().expect(state_->group, WallTime(1));
  if (ChangeObserver* feed = engine.listeners().changes) {
    feed->replaced(state_->group, position.position.revision());
  }
  const bool is_store = position.position.descriptor.kind == RangeDescriptor::Kind::kStore;
  if (StoreMachine* stores = engine.listeners().stores; stores != nullptr && is_store) {
    stores->replaced(state_->group);
  }
  return Status::ok();
}

}  // namespace

std::unique_ptr<RecordCursor> make_rocks_cursor(RocksEngine& engine, GroupId group,
                                                const StatePosition& state,
                                                const rocksdb::Snapshot* snapshot) {
  auto rows = with_inline_rows(std::make_unique<RocksCursor>(engine, state, snapshot), engine.db(),
                               group, state, snapshot);
  return std::make_unique<LoggingCursor>(std::move(rows), engine.rocks_options().info_log);
}

// Called on a worker's thread, so the first file is created with the first chunk.
std::unique_ptr<SnapshotWriter> make_rocks_writer(std::shared_ptr<RocksState> state, LogIndex index,
                                                  Term term) {
  return std::make_unique<RocksWriter>(std::move(state), index, term);
}

}  // namespace multiraft::kv
