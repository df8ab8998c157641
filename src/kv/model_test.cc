// Random histories of two groups on both engines, compared step by step with a model: a std::map,
// and the log of everything that was applied.

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/testing/change_mirror.h"
#include "kv/testing/faulty_disk.h"
#include "kv/testing/snapshots.h"

namespace multiraft::kv {
namespace {

using testing::EngineKind;

enum class Op : uint8_t {
  kPut,
  kDelete,
  kPutWithOptions,  ///< Condition, ttl and idempotency key, as the value says.
  kDeleteWithOptions,
  kDeleteRange,
  kTransaction,
  kExpire,  ///< Everything that is due, and something that is not.
  kBadCommand,
  kNoOp,  ///< An entry without a command.
  kCommit,
  kSnapshot,  ///< Stored for a later restore.
  kRestore,   ///< Restores it into this group, from the other engine.
  kFlush,
  kReopen,
  kDestroy,
  kPowerLoss,
};

struct Action {
  Op op;
  uint8_t group;
  uint8_t key;
  uint8_t value;
};

std::ostream& operator<<(std::ostream& os, const Action& step) {
  return os << "{op " << int{static_cast<uint8_t>(step.op)} << " group " << int{step.group}
            << " key " << int{step.key} << " value " << int{step.value} << "}";
}

}  // namespace
}  // namespace multiraft::kv

namespace rc {
template <>
struct Arbitrary<multiraft::kv::Action> {
  static Gen<multiraft::kv::Action> arbitrary() {
    using multiraft::kv::Action;
    using multiraft::kv::Op;
    const auto op = gen::weightedElement<Op>({{20, Op::kPut},
                                              {8, Op::kDelete},
                                              {12, Op::kPutWithOptions},
                                              {4, Op::kDeleteWithOptions},
                                              {2, Op::kDeleteRange},
                                              {10, Op::kTransaction},
                                              {4, Op::kExpire},
                                              {1, Op::kBadCommand},
                                              {1, Op::kNoOp},
                                              {8, Op::kCommit},
                                              {2, Op::kSnapshot},
                                              {2, Op::kRestore},
                                              {2, Op::kFlush},
                                              {1, Op::kReopen},
                                              {1, Op::kDestroy},
                                              {1, Op::kPowerLoss}});
    return gen::build<Action>(
        gen::set(&Action::op, op), gen::set(&Action::group, gen::inRange<uint8_t>(0, 2)),
        gen::set(&Action::key, gen::inRange<uint8_t>(0, 12)), gen::set(&Action::value));
  }
};
}  // namespace rc

namespace multiraft::kv {
namespace {

struct Row {
  std::string value;
  uint64_t revision = 0;
  uint64_t expires_at = 0;
  friend bool operator==(const Row&, const Row&) = default;
};
using Rows = std::map<std::string, Row>;

/// The effect of each command, written as simply as possible.
class Reference {
 public:
  const Rows& rows() const { return rows_; }

  Outcome apply(uint64_t index, std::string_view payload) {
    CommandView command;
    const ResultCode code = decode_command(payload, command);
    index_ = index;
    now_ = command.time.value;
    if (code != ResultCode::kApplied) return outcome(code);
    const std::string token(command.options.token);
    if (token.empty()) return run(command);
    const std::string request(payload.substr(0, payload.size() - 8));
    if (const auto it = executed_.find(token); it != executed_.end()) {
      if (it->second.first != request) return outcome(ResultCode::kOtherRequest);
      Outcome again = it->second.second;
      again.replayed = true;
      return again;
    }
    const Outcome result = run(command);
    executed_[token] = {request, result};
    return result;
  }

 private:
  Outcome outcome(ResultCode code) const { return {code, false, Revision(index_)}; }
  const Row* find(std::string_view key) const {
    const auto it = rows_.find(std::string(key));
    return it == rows_.end() ? nullptr : &it->second;
  }
  void put(std::string_view key, std::string_view value, uint32_t ttl_seconds) {
    const uint64_t expires_at = ttl_seconds == 0 ? 0 : now_ + 1'000 * uint64_t{ttl_seconds};
    rows_[std::string(key)] = {std::string(value), index_, expires_at};
  }

