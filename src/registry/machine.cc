#include "registry/machine.h"

#include <string>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "registry/codec.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

class StateReader final : public SnapshotReader {
 public:
  StateReader(RegistryWriter writer, LogIndex index, Term term)
      : writer_(std::move(writer)), index_(index), term_(term) {}

  LogIndex applied_index() const override { return index_; }
  Term applied_term() const override { return term_; }
  Status next(size_t bytes_target, std::string& chunk) override {
    writer_.next(bytes_target, chunk);
    return Status::ok();
  }

 private:
  RegistryWriter writer_;
  LogIndex index_;
  Term term_;
};

}  // namespace

/// In memory: after a restart the host loads the last saved snapshot and replays the log.
class RegistryStateMachine final : public StateMachine {
 public:
  /// `engine` must outlive this object and have only one of them at a time.
  explicit RegistryStateMachine(RegistryEngine& engine) : engine_(engine) {
    MR_ASSERT_MSG(engine_.open_ == nullptr, "the registry is opened twice");
    engine_.open_ = this;
  }
  ~RegistryStateMachine() override { engine_.open_ = nullptr; }

  Status check(std::string_view command) const override;
  Status apply(std::span<const Command> commands, LogIndex last_index, Term last_term,
               std::span<ApplyResult> results) override;
  LogIndex applied_index() const override {
    MutexLock lock(mutex_);
    return applied_index_;
  }
  Term applied_term() const override {
    MutexLock lock(mutex_);
    return applied_term_;
  }
  LogIndex durable_index() const override { return {}; }
  bool in_memory() const override { return true; }
  Result<std::unique_ptr<SnapshotReader>> snapshot() override {
    MutexLock lock(mutex_);
    return read(RegistryWriter(registry_.share()));
  }
  Result<std::unique_ptr<SnapshotWriter>> restore(LogIndex index, Term term) override;
  Result<uint64_t> hash() override {
    MutexLock lock(mutex_);
    return hash_of(registry_.share());
  }

  std::unique_ptr<SnapshotReader> backup() const {
    MutexLock lock(mutex_);
    return read(RegistryWriter(std::make_shared<const RegistryView>(registry_.state()),
                               RegistryWriter::Purpose::kBackup));
  }
  /// Makes the applied commands visible to other threads.
  void publish() {
    MutexLock lock(mutex_);
    if (std::exchange(unpublished_, false)) engine_.publish(registry_.share());
  }

 private:
  class Writer;

  std::unique_ptr<SnapshotReader> read(RegistryWriter writer) const MR_REQUIRES(mutex_) {
    return std::make_unique<StateReader>(std::move(writer), applied_index_, applied_term_);
  }

  RegistryEngine& engine_;
  /// A snapshot is finished on a thread of its own, while the worker goes on asking how far the
  /// state is.
  mutable Mutex mutex_;
  Registry registry_ MR_GUARDED_BY(mutex_);
  LogIndex applied_index_ MR_GUARDED_BY(mutex_);
  Term applied_term_ MR_GUARDED_BY(mutex_);
  bool unpublished_ MR_GUARDED_BY(mutex_) = false;
};

class RegistryStateMachine::Writer final : public SnapshotWriter {
 public:
  Writer(RegistryStateMachine& machine, LogIndex index, Term term)
      : machine_(machine), index_(index), term_(term) {}

  Status append(std::string_view chunk) override {
    bytes_.append(chunk);
    return Status::ok();
  }
  Status finish() override {
    MutexLock lock(machine_.mutex_);
    Result<RegistryView> state = RegistryReader::read(bytes_);
    if (!state) return state.status();
    machine_.registry_ = Registry(std::move(*state));
    machine_.applied_index_ = index_;
    machine_.applied_term_ = term_;
    machine_.unpublished_ = false;
    machine_.engine_.publish(machine_.registry_.share());
    return Status::ok();
  }

 private:
  RegistryStateMachine& machine_;
  LogIndex index_;
  Term term_;
  std::string bytes_;
};

Status RegistryStateMachine::check(std::string_view command) const {
  if (command.starts_with(kImportedChange)) return Status::ok();
  Status decoded = decode_command(command).status();
  return decoded.code() == StatusCode::kUnsupported ? decoded : Status::ok();
}

Status RegistryStateMachine::apply(std::span<const Command> commands, LogIndex last_index,
                                   Term last_term, std::span<ApplyResult> results) {
  MR_ASSERT(commands.size() == results.size());
  MutexLock lock(mutex_);
  for (size_t i = 0; i < commands.size(); ++i) {
    if (commands[i].data.starts_with(kImportedChange)) {
      Result<RegistryView> after = RegistryReader::read_change(registry_.state(), commands[i].data);
      if (after) registry_ = Registry(std::move(*after));
      unpublished_ |= after.is_ok();
      results[i] = encode_outcome(after ? done() : invalid(after.status().message()));
      continue;
    }
    Result<RegistryCommand> command = decode_command(commands[i].data);
    if (!command) {
      // A malformed command is refused by every replica in the same way.
      MR_ASSERT_MSG(command.status().code() != StatusCode::kUnsupported, "applied without check()");
      MR_COVERAGE("meta: malformed command in the log");
      results[i] = encode_outcome(invalid(command.status().message()));
      continue;
    }
    const RegistryOutcome outcome = registry_.apply(*command, commands[i].index);
    unpublished_ |= outcome.changed;
    results[i] = encode_outcome(outcome);
  }
  applied_index_ = last_index;
  applied_term_ = last_term;
  return Status::ok();
}

Result<std::unique_ptr<SnapshotWriter>> RegistryStateMachine::restore(LogIndex index, Term term) {
  return std::unique_ptr<SnapshotWriter>(std::make_unique<Writer>(*this, index, term));
}

std::unique_ptr<SnapshotReader> read_for_backup(const StateMachine& machine) {
  return static_cast<const RegistryStateMachine&>(machine).backup();
}

void RegistryEngine::publish(std::shared_ptr<const RegistryView> view) {
  MutexLock lock(mutex_);
  view_.swap(view);
  has_stores_ = !view_->stores()->empty();
  has_unfinished_restore_ = view_->unfinished_restore() != nullptr;
  has_differing_groups_ = view_->differing_count() > 0;
  has_lost_keys_ = view_->fences().held_by(kLossHolder) != nullptr;
}

Result<std::unique_ptr<StateMachine>> RegistryEngine::open(GroupId group) {
  if (group != kRegistryGroup) {
    return Status(StatusCode::kInvalidArgument, "the registry is the state of group 0 only");
  }
  return std::unique_ptr<StateMachine>(std::make_unique<RegistryStateMachine>(*this));
}

Status RegistryEngine::destroy(std::span<const GroupId>) {
  MR_ASSERT_MSG(open_ == nullptr, "the registry is destroyed while it is open");
  publish(std::make_shared<const RegistryView>());
  return Status::ok();
}

Status RegistryEngine::commit(uint32_t) {
  if (open_) open_->publish();
  return Status::ok();
}

}  // namespace multiraft::registry
