#pragma once
// Reads the rows of one store: on the worker if that is quick, otherwise on the pool.

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/lifetime.h"
#include "base/task.h"
#include "etcd/store/context.h"
#include "kv/kv_engine.h"
#include "kv/store.h"

namespace multiraft::etcd {

/// `work` takes kv::StoreRows& and returns a Result, which `done` gets on the worker. `work` may
/// run twice, and on another thread after the store is gone, so it must own what it uses. After
/// close() no `done` is called.
class RowReader {
 public:
  enum class Effort : uint8_t {
    kSmall,  ///< It is tried on the worker first; then `done` is called at once.
    kLarge,
    kWhole,  ///< It may take minutes.
  };

  RowReader(Context& context, std::shared_ptr<const kv::KvReader> reader)
      : context_(context), reader_(std::move(reader)) {}

  template <class Work, class Done>
  void read(Effort effort, Work work, Done done) {
    read(effort, std::move(work), std::move(done), [] { return true; });
  }
  /// The read is dropped if `is_wanted` returns false when it has waited for the pool.
  template <class Work, class Done, class IsWanted>
  void read(Effort effort, Work work, Done done, IsWanted is_wanted);
  void close();

 private:
  struct Job {
    Callback<void(const kv::KvReader&)> run;
    Callback<void(const Status&)> done;
    Callback<bool()> is_wanted;
  };
  /// Each store gets only some threads, so that its reads do not delay those of others for long.
  struct Queue {
    std::list<Job> waiting;
    size_t running = 0;
  };

  template <class Work>
  static auto run(const kv::KvReader& reader, kv::ReadTier tier, Work& work)
      -> std::invoke_result_t<Work&, kv::StoreRows&> {
    const auto rows = reader.store_rows(tier);
    if (!rows) return rows.status();
    return work(**rows);
  }
  void enqueue(Effort effort, Job job);
  void start_next(Effort effort);
  Queue& queue_of(Effort effort) { return effort == Effort::kWhole ? whole_ : others_; }

  Context& context_;
  std::shared_ptr<const kv::KvReader> reader_;
  Queue others_;
  Queue whole_;
  std::map<uint64_t, Callback<void(const Status&)>> running_;
  uint64_t next_number_ = 0;
  Lifetime lifetime_;
};

template <class Work, class Done, class IsWanted>
void RowReader::read(Effort effort, Work work, Done done, IsWanted is_wanted) {
  using Value = std::invoke_result_t<Work&, kv::StoreRows&>;
  if (lifetime_.ended()) return;
  if (effort == Effort::kSmall) {
    Value value = run(*reader_, kv::ReadTier::kCached, work);
    if (value.status().code() != StatusCode::kUnavailable) return done(std::move(value));
  }
  auto slot = std::make_shared<std::optional<Value>>();
  enqueue(effort, {[slot, work = std::move(work)](const kv::KvReader& reader) mutable {
                     slot->emplace(run(reader, kv::ReadTier::kAny, work));
                   },
                   [slot, done = std::move(done)](const Status& status) mutable {
                     done(status ? std::move(**slot) : Value(status));
                   },
                   std::move(is_wanted)});
}

}  // namespace multiraft::etcd