  Outcome run(const CommandView& command) {
    switch (command.kind) {
      case CommandKind::kPut:
      case CommandKind::kDelete:
        return write(command);
      case CommandKind::kDeleteRange:
        std::erase_if(rows_, [&](const auto& row) {
          return row.first >= command.key && (command.end.empty() || row.first < command.end);
        });
        return outcome(ResultCode::kApplied);
      case CommandKind::kTransaction:
        return transact(command.transaction);
      case CommandKind::kExpire:
        for (const ExpiringKey& key : command.expiring) {
          const Row* row = find(key.key);
          if (row != nullptr && row->expires_at == key.at.value && row->expires_at <= now_) {
            rows_.erase(std::string(key.key));
          }
        }
        return outcome(ResultCode::kApplied);
      case CommandKind::kCheckpoint:
      case CommandKind::kReport:
      case CommandKind::kClaim:
      case CommandKind::kSplit:
      case CommandKind::kLoad:
      case CommandKind::kFreeze:
      case CommandKind::kAbsorb:
      case CommandKind::kCancelMerge:
      case CommandKind::kThaw:
      case CommandKind::kStep:
      case CommandKind::kStore:
      case CommandKind::kPin:
      case CommandKind::kFence:
        return outcome(ResultCode::kApplied);
    }
    return {};
  }

  Outcome write(const CommandView& command) {
    const Row* row = find(command.key);
    const Condition& condition = command.options.condition;
    const bool holds = condition.kind == Condition::Kind::kNone ||
                       (condition.kind == Condition::Kind::kAbsent && row == nullptr) ||
                       (condition.kind == Condition::Kind::kExists && row != nullptr) ||
                       (condition.kind == Condition::Kind::kRevision && row != nullptr &&
                        row->revision == condition.revision.value);
    if (!holds) {
      return {ResultCode::kConditionFailed, false, Revision(row == nullptr ? 0 : row->revision)};
    }
    if (command.kind == CommandKind::kPut) {
      put(command.key, command.value, command.options.ttl_seconds);
      return outcome(ResultCode::kApplied);
    }
    return outcome(rows_.erase(std::string(command.key)) == 1 ? ResultCode::kApplied
                                                              : ResultCode::kNotFound);
  }

  Outcome transact(const Transaction& transaction) {
    Outcome result = outcome(ResultCode::kApplied);
    result.succeeded =
        std::all_of(transaction.compares.begin(), transaction.compares.end(), [&](const auto& c) {
          const Row* row = find(c.key);
          if (c.kind == Compare::Kind::kAbsent) return row == nullptr;
          return row != nullptr &&
                 (c.kind != Compare::Kind::kRevision || row->revision == c.revision.value) &&
                 (c.kind != Compare::Kind::kValue || row->value == c.value);
        });
    for (const Operation& operation : result.succeeded ? transaction.then : transaction.otherwise) {
      OperationResult& one = result.results.emplace_back();
      one.kind = operation.kind;
      const Row* row = find(operation.key);
      if (operation.kind == Operation::Kind::kPut) {
        put(operation.key, operation.value, operation.ttl_seconds);
        one.revision = Revision(index_);
      } else if (row != nullptr) {
        one.found = true;
        if (operation.kind == Operation::Kind::kDelete) {
          rows_.erase(std::string(operation.key));
        } else {
          one.revision = Revision(row->revision);
          one.expires_at = WallTime(row->expires_at);
          one.value = SharedBytes::copy_of(row->value);
        }
      }
    }
    return result;
  }

  Rows rows_;
  std::map<std::string, std::pair<std::string, Outcome>> executed_;
  uint64_t index_ = 0;
  uint64_t now_ = 0;
};

/// The expected state of a group at each index that it has reached.
struct GroupModel {
  Reference state;
  uint64_t index = 0;
  uint64_t durable = 0;                    ///< The highest index reported as durable.
  std::map<uint64_t, Reference> at_index;  ///< States to which a crash may return.
  std::map<uint64_t, SharedBytes> log;     ///< Later entries; an empty payload means no command.
};

class World {
 public:
  World() {
    start();
    for (size_t group = 0; group < 2; ++group) models_[group].at_index[0] = {};
  }

