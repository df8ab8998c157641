#include "sim_machine.h"

#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/task.h"
#include "declared_sizes.h"
#include "kv/command.h"
#include "kv/range_merge.h"

namespace multiraft::sim {
namespace {

Status stalled() { return {StatusCode::kOverloaded, "simulated write stall"}; }

class DamagedCursor final : public kv::RecordCursor {
 public:
  Result<bool> next(kv::Record& /*out*/) override {
    return Status(StatusCode::kCorruption, "simulated checksum mismatch");
  }
};

/// Installs a snapshot first on disk and then in memory.
class DiskWriter final : public SnapshotWriter {
 public:
  DiskWriter(std::shared_ptr<SimJournal> journal, std::shared_ptr<const bool> closed, GroupId group,
             std::unique_ptr<SnapshotWriter> memory, LogIndex index, Term term)
      : journal_(std::move(journal)),
        closed_(std::move(closed)),
        group_(group),
        memory_(std::move(memory)),
        state_{SimJournal::Change::Kind::kState, index, term, {}} {}

  Status append(std::string_view chunk) override {
    state_.entries.push_back({state_.index, state_.term, std::string(chunk)});
    return memory_->append(chunk);
  }
  Status finish() override {
    if (*closed_) return {StatusCode::kUnavailable, "the replica is being removed"};
    MR_RETURN_IF_ERROR(journal_->install(group_, std::move(state_)));
    return memory_->finish();
  }

 private:
  const std::shared_ptr<SimJournal> journal_;
  const std::shared_ptr<const bool> closed_;
  const GroupId group_;
  const std::unique_ptr<SnapshotWriter> memory_;
  SimJournal::Change state_;
};

Status add_chunks(SnapshotReader& reader, SimJournal::Change& change) {
  for (std::string chunk;;) {
    MR_RETURN_IF_ERROR(reader.next(limits::kMiB, chunk));
    if (chunk.empty()) return Status::ok();
    change.entries.push_back({change.index, change.term, chunk});
  }
}

/// The first state of the offspring of a split, as a change for the journal. It is computed in a
/// separate engine from `parent`, the state before the split, because an empty replica of the
/// offspring may be open in the real one.
Result<SimJournal::Change> state_of_offspring(SnapshotReader& parent, GroupId group,
                                              const Command& split, ReplicaId newborn) {
  const auto engine = kv::make_memory_engine();
  auto machine = engine->open_kv(group);
  if (!machine) return machine.status();
  auto copy = (*machine)->restore(parent.applied_index(), parent.applied_term());
  if (!copy) return copy.status();
  std::string chunk;
  do {
    MR_RETURN_IF_ERROR(parent.next(limits::kMiB, chunk));
    if (!chunk.empty()) MR_RETURN_IF_ERROR((*copy)->append(chunk));
  } while (!chunk.empty());
  MR_RETURN_IF_ERROR((*copy)->finish());
  ApplyResult result;
  MR_RETURN_IF_ERROR((*machine)->apply_split(split, newborn, result));
  const auto born = engine->open_kv((*machine)->offspring_of(split.data)->group);
  if (!born) return born.status();
  const auto reader = (*born)->snapshot();
  if (!reader) return reader.status();
  std::string head;
  ByteWriter(head).u64(newborn.value);
  SimJournal::Change change{SimJournal::Change::Kind::kBorn, kOffspringIndex, kOffspringTerm, {}};
  change.entries.push_back({kOffspringIndex, kOffspringTerm, head.append(split.data)});
  MR_RETURN_IF_ERROR(add_chunks(**reader, change));
  return change;
}

}  // namespace

class SimMachine final : public kv::KvStateMachine {
 public:
  SimMachine(SimEngine& engine, GroupId group, std::unique_ptr<kv::KvStateMachine> memory)
      : engine_(engine), group_(group), memory_(std::move(memory)) {}
  ~SimMachine() override { *closed_ = true; }

