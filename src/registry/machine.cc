#include "registry/machine.h"

#include <string>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "registry/applied_state.h"
#include "registry/codec.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

/// A snapshot is finished on a thread of its own, while the worker goes on asking how far the state
/// is. This lets one of them in at a time.
class LockedMachine final : public StateMachine {
 public:
  explicit LockedMachine(RegistryEngine& engine) : machine_(engine) {}

  Status check(std::string_view command) const override { return machine_.check(command); }
  LogIndex durable_index() const override { return machine_.durable_index(); }
  bool in_memory() const override { return machine_.in_memory(); }

  Status apply(std::span<const Command> commands, LogIndex last_index, Term last_term,
               std::span<ApplyResult> results) override {
    MutexLock lock(mutex_);
    return machine_.apply(commands, last_index, last_term, results);
  }
  LogIndex applied_index() const override {
    MutexLock lock(mutex_);
    return machine_.applied_index();
  }
  Term applied_term() const override {
    MutexLock lock(mutex_);
    return machine_.applied_term();
  }
  Result<std::unique_ptr<SnapshotReader>> snapshot() override {
    MutexLock lock(mutex_);
    return machine_.snapshot();
  }
  AppliedState applied_state() const {
    MutexLock lock(mutex_);
    return {std::make_shared<const RegistryView>(machine_.state()), machine_.applied_index(),
            machine_.applied_term()};
  }
  Result<uint64_t> hash() override {
    MutexLock lock(mutex_);
    return machine_.hash();
  }
  Result<std::unique_ptr<SnapshotWriter>> restore(LogIndex index, Term term) override {
    auto writer = machine_.restore(index, term);
    if (!writer) return writer;
    return std::unique_ptr<SnapshotWriter>(std::make_unique<Writer>(mutex_, std::move(*writer)));
  }

 private:
  class Writer final : public SnapshotWriter {
   public:
    Writer(Mutex& mutex, std::unique_ptr<SnapshotWriter> inner)
        : mutex_(mutex), inner_(std::move(inner)) {}
    Status append(std::string_view chunk) override { return inner_->append(chunk); }
    Status finish() override {
      MutexLock lock(mutex_);
      return inner_->finish();
    }

   private:
    Mutex& mutex_;
    const std::unique_ptr<SnapshotWriter> inner_;
  };

  mutable Mutex mutex_;
  RegistryStateMachine machine_;
};

}  // namespace

AppliedState applied_state_of(const StateMachine& machine) {
  return static_cast<const LockedMachine&>(machine).applied_state();
}

class RegistryStateMachine::Reader final : public SnapshotReader {
 public:
  Reader(std::shared_ptr<const RegistryView> view, LogIndex index, Term term)
      : writer_(std::move(view)), index_(index), term_(term) {}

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

class RegistryStateMachine::Writer final : public SnapshotWriter {
 public:
  Writer(RegistryStateMachine& machine, LogIndex index, Term term)
      : machine_(machine), index_(index), term_(term) {}

  Status append(std::string_view chunk) override {
    bytes_.append(chunk);
    return Status::ok();
  }
  Status finish() override {
    Result<RegistryView> state = RegistryReader::read(bytes_);
    if (!state) return state.status();
    machine_.registry_ = Registry(std::move(*state));
    machine_.applied_index_ = index_;
    machine_.applied_term_ = term_;
    machine_.unpublished_ = true;
    machine_.publish();
    return Status::ok();
  }

 private:
  RegistryStateMachine& machine_;
  LogIndex index_;
  Term term_;
  std::string bytes_;
};

RegistryStateMachine::RegistryStateMachine(RegistryEngine& engine) : engine_(engine) {
  MR_ASSERT_MSG(engine_.open_ == nullptr, "the registry is opened twice");
  engine_.open_ = this;
}

RegistryStateMachine::~RegistryStateMachine() { engine_.open_ = nullptr; }

Status RegistryStateMachine::check(std::string_view command) const {
  if (command.starts_with(kImportedChange)) return Status::ok();
  Status decoded = decode_command(command).status();
  return decoded.code() == StatusCode::kUnsupported ? decoded : Status::ok();
}

Status RegistryStateMachine::apply(std::span<const Command> commands, LogIndex last_index,
                                   Term last_term, std::span<ApplyResult> results) {
  MR_ASSERT(commands.size() == results.size());
  for (size_t i = 0; i < commands.size(); ++i) {
    if (commands[i].data.starts_with(kImportedChange)) {
      Result<RegistryView> after = RegistryReader::read_change(state(), commands[i].data);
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
      RegistryOutcome refused;
      refused.code = RegistryCode::kInvalid;
      refused.text = command.status().message();
      results[i] = encode_outcome(refused);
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

void RegistryStateMachine::publish() {
  if (!std::exchange(unpublished_, false)) return;
  engine_.publisher_.publish(registry_.share());
}

Result<std::unique_ptr<SnapshotReader>> RegistryStateMachine::snapshot() {
  return std::unique_ptr<SnapshotReader>(
      std::make_unique<Reader>(registry_.share(), applied_index_, applied_term_));
}

Result<std::unique_ptr<SnapshotWriter>> RegistryStateMachine::restore(LogIndex index, Term term) {
  return std::unique_ptr<SnapshotWriter>(std::make_unique<Writer>(*this, index, term));
}

Result<uint64_t> RegistryStateMachine::hash() { return hash_of(registry_.share()); }

Result<std::unique_ptr<StateMachine>> RegistryEngine::open(GroupId group) {
  if (group != kRegistryGroup) {
    return Status(StatusCode::kInvalidArgument, "the registry is the state of group 0 only");
  }
  return std::unique_ptr<StateMachine>(std::make_unique<LockedMachine>(*this));
}

Status RegistryEngine::destroy(std::span<const GroupId>) {
  MR_ASSERT_MSG(open_ == nullptr, "the registry is destroyed while it is open");
  publisher_.publish(std::make_shared<const RegistryView>());
  return Status::ok();
}

Status RegistryEngine::commit(uint32_t) {
  if (open_) open_->publish();
  return Status::ok();
}

}  // namespace multiraft::registry