  void run(const Action& step) {
    switch (step.op) {
      case Op::kPut:
        return apply(step.group, encode_put(key_of(step), value_of(step)));
      case Op::kDelete:
        return apply(step.group, encode_delete(key_of(step)));
      case Op::kPutWithOptions:
        return apply(step.group, encode_put(key_of(step), value_of(step), options_of(step)));
      case Op::kDeleteWithOptions: {
        WriteOptions options = options_of(step);
        options.ttl_seconds = 0;
        return apply(step.group, encode_delete(key_of(step), options));
      }
      case Op::kDeleteRange:
        return apply(step.group, encode_delete_range(key_of(step), end_of(step), token_of(step)));
      case Op::kTransaction:
        return apply(step.group, transaction_of(step));
      case Op::kExpire:
        return expire(step);
      case Op::kBadCommand:
        return apply(step.group, SharedBytes::copy_of("\x01\x01?"));
      case Op::kNoOp:
        return apply(step.group, SharedBytes());
      case Op::kCommit:
        commit();
        return check();
      case Op::kSnapshot:
        return take_snapshots(step.group);
      case Op::kRestore:
        return restore(step.group);
      case Op::kFlush:
        commit();
        RC_ASSERT(rocks_->flush().is_ok());
        RC_ASSERT(machine(EngineKind::kRocks, step.group).durable_index().value ==
                  models_[step.group].index);
        return check();
      case Op::kReopen:
        return reopen();
      case Op::kDestroy:
        return destroy(step.group);
      case Op::kPowerLoss:
        return lose_power(step.value);
    }
  }

  /// Compares everything that can be read with the model.
  void check() {
    for (size_t group = 0; group < 2; ++group) {
      GroupModel& model = models_[group];
      for (const EngineKind kind : {EngineKind::kRocks, EngineKind::kMemory}) {
        KvStateMachine& of = machine(kind, group);
        RC_ASSERT(of.applied_index().value == model.index);
        RC_ASSERT(rows_of(of, false) == model.state.rows());
        RC_ASSERT(rows_of(of, true) == model.state.rows());
        const auto counted = of.scan({.count_only = true});
        RC_ASSERT(counted && counted->count == model.state.rows().size());
        const testing::ChangeMirror::Group& mirror = mirror_of(kind).groups[group];
        RC_ASSERT(mirror.gaps == 0u);
        RC_ASSERT(mirror.contents == values_of(model.state.rows()));
      }
      RC_ASSERT(testing::hash_of(machine(EngineKind::kRocks, group)) ==
                testing::hash_of(machine(EngineKind::kMemory, group)));
      const uint64_t durable = machine(EngineKind::kRocks, group).durable_index().value;
      RC_ASSERT(durable >= model.durable);
      RC_ASSERT(durable <= model.index);
      model.durable = durable;
    }
  }
  void commit() {
    RC_ASSERT(testing::commit(*rocks_).is_ok());
    RC_ASSERT(testing::commit(*memory_).is_ok());
  }