  Status check(std::string_view command) const override {
    if (engine_.rejects_commands_) return {StatusCode::kUnsupported, "simulated unknown command"};
    return memory_->check(command);
  }
  bool takes_time(std::string_view command) const override { return memory_->takes_time(command); }
  Status apply(std::span<const Command> commands, LogIndex last_index, Term last_term,
               std::span<ApplyResult> results) override {
    for (const Command& command : commands) engine_.watch_(group_, command);
    if (engine_.is_slow_) engine_.unpaid_commands_ += commands.size();
    if (!in_memory() && !commands.empty() && kv::absorb_of(commands.front().data)) {
      MR_RETURN_IF_ERROR(memory_->apply(commands, last_index, last_term, results));
      return journal_whole_state();
    }
    if (!in_memory()) {
      SimJournal::Change change{SimJournal::Change::Kind::kCommands, last_index, last_term, {}};
      for (const Command& c : commands) {
        change.entries.push_back({c.index, c.term, std::string(c.data)});
      }
      engine_.journal_->add(group_, std::move(change));
    }
    return memory_->apply(commands, last_index, last_term, results);
  }
  /// Sometimes something must be read from disk first, or only a part of the commands is looked up.
  Prefetch prefetch(std::span<const Command> commands) override {
    const uint64_t draw = commands.front().index.value;
    Task reads = !in_memory() && draw % 4 == 0 ? Task([] {}) : nullptr;
    // The real machine knows which commands must be applied separately.
    Prefetch real = memory_->prefetch(commands);
    const size_t most = real.commands;
    if (most == 0) return real;
    if (engine_.is_slow_) return {[] {}, 1};
    return {std::move(reads), draw % 3 == 0 ? 1 : most};
  }
  std::optional<Offspring> offspring_of(std::string_view command) const override {
    return memory_->offspring_of(command);
  }
  Status apply_split(const Command& command, ReplicaId newborn, ApplyResult& result) override {
    engine_.watch_(group_, command);
    if (in_memory()) return memory_->apply_split(command, newborn, result);
    const auto before = memory_->snapshot();
    if (!before) return before.status();
    // open() takes the offspring from the journal.
    MR_RETURN_IF_ERROR(memory_->apply_split(command, ReplicaId(), result));
    const SimJournal::Entry entry{command.index, command.term, std::string(command.data)};
    engine_.journal_->add(group_,
                          {SimJournal::Change::Kind::kSplit, command.index, command.term, {entry}});
    if (result.code != 0 || !newborn) return Status::ok();
    auto born = state_of_offspring(**before, group_, command, newborn);
    if (!born) return born.status();
    engine_.journal_->add(offspring_of(command.data)->group, std::move(*born));
    return Status::ok();
  }
  LogIndex applied_index() const override { return memory_->applied_index(); }
  Term applied_term() const override { return memory_->applied_term(); }
  /// Whoever asks for a flush looks now and then whether it is done: then at the latest it is, also
  /// where nothing is committed any more.
  LogIndex durable_index() const override {
    if (in_memory()) return LogIndex();
    if (engine_.flush_asked_ && !engine_.stalled_ && engine_.journal_->flush()) {
      engine_.flush_asked_ = false;
    }
    return engine_.journal_->durable_index(group_);
  }
  bool in_memory() const override { return engine_.in_memory(); }
  Result<std::unique_ptr<SnapshotReader>> snapshot() override { return memory_->snapshot(); }
  Result<std::unique_ptr<SnapshotWriter>> restore(LogIndex index, Term term) override {
    auto memory = memory_->restore(index, term);
    if (!memory || in_memory()) return memory;
    return std::unique_ptr<SnapshotWriter>(std::make_unique<DiskWriter>(
        engine_.journal_, closed_, group_, std::move(*memory), index, term));
  }
  Result<uint64_t> hash() override { return memory_->hash(); }
  std::shared_ptr<const kv::KvReader> reader() const override {
    return with_declared_size(memory_->reader(), engine_.options_.declared_size_factor);
  }

  /// Applies the changes of the journal to the state in memory.
  Status replay() {
    for (const SimJournal::Change& change : engine_.journal_->changes(group_)) {
      switch (change.kind) {
        case SimJournal::Change::Kind::kState:
          MR_RETURN_IF_ERROR(replay_state(change, 0));
          break;
        case SimJournal::Change::Kind::kBorn:
          MR_RETURN_IF_ERROR(replay_state(change, 1));
          break;
        case SimJournal::Change::Kind::kSplit:
          MR_RETURN_IF_ERROR(replay_split(change.entries.front()));
          break;
        case SimJournal::Change::Kind::kCommands:
          MR_RETURN_IF_ERROR(replay_commands(change));
          break;
        case SimJournal::Change::Kind::kRemoved:
          break;
      }
    }
    return Status::ok();
  }

 private:
  /// After an absorb, which cannot be replayed once the other range is gone.
  Status journal_whole_state() {
    const auto reader = memory_->snapshot();
    if (!reader) return reader.status();
    SimJournal::Change state{SimJournal::Change::Kind::kState, applied_index(), applied_term(), {}};
    MR_RETURN_IF_ERROR(add_chunks(**reader, state));
    engine_.journal_->add(group_, std::move(state));
    return Status::ok();
  }
  Status replay_state(const SimJournal::Change& change, size_t first_chunk) {
    auto writer = memory_->restore(change.index, change.term);
    if (!writer) return writer.status();
    for (size_t i = first_chunk; i < change.entries.size(); ++i) {
      MR_RETURN_IF_ERROR((*writer)->append(change.entries[i].data));
    }
    return (*writer)->finish();
  }
  /// The part that left the group with a split is among the changes of the new group.
  Status replay_split(const SimJournal::Entry& split) {
    ApplyResult result;
    return memory_->apply_split({split.index, split.term, split.data}, ReplicaId(), result);
  }
  Status replay_commands(const SimJournal::Change& change) {
    std::vector<Command> commands;
    for (const SimJournal::Entry& e : change.entries) commands.push_back({e.index, e.term, e.data});
    std::vector<ApplyResult> results(commands.size());
    return memory_->apply(commands, change.index, change.term, results);
  }

