#pragma once
// Reads the rows of one store: on the worker if that is quick, otherwise on the pool.

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "admission/controller.h"
#include "base/lifetime.h"
#include "base/task.h"
#include "etcd/store/context.h"
#include "kv/kv_engine.h"
#include "kv/store.h"

namespace multiraft::etcd {

/// `work` takes kv::StoreRows& and returns a Result, which `done` gets on the worker. `work` may
/// run several times, and on another thread after the store is gone, so it must own what it uses.
/// It is stopped when its account ends. After close() no `done` is called.
///
/// Work that keeps its rows for later reads takes a Source and a kv::ReadTier, and opens them
/// itself.
class RowReader {
 public:
  using Source = std::shared_ptr<const kv::KvReader>;

  /// etcd's clients expect a call to wait until their own deadline, and to get no earlier error.
  static constexpr int64_t kWaitNs = 60 * env::kSecond;

  /// The first two are tried on the worker first, perhaps during the call.
  enum class Effort : uint8_t {
    kOneKey,
    kSomeKeys,
    kPiece,  ///< It reads rows that were opened for the pool.
    kWhole,  ///< It may take minutes.
  };

  RowReader(Context& context, std::shared_ptr<admission::Share> memory,
            std::shared_ptr<const kv::KvReader> reader);

  /// For reads that belong to no single call. It ends with close().
  const admission::Account& own_account() const { return own_account_; }

  template <class Work, class Done>
  void read(const admission::Account& account, Effort effort, Work work, Done done);
  void close();

 private:
  struct Job {
    admission::Account account;
    /// Stores the result. Returns false if the tier was not enough.
    Callback<bool(const Source&, kv::ReadTier)> run;
    Callback<void(const Status&)> done;
    bool is_piece = false;
  };

  template <class Work>
  static auto run(const Source& reader, kv::ReadTier tier, Work& work)
      -> std::invoke_result_t<Work&, kv::StoreRows&> {
    const auto rows = reader->store_rows(tier);
    if (!rows) return rows.status();
    return work(**rows);
  }
  template <class Work>
  static auto run(const Source& reader, kv::ReadTier tier, Work& work)
      -> std::invoke_result_t<Work&, const Source&, kv::ReadTier> {
    return work(reader, tier);
  }
  template <class Value>
  static size_t bytes_of(const Value& value) {
    if constexpr (requires { value.memory_bytes(); }) {
      return value.memory_bytes();
    } else if constexpr (requires { value.response->ByteSizeLong(); }) {
      return value.response ? value.response->ByteSizeLong() : 0;
    } else {
      return 0;
    }
  }
  /// Counts a result while it waits for the worker. An error means that it must be dropped.
  static Result<admission::Charge> charge_waiting(const std::shared_ptr<MemoryBudget>& budget,
                                                  size_t bytes);
  void wait_for_turn(Effort effort, Job job);
  void run_on_pool(Job job);
  void start_whole();
  /// A job holds objects that must be destroyed on the worker and at close(). So it stays here, and
  /// the queues of the node get only its number.
  uint64_t keep(Job job);
  Job take(uint64_t number);

  Context& context_;
  admission::Scheduler& scheduler_;
  const admission::Account own_account_;
  std::shared_ptr<const kv::KvReader> reader_;
  std::map<uint64_t, Job> kept_;
  uint64_t next_number_ = 0;
  std::list<Job> whole_;  ///< Only one of them runs at a time.
  bool is_reading_whole_ = false;
  Lifetime lifetime_;
};

template <class Work, class Done>
void RowReader::read(const admission::Account& account, Effort effort, Work work, Done done) {
  using Value = decltype(run(reader_, kv::ReadTier::kAny, work));
  if (lifetime_.ended()) return;
  const auto is_final = [](const Value& value) {
    return value.status().code() != StatusCode::kUnavailable;
  };
  std::optional<Value> tried;
  if (effort <= Effort::kSomeKeys &&
      scheduler_.try_run([&] { tried.emplace(run(reader_, kv::ReadTier::kCached, work)); }) &&
      is_final(*tried)) {
    return done(std::move(*tried));
  }
  struct Slot {
    std::optional<Value> value;
    admission::Charge charge;
  };
  auto slot = std::make_shared<Slot>();
  Job job{account,
          [slot, is_final, work = std::move(work), budget = context_.shared_state->answers.budget](
              const Source& reader, kv::ReadTier tier) mutable {
            Value& value = slot->value.emplace(run(reader, tier, work));
            if (tier == kv::ReadTier::kCached || !value) return is_final(value);
            const Result<admission::Charge> charge = charge_waiting(budget, bytes_of(*value));
            if (charge)
              slot->charge = *charge;
            else
              value = charge.status();
            return true;
          },
          [slot, done = std::move(done)](const Status& status) mutable {
            // After an error, the pool may still be filling the slot.
            if (!status) return done(Value(status));
            slot->charge.reset();
            done(std::move(*slot->value));
          }};
  job.is_piece = effort == Effort::kPiece;
  if (effort == Effort::kWhole) {
    whole_.push_back(std::move(job));
    return start_whole();
  }
  if (tried || effort == Effort::kPiece) return run_on_pool(std::move(job));
  wait_for_turn(effort, std::move(job));
}

}  // namespace multiraft::etcd