 private:
  static std::string key_of(const Action& step) {
    return std::string(1 + step.key % 3, static_cast<char>(0xf8 + step.key));
  }
  static std::string end_of(const Action& step) {
    return step.value % 4 == 0 ? "" : std::string(1, static_cast<char>(0xf8 + step.value % 16));
  }
  static std::string value_of(const Action& step) { return std::string(step.value, 'v'); }
  static std::string_view token_of(const Action& step) {
    constexpr std::string_view kTokens[] = {"", "", "one", "two"};
    return kTokens[step.value / 4 % 4];
  }
  /// Revisions sometimes match, because the groups are short.
  static WriteOptions options_of(const Action& step) {
    WriteOptions options;
    options.condition.kind = static_cast<Condition::Kind>(step.value % 4);
    if (step.value % 4 == 3) options.condition.revision = Revision(step.value / 16);
    options.token = token_of(step);
    options.ttl_seconds = step.value / 64;
    return options;
  }
  SharedBytes transaction_of(const Action& step) const {
    const std::string key = key_of(step);
    Action next = step;
    next.key = static_cast<uint8_t>((step.key + 1) % 12);
    const std::string other = key_of(next);
    const Rows& rows = models_[step.group].state.rows();
    const auto row = rows.find(key);
    Transaction transaction;
    transaction.token = token_of(step);
    transaction.compares.push_back({static_cast<Compare::Kind>(1 + step.value % 4), key,
                                    Revision(row == rows.end() ? 1 : row->second.revision), "vvv"});
    if (step.value % 4 != 2) transaction.compares.back().revision = {};
    if (step.value % 4 != 3) transaction.compares.back().value = {};
    transaction.then = {{Operation::Kind::kPut, other, "then", step.value / 64U},
                        {Operation::Kind::kGet, other},
                        {Operation::Kind::kDelete, key},
                        {Operation::Kind::kGet, key}};
    transaction.otherwise = {{Operation::Kind::kGet, key}, {Operation::Kind::kPut, key, "else"}};
    return encode_transaction(transaction);
  }
  void expire(const Action& step) {
    commit();
    const auto due =
        machine(EngineKind::kRocks, step.group).reader()->expired(WallTime(now_ms_), 100);
    RC_ASSERT(due.is_ok());
    for (const auto& [key, row] : models_[step.group].state.rows()) {
      RC_ASSERT(row.expires_at == 0 || row.expires_at > now_ms_ ||
                std::any_of(due->begin(), due->end(),
                            [&key = key, &row = row](const ExpiredKey& expired) {
                              return expired.key == key && expired.at.value == row.expires_at;
                            }));
    }
    const std::string other = key_of(step);
    std::vector<ExpiringKey> keys{{WallTime(now_ms_ + 1'000), other}};
    for (const ExpiredKey& key : *due) keys.push_back({key.at, key.key});
    apply(step.group, encode_expire(keys));
  }

  KvStateMachine& machine(EngineKind kind, size_t group) {
    return kind == EngineKind::kRocks ? *rocks_machines_[group] : *memory_machines_[group];
  }

  void start() {
    RocksOptions options = testing::small_rocks(dir_.path());
    options.listeners.changes = &mirrors_[0];
    options.env = disk_->env();
    auto engine = make_rocksdb_engine(options);
    RC_ASSERT(engine.is_ok());
    rocks_ = std::move(*engine);
    rocks_->allow_formats_of(kNewestClusterVersion);
    for (uint64_t group = 0; group < 2; ++group) {
      rocks_machines_[group] = testing::open_group(*rocks_, group);
      memory_machines_[group] = testing::open_group(*memory_, group);
    }
  }

  static Rows rows_of(const KvStateMachine& of, bool reverse) {
    Rows rows;
    ScanRequest request;
    request.items_max = 5;
    request.reverse = reverse;
    std::string border;
    while (true) {
      (reverse ? request.end : request.start) = border;
      auto page = of.scan(request);
      RC_ASSERT(page.is_ok());
      for (const KvItem& item : page->items) {
        rows[item.key] = {std::string(item.value.view()), item.revision.value,
                          item.expires_at.value};
      }
      if (!page->next) return rows;
      border = *page->next;
    }
  }
  static std::map<std::string, std::string> values_of(const Rows& rows) {
    std::map<std::string, std::string> values;
    for (const auto& [key, row] : rows) values[key] = row.value;
    return values;
  }
  testing::ChangeMirror& mirror_of(EngineKind kind) {
    return mirrors_[kind == EngineKind::kRocks ? 0 : 1];
  }
  /// Starts a watcher from a state that it has read.
  void start_mirrors() {
    for (const EngineKind kind : {EngineKind::kRocks, EngineKind::kMemory}) {
      for (size_t group = 0; group < 2; ++group) {
        KvStateMachine& of = machine(kind, group);
        mirror_of(kind).groups[group] = {
            Revision(of.applied_index().value), 0, values_of(rows_of(of, false)), {}};
      }
    }
  }

  void apply(size_t group, const SharedBytes& command) {
    now_ms_ += 250;
    const SharedBytes payload = testing::as_entry(command, WallTime(now_ms_));
    GroupModel& model = models_[group];
    const uint64_t index = ++model.index;
    const Outcome expected = payload.empty() ? Outcome() : model.state.apply(index, payload.view());
    model.log[index] = payload;
    model.at_index[index] = model.state;
    for (const EngineKind kind : {EngineKind::kRocks, EngineKind::kMemory}) {
      const std::optional<Outcome> outcome = apply_to(machine(kind, group), index, payload);
      RC_ASSERT(payload.empty() || outcome == expected);
    }
  }
  static std::optional<Outcome> apply_to(KvStateMachine& to, uint64_t index,
                                         const SharedBytes& payload) {
    const Command command{LogIndex(index), Term(1), payload.view()};
    ApplyResult result;
    const size_t count = payload.empty() ? 0 : 1;
    RC_ASSERT(to.apply({&command, count}, LogIndex(index), Term(1), {&result, count}).is_ok());
    const Result<Outcome> outcome = decode_outcome(result, LogIndex(index));
    RC_ASSERT(outcome.is_ok());
    return *outcome;
  }

  void take_snapshots(size_t group) {
    commit();
    kept_rocks_ = testing::take_snapshot(machine(EngineKind::kRocks, group), 100);
    kept_memory_ = testing::take_snapshot(machine(EngineKind::kMemory, group), 100);
    RC_ASSERT(kept_rocks_.chunks == kept_memory_.chunks);
    kept_state_ = models_[group].state;
  }

  void restore(size_t group) {
    if (kept_rocks_.index == LogIndex(0)) return;
    RC_ASSERT(testing::restore(machine(EngineKind::kRocks, group), kept_memory_).is_ok());
    RC_ASSERT(testing::restore(machine(EngineKind::kMemory, group), kept_rocks_).is_ok());
    GroupModel& model = models_[group];
    model = {};
    model.state = kept_state_;
    model.index = kept_rocks_.index.value;
    model.durable = model.index;
    model.at_index[model.index] = model.state;
    commit();
    start_mirrors();
    check();
  }

  void reopen() {
    commit();
    for (auto& of : rocks_machines_) of.reset();
    rocks_.reset();
    catch_up_memory_after([this] { start(); });
    start_mirrors();
    check();
  }

  void destroy(size_t group) {
    rocks_machines_[group].reset();
    memory_machines_[group].reset();
    RC_ASSERT(rocks_->commit(0).is_ok());
    RC_ASSERT(rocks_->destroy(GroupId(group)).is_ok());
    RC_ASSERT(memory_->destroy(GroupId(group)).is_ok());
    rocks_machines_[group] = testing::open_group(*rocks_, group);
    memory_machines_[group] = testing::open_group(*memory_, group);
    models_[group] = {};
    models_[group].at_index[0] = {};
    commit();
    check();
  }

  void lose_power(uint64_t keep_seed) {
    for (size_t group = 0; group < 2; ++group) {
      models_[group].durable = machine(EngineKind::kRocks, group).durable_index().value;
    }
    disk_->lose_power();
    for (auto& of : rocks_machines_) of.reset();
    rocks_.reset();
    disk_->cut_unsynced(keep_seed);
    disk_ = std::make_unique<testing::FaultyDisk>();
    catch_up_memory_after([this] { start(); });
    for (size_t group = 0; group < 2; ++group) {
      // A crash returns to a complete state, at least the durable one. The log replays the rest.
      GroupModel& model = models_[group];
      KvStateMachine& of = machine(EngineKind::kRocks, group);
      const uint64_t index = of.applied_index().value;
      RC_ASSERT(index >= model.durable);
      RC_ASSERT(model.at_index.contains(index));
      RC_ASSERT(rows_of(of, false) == model.at_index[index].rows());
    }
    start_mirrors();
    for (size_t group = 0; group < 2; ++group) {
      KvStateMachine& of = machine(EngineKind::kRocks, group);
      replay(of, models_[group], of.applied_index().value);
    }
    commit();
    check();
  }

  /// A state in memory is lost. Like a host, the model saves a snapshot and restores it.
  template <class Restart>
  void catch_up_memory_after(Restart restart) {
    std::vector<testing::Snapshot> saved;
    for (auto& of : memory_machines_) {
      saved.push_back(testing::take_snapshot(*of));
      of.reset();
    }
    restart();
    for (size_t group = 0; group < 2; ++group) {
      RC_ASSERT(memory_machines_[group]->applied_index() == LogIndex(0));
      if (saved[group].index == LogIndex(0)) continue;
      RC_ASSERT(testing::restore(*memory_machines_[group], saved[group]).is_ok());
    }
  }
  static void replay(KvStateMachine& to, const GroupModel& model, uint64_t after) {
    for (auto it = model.log.upper_bound(after); it != model.log.end(); ++it) {
      (void)apply_to(to, it->first, it->second);
    }
  }

  testing::TempDir dir_;
  std::unique_ptr<testing::FaultyDisk> disk_ = std::make_unique<testing::FaultyDisk>();
  testing::ChangeMirror mirrors_[2];
  std::unique_ptr<KvEngine> rocks_;
  std::unique_ptr<KvEngine> memory_ = make_memory_engine({&mirrors_[1], nullptr});
  std::unique_ptr<KvStateMachine> rocks_machines_[2];
  std::unique_ptr<KvStateMachine> memory_machines_[2];
  GroupModel models_[2];
  testing::Snapshot kept_rocks_, kept_memory_;
  Reference kept_state_;
  uint64_t now_ms_ = 1'000;
};

RC_GTEST_PROP(KvModel, BothEngines_AnyHistory_AgreeWithTheModel, (std::vector<Action> steps)) {
  World world;
  for (const Action& step : steps) world.run(step);
  world.commit();
  world.check();
}

}  // namespace
}  // namespace multiraft::kv