  SimEngine& engine_;
  const GroupId group_;
  const std::unique_ptr<kv::KvStateMachine> memory_;
  const std::shared_ptr<bool> closed_ = std::make_shared<bool>(false);
};

SimEngine::SimEngine(env::FileSystem& fs, std::string directory, SimEngineOptions options,
                     ApplyWatch watch, const kv::KvListeners& listeners)
    : options_(std::move(options)),
      watch_(std::move(watch)),
      memory_(kv::make_memory_engine(checkpoints_.intercept(listeners))),
      journal_(in_memory()
                   ? nullptr
                   : std::make_shared<SimJournal>(fs, std::move(directory), options_.born)) {}

SimEngine::~SimEngine() = default;

kv::KvListeners SimEngine::Checkpoints::intercept(kv::KvListeners listeners) {
  if (listeners.checkpoints) sink = std::exchange(listeners.checkpoints, this);
  return listeners;
}

void SimEngine::Checkpoints::on_checkpoint(GroupId group, LogIndex index,
                                           std::unique_ptr<kv::StateHash> state) {
  if (is_damaged) {
    state = std::make_unique<kv::StateHash>(kv::Position{index, Term()},
                                            std::make_unique<DamagedCursor>());
  }
  sink->on_checkpoint(group, index, std::move(state));
}

void SimEngine::Checkpoints::on_report(GroupId group, const kv::StateReport& report) {
  sink->on_report(group, report);
}

Result<std::unique_ptr<kv::KvStateMachine>> SimEngine::open_kv(GroupId group) {
  auto memory = memory_->open_kv(group);
  if (!memory) return memory.status();
  auto machine = std::make_unique<SimMachine>(*this, group, std::move(*memory));
  if (journal_) {
    MR_RETURN_IF_ERROR(journal_->open());
    MR_RETURN_IF_ERROR(machine->replay());
    MR_RETURN_IF_ERROR(memory_->commit(0));
  }
  return std::unique_ptr<kv::KvStateMachine>(std::move(machine));
}

Status SimEngine::destroy(std::span<const GroupId> groups) {
  MR_RETURN_IF_ERROR(memory_->destroy(groups));
  if (!journal_) return Status::ok();
  MR_RETURN_IF_ERROR(journal_->open());
  for (const GroupId group : groups) {
    if (journal_->changes(group).empty()) continue;
    journal_->add(group, {SimJournal::Change::Kind::kRemoved, LogIndex(), Term(), {}});
  }
  return journal_->flush();
}

Result<std::vector<GroupId>> SimEngine::groups() {
  if (!journal_) return std::vector<GroupId>();
  MR_RETURN_IF_ERROR(journal_->open());
  return journal_->groups();
}

Result<std::vector<StateMachineEngine::Birth>> SimEngine::births() {
  std::vector<Birth> births;
  if (!journal_) return births;
  MR_RETURN_IF_ERROR(journal_->open());
  for (const GroupId group : journal_->groups()) {
    const SimJournal::Change& first = journal_->changes(group).front();
    if (first.kind != SimJournal::Change::Kind::kBorn) continue;
    ByteReader in(first.entries.front().data);
    const ReplicaId replica(in.u64());
    kv::CommandView command;
    (void)kv::decode_command(in.bytes(in.remaining()), command);
    births.push_back({replica, command.split.child});
  }
  return births;
}

Status SimEngine::commit(uint32_t worker) {
  if (stalled_ || unpaid_commands_ > 0) return stalled();
  MR_RETURN_IF_ERROR(memory_->commit(worker));
  if (!journal_) return Status::ok();
  if (!flush_asked_ && journal_->unflushed() < options_.unflushed_max) return Status::ok();
  const Status flushed = journal_->flush();
  // If the disk is full, the changes stay in memory, and in the log.
  if (flushed.code() == StatusCode::kNoSpace) return Status::ok();
  flush_asked_ = false;
  return flushed;
}

Status SimEngine::flush() {
  if (!journal_) return Status::ok();
  return stalled_ ? stalled() : journal_->flush();
}

kv::KvEngineStats SimEngine::stats() const {
  // Each change counts as a large one, so that a node sometimes finds a flush worth it.
  return {.memtable_bytes = journal_ ? journal_->unflushed() * 64 * limits::kKiB : 0};
}

Status SimEngine::keeps_up() const {
  return stalled_ && options_.announces_stalls ? stalled() : Status::ok();
}

}  // namespace multiraft::sim
