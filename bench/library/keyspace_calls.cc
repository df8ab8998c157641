#include "keyspace_calls.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <format>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <print>
#include <ranges>
#include <source_location>
#include <vector>

#include "multiraft/key_lock.h"
#include "multiraft/keyspace.h"
#include "multiraft/optimistic_transaction.h"
#include "multiraft/tuple.h"

namespace multiraft::bench {
namespace {

using Kind = KeyEvent::Kind;
using Where = std::source_location;

void must(const Status& status, Where where = Where::current()) {
  if (status) return;
  std::println(stderr, "{}:{}: {}", where.file_name(), where.line(), status.to_string());
  std::_Exit(1);
}

template <class T>
T must(Result<T> result, Where where = Where::current()) {
  must(result.status(), where);
  return std::move(*result);
}

template <class Source>
void scan_all(const Source& source, const KeySpan& span) {
  for (std::optional rest = span; rest;) rest = must(source.scan(*rest)).rest;
}

class Workload {
 public:
  explicit Workload(NodeHost& host) : db_(host) {}

  /// Returns the number of calls.
  int run(const std::string& name, const std::string& prefix, size_t count, size_t bytes,
          std::chrono::duration<double> duration) {
    span_ = KeySpan::with_prefix(prefix);
    value_.assign(bytes, 'v');
    keys_.clear();
    tuple_.clear();
    for (size_t i = 0; i < count; ++i) keys_.push_back(std::format("{}{:06}", prefix, i));
    if (name.ends_with("pack")) {
      for (size_t i = 0; i < count; ++i) tuple_.append_range(Tuple{i * 1000, value_});
      packed_ = must(subspace_.pack(tuple_));
    }
    const std::function<void()>& call = calls_.at(name);
    const auto end = std::chrono::steady_clock::now() + duration;
    int calls = 0;
    for (; calls == 0 || std::chrono::steady_clock::now() < end; ++calls) call();
    return calls;
  }

 private:
  std::vector<KeyOperation> puts() const {
    const auto put = [this](const std::string& key) { return KeyOperation::put(key, value_); };
    return keys_ | std::views::transform(put) | std::ranges::to<std::vector>();
  }

  void txn() {
    KeyTransaction transaction{.then = puts()};
    for (const std::string& key : keys_) transaction.conditions.push_back({.key = key});
    must(db_.transact(transaction));
  }

  void rewrite(const std::function<Status(OptimisticTransaction&)>& read) {
    must(run_transaction(db_, [&](OptimisticTransaction& transaction) {
      const Status status = read(transaction);
      for (const std::string& key : keys_) transaction.put(key, value_);
      return status;
    }));
  }

  void await_events(Kind kind, size_t count) {
    for (size_t seen = 0; seen < count;) {
      seen += static_cast<size_t>(
          std::ranges::count(must(stream_->next(1'000)), kind, &KeyEvent::kind));
    }
  }

  Keyspace db_;
  const Subspace subspace_{"tuples/"};
  KeySpan span_;
  std::vector<std::string> keys_;
  std::string value_;
  Tuple tuple_;
  std::string packed_;
  std::unique_ptr<KeyEventStream> stream_;

  const std::map<std::string, std::function<void()>> calls_{
      {"get", [this] { must(db_.get(keys_[0])); }},
      {"get_local", [this] { must(db_.get(keys_[0], Consistency::kLocal)); }},
      {"put", [this] { must(db_.put(keys_[0], value_)); }},
      {"delete", [this] { must(db_.erase(keys_[0])); }},
      {"add", [this] { must(db_.add(keys_[0], 1)); }},
      {"add_bounded", [this] { must(db_.add(keys_[0], 1, {}, {.at_most = 1'000'000'000})); }},
      {"max", [this] { must(db_.max(keys_[0], 1)); }},
      {"append", [this] { must(db_.append(span_.start, value_)); }},
      {"lock", [this] { must(must(KeyLock::acquire(db_, keys_[0])).release()); }},
      {"get_many", [this] { must(db_.get_many(keys_)); }},
      {"batch", [this] { must(db_.transact({.then = puts()})); }},
      {"txn", [this] { txn(); }},
      {"transact", [this] { rewrite([this](auto& t) { return t.get_many(keys_).status(); }); }},
      {"transact_scan", [this] { rewrite([this](auto& t) { return t.scan(span_).status(); }); }},
      {"scan", [this] { scan_all(db_, span_); }},
      {"count", [this] { must(db_.count(span_)); }},
      {"delete_span", [this] { must(db_.erase_all(span_)); }},
      {"snapshot", [this] { scan_all(*must(db_.snapshot(span_)), span_); }},
      {"open_watch", [this] { stream_ = must(db_.watch_events(span_)); }},
      {"open_feed",
       [this] {
         stream_ = must(db_.feed("application.calls", {.access = KeyFeedAccess::kLook}));
         await_events(Kind::kCheckpoint, 1);
       }},
      {"events", [this] { await_events(Kind::kPut, keys_.size()); }},
      {"close", [this] { stream_.reset(); }},
      {"pack", [this] { must(subspace_.pack(tuple_)); }},
      {"unpack", [this] { must(subspace_.unpack(packed_)); }},
  };
};

}  // namespace

void run_keyspace_calls(const std::string& join_address, const std::string& security_dir) {
  const std::unique_ptr<NodeHost> host = must(NodeHost::start({.id = NodeId(100),
                                                               .join = {join_address},
                                                               .initial_group = GroupId(0),
                                                               .log_in_memory = true,
                                                               .keyspace = KeyspaceOptions{},
                                                               .security_dir = security_dir}));
  must(host->wait_ready());
  Workload workload(*host);
  std::string name, prefix;
  size_t count = 0, bytes = 0;
  for (double seconds = 0; std::cin >> name >> prefix >> count >> bytes >> seconds;) {
    std::println("{}",
                 workload.run(name, prefix, count, bytes, std::chrono::duration<double>(seconds)));
    std::fflush(stdout);
  }
}

}  // namespace multiraft::bench
