#include "multiraft/optimistic_transaction.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/limits.h"
#include "base/span.h"
#include "kv/counter.h"
#include "kv/kv_engine.h"
#include "library/calling_thread.h"
#include "library/contention.h"
#include "library/key_calls.h"
#include "library/key_transaction.h"
#include "library/read_set.h"
#include "library/transaction_calls.h"

namespace multiraft {
namespace library {
namespace {

using Kind = KeyOperation::Kind;
using Item = std::optional<KeyValue>;
using Function = std::function<Status(OptimisticTransaction&)>;
using BeforeCommit = std::function<Status(std::string_view)>;

Status too_many_items() {
  return {StatusCode::kInvalidArgument,
          "a transaction may have at most 1,024 keys that it reads, spans, writes and locks "
          "together: give its scans a limit, or divide the work"};
}

bool changes_counter(const KeyOperation& write) {
  return write.kind == Kind::kAdd || write.kind == Kind::kMax;
}

bool depends_on_old_item(const KeyOperation& write) {
  return changes_counter(write) || write.keep_ttl;
}

bool has_bound(const KeyOperation& write) { return write.rules.at_least || write.rules.at_most; }

/// The same keys, between bounds that a count accepts. It is empty if no key fits into `span`.
KeySpan closed(KeySpan span) {
  if (span.start.empty()) span.start = kv::kLowestKey;
  if (span.end.empty()) span.end = kv::keyspace_end();
  if (span.start.size() > limits::kKeyBytesMax) {
    span.start = prefix_end(span.start.substr(0, limits::kKeyBytesMax));
    if (span.start.empty()) span.start = span.end;
  }
  return span;
}

/// Does to `item` what the commit will do to its key.
Status apply_write(const KeyOperation& write, bool keys_only, Item& item) {
  if (write.kind == Kind::kErase) {
    item.reset();
    return Status::ok();
  }
  KeyValue next{write.key, keys_only ? std::string() : write.value};
  if (write.ttl_seconds != 0) next.ttl_seconds = write.ttl_seconds;
  if (item && depends_on_old_item(write)) next.ttl_seconds = item->ttl_seconds;
  if (changes_counter(write) && !keys_only) {
    const kv::Operation add = operation_of(write);
    const kv::OperationResult sum = kv::add_to(
        item ? std::optional<std::string_view>(item->value) : std::nullopt, add, kv::Revision(1));
    if (kv::is_failure(sum) && sum.expires_at) {
      return {StatusCode::kConflict, "an add of the transaction would cross its bound"};
    }
    if (kv::is_failure(sum)) {
      return {StatusCode::kInvalidArgument,
              "the transaction adds to a value that is not a counter, or the sum overflows"};
    }
    if (kv::deletes_counter(add, sum)) {
      item.reset();
      return Status::ok();
    }
    next.value = sum.value.view();
  }
  item = std::move(next);
  return Status::ok();
}

class Run final : public OptimisticTransaction {
 public:
  /// `asked` is what has led to `known`.
  Run(Keyspace& keys, Consistency consistency, keyspace::RefreshRequest asked, Refreshed known,
      bool may_rerun)
      : keys_(keys),
        calls_(keys),
        consistency_(consistency),
        asked_(std::move(asked)),
        may_rerun_(may_rerun),
        known_(std::move(known)) {}
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;
  ~Run() override {
    if (known_.is_reserved) calls_.release(asked_.reservation->id, asked_.selectors);
  }

  Result<std::vector<Item>> get_many(const std::vector<std::string>& keys) override {
    std::set<std::string> unknown;
    for (const std::string& key : keys) {
      MR_RETURN_IF_ERROR(check_key(key));
      const auto own = writes_.find(key);
      const bool is_replaced = own != writes_.end() && !depends_on_old_item(own->second.front());
      if (!is_replaced && !reads_.knows(key)) unknown.insert(key);
    }
    MR_RETURN_IF_ERROR(fetch(unknown));
    std::vector<Item> items;
    for (const std::string& key : keys) {
      items.push_back(reads_.item(key));
      MR_RETURN_IF_ERROR(apply_writes(key, /*keys_only=*/false, items.back()));
    }
    return items;
  }

  Result<std::vector<KeyValue>> scan(const KeySpan& span,
                                     const TransactionScanOptions& options) override {
    MR_RETURN_IF_ERROR(check_span(span));
    if (options.limit == 0) {
      return Status(StatusCode::kInvalidArgument, "the limit of a scan must be at least 1");
    }
    TransactionScanOptions needed = options;
    KeySpan rest = closed(span);
    if (rest.start < rest.end && may_delete_at_zero(rest)) needed.keys_only = false;
    std::vector<KeyValue> items;
    while (rest.start < rest.end && items.size() < options.limit) {
      MR_RETURN_IF_ERROR(scan_page(needed, rest, items));
    }
    if (needed.keys_only != options.keys_only) {
      for (KeyValue& item : items) item.value.clear();
    }
    return items;
  }

  void require(const KeyLock& lock) override {
    KeyCondition held = lock.condition();
    if (std::ranges::count(locks_, held.value, &KeyCondition::value) == 0) {
      locks_.push_back(std::move(held));
    }
  }

  /// Ends the run after the function has returned `status`. Nothing after a conflict.
  std::optional<Status> finish(Status status, std::string* retry_text,
                               const BeforeCommit& before_commit) {
    usage_.spans = reads_.spans();
    const bool has_writes = !writes_.empty() || !appends_.empty();
    usage_.writes = status && has_writes;
    if (reads_.is_stale()) return std::nullopt;
    const bool is_one_read = has_used_known_ ? known_.is_consistent && requests_ == 0
                                             : requests_ == 1 && reads_.spans().empty();
    if (is_one_read && !is_local() && status && !has_writes && locks_.empty()) return status;
    KeyTransaction commit{reads_.conditions()};
    commit.conditions.insert(commit.conditions.end(), locks_.begin(), locks_.end());
    if (commit.conditions.size() > limits::kTransactionItemsMax) {
      note_refusal(too_many_items());
      return too_many_items();
    }
    if (status) status = add_writes(commit);
    // The error may come from reads that never held at the same time, so they are still compared.
    if (!status) commit.then.clear();
    if (commit.conditions.empty() && commit.then.empty()) return status;

    const auto result =
        commit.then.empty() ? validate(commit) : send(commit, retry_text, before_commit);
    if (!result) return result.status();
    if (result->succeeded) return status;
    if (Status held = check_locks(); !held) return held;
    return std::nullopt;
  }

  /// True if finish() has returned an error that may only be due to a stale local read, for example
  /// one that has led the function to too many keys. Nothing was written.
  bool may_be_misled() const { return may_be_misled_; }
  Usage take_usage() { return std::move(usage_); }
  /// How long it has waited for the cluster.
  int64_t waited_ms() const { return waited_ms_; }

 private:
  template <class Request>
  auto timed(Request request) {
    const RetryTimer timer(0);
    auto result = request();
    waited_ms_ += timer.passed_ms();
    return result;
  }

  bool is_local() const { return consistency_ == Consistency::kLocal; }

  /// `status` has ended the run before its reads were compared.
  void note_refusal(const Status& status) {
    may_be_misled_ = is_local() && (status.code() == StatusCode::kInvalidArgument ||
                                    status.code() == StatusCode::kTooLarge);
  }

  void write(KeyOperation operation) override {
    // An append is not part of the usage, because reserving the log would make its writers queue.
    if (operation.kind == Kind::kAppend) return appends_.push_back(std::move(operation));
    Usage::Key& use = usage_.keys[operation.key];
    (changes_counter(operation) ? use.is_added_to : use.is_written) = true;
    std::vector<KeyOperation>& own = writes_[operation.key];
    // A bound is a condition of the commit, even if the key is overwritten afterwards.
    if (!depends_on_old_item(operation) && std::ranges::none_of(own, has_bound)) own.clear();
    own.push_back(std::move(operation));
  }

  auto writes_in(const KeySpan& span) const {
    // Clang 14 cannot compile std::ranges::subrange.
    struct Between {
      decltype(writes_)::const_iterator first;
      decltype(writes_)::const_iterator last;
      auto begin() const { return first; }
      auto end() const { return last; }
    };
    return Between{writes_.lower_bound(span.start), writes_.lower_bound(span.end)};
  }

  /// Only its value tells whether such a key still exists.
  bool may_delete_at_zero(const KeySpan& span) const {
    const auto deletes = [](const KeyOperation& write) { return write.rules.delete_at_zero; };
    for (const auto& [key, own] : writes_in(span)) {
      if (std::ranges::any_of(own, deletes)) return true;
    }
    return false;
  }

  Status apply_writes(const std::string& key, bool keys_only, Item& item) const {
    const auto own = writes_.find(key);
    if (own == writes_.end()) return Status::ok();
    for (const KeyOperation& each : own->second)
      MR_RETURN_IF_ERROR(apply_write(each, keys_only, item));
    return Status::ok();
  }

  Status check_reads() const {
    if (reads_.is_stale()) {
      return {StatusCode::kConflict, "a key has changed since the transaction read it"};
    }
    return reads_.size() > limits::kTransactionItemsMax ? too_many_items() : Status::ok();
  }

  Status fetch(const std::set<std::string>& wanted) {
    if (wanted.size() > limits::kTransactionItemsMax) return too_many_items();
    std::vector<std::string> keys;
    for (const std::string& key : wanted) {
      usage_.keys[key].is_read = true;
      if (known_.state.knows(key)) {
        has_used_known_ = true;
        reads_.add_key(key, known_.state.item(key));
      } else {
        keys.push_back(key);
      }
    }
    if (keys.empty()) return check_reads();
    ++requests_;
    auto items = timed([&] { return read_keys(keys); });
    if (!items) return items.status();
    for (size_t i = 0; i < keys.size(); ++i) reads_.add_key(keys[i], std::move((*items)[i]));
    return check_reads();
  }

  /// Only a transaction can read several keys with one request, and it is always linearizable.
  Result<std::vector<Item>> read_keys(const std::vector<std::string>& keys) const {
    if (!is_local() || keys.size() > 1) return keys_.get_many(keys);
    Result<Item> item = keys_.get(keys.front(), consistency_);
    if (!item) return item.status();
    std::vector<Item> items;
    items.push_back(std::move(*item));
    return items;
  }

  Result<KeyPage> fetch_page(const KeySpan& span, const KeyScanOptions& options) {
    usage_.scans_values = usage_.scans_values || !options.keys_only;
    if (auto page = known_.state.page(span, options.reverse, options.keys_only)) {
      has_used_known_ = true;
      return std::move(*page);
    }
    ++requests_;
    return timed([&] { return keys_.scan(span, options); });
  }

  /// Appends the next page to `items`, and removes the part that it has read from `rest`.
  Status scan_page(const TransactionScanOptions& options, KeySpan& rest,
                   std::vector<KeyValue>& items) {
    const size_t wanted = std::min(options.limit - items.size(), limits::kTransactionItemsMax);
    size_t erased = 0;
    for (const auto& [key, own] : writes_in(rest))
      erased += own.back().kind == Kind::kErase ? 1 : 0;
    auto page = fetch_page(rest, {std::min(wanted + erased, limits::kTransactionItemsMax),
                                  options.reverse, options.keys_only, consistency_});
    if (!page) return page.status();
    KeySpan read = rest;
    if (const std::optional<KeySpan>& unread = page->rest) {
      read = options.reverse ? KeySpan{unread->end, rest.end} : KeySpan{rest.start, unread->start};
    }

    const std::vector<std::string> keys = visible_keys(read, page->items, options.reverse);
    const size_t taken = std::min(keys.size(), options.limit - items.size());
    if (items.size() + taken == options.limit) {
      const std::string& last = keys[taken - 1];
      read = options.reverse ? KeySpan{last, read.end} : KeySpan{read.start, last + '\0'};
      std::erase_if(page->items, [&](const KeyValue& item) {
        return item.key < read.start || item.key >= read.end;
      });
    }
    rest = options.reverse ? KeySpan{rest.start, read.start} : KeySpan{read.end, rest.end};
    reads_.add_span(std::move(read), std::move(page->items), !options.keys_only);
    MR_RETURN_IF_ERROR(check_reads());

    for (size_t i = 0; i < taken; ++i) {
      Item item = reads_.item(keys[i]);
      if (item && options.keys_only) item->value.clear();
      MR_RETURN_IF_ERROR(apply_writes(keys[i], options.keys_only, item));
      if (item) items.push_back(std::move(*item));
    }
    return Status::ok();
  }

  /// The keys that the span has after the writes of this run.
  std::vector<std::string> visible_keys(const KeySpan& span, const std::vector<KeyValue>& stored,
                                        bool reverse) const {
    std::set<std::string> keys;
    for (const KeyValue& item : stored) keys.insert(item.key);
    for (const auto& [key, own] : writes_in(span)) {
      if (own.back().kind == Kind::kErase) {
        keys.erase(key);
      } else {
        keys.insert(key);
      }
    }
    if (reverse) return {keys.rbegin(), keys.rend()};
    return {keys.begin(), keys.end()};
  }

  Status add_writes(KeyTransaction& commit) {
    for (auto& [key, own] : writes_) {
      // A key that a scan has found missing has no comparison, which keep_ttl needs to create it.
      if (reads_.knows(key) && !reads_.item(key)) own.front().keep_ttl = false;
      std::ranges::move(own, std::back_inserter(commit.then));
    }
    std::ranges::move(appends_, std::back_inserter(commit.then));
    if (commit.conditions.size() + commit.then.size() > limits::kTransactionItemsMax) {
      return too_many_items();
    }
    LogTails tails;
    return transaction_of(commit, tails).status();
  }

  Result<KeyTransactionResult> validate(const KeyTransaction& comparisons) {
    auto result = keys_.transact(comparisons);
    note_refusal(result.status());
    return result;
  }

  Result<KeyTransactionResult> send(KeyTransaction& given, std::string* retry_text,
                                    const BeforeCommit& before_commit) {
    const auto cluster = calls_.facts();
    if (!cluster) return cluster.status();
    given.idempotency_key = random_id();
    LogTails tails;
    kv::Transaction commit = *transaction_of(given, tails);  // add_writes() has checked it.
    hide_sums(commit);
    // The marks come before the retry text, which passes them on to every later attempt.
    calls_.mark_contested(commit);
    if (before_commit) {
      if (cluster->now == 0) {
        return Status(StatusCode::kUnsupported, "a retry text needs all nodes to be upgraded");
      }
      MR_RETURN_IF_ERROR(before_commit(encode_retry_text(commit, cluster->now, cluster->id)));
    }
    const uint64_t reservation = known_.is_reserved ? asked_.reservation->id : 0;
    auto result =
        timed([&] { return calls_.commit(commit, cluster->now, reservation, may_rerun_); });
    note_refusal(result.status());
    if (result.status().code() == StatusCode::kUnknownOutcome && retry_text && cluster->now != 0) {
      *retry_text = encode_retry_text(commit, cluster->now, cluster->id);
    }
    if (result && result->succeeded && usage_.has_all(asked_.selectors)) known_.is_reserved = false;
    return result;
  }

  Status check_locks() {
    if (locks_.empty()) return Status::ok();
    const auto result = keys_.transact({locks_});
    if (!result || result->succeeded) return result.status();
    may_be_misled_ = is_local();
    return {StatusCode::kConflict,
            "a lock that the transaction requires is no longer held; nothing was changed"};
  }

  Keyspace& keys_;
  const TransactionCalls calls_;
  const Consistency consistency_;
  const keyspace::RefreshRequest asked_;
  const bool may_rerun_;  ///< See Caller.
  Refreshed known_;  ///< Its `is_reserved` is cleared when the commit has ended the reservation.
  bool has_used_known_ = false;
  bool may_be_misled_ = false;
  size_t requests_ = 0;
  int64_t waited_ms_ = 0;
  Usage usage_;
  ReadSet reads_;
  std::map<std::string, std::vector<KeyOperation>> writes_;  ///< In order; never an empty list.
  std::vector<KeyOperation> appends_;
  std::vector<KeyCondition> locks_;
};

}  // namespace
}  // namespace library

Result<std::optional<KeyValue>> OptimisticTransaction::get(std::string_view key) {
  auto items = get_many({std::string(key)});
  if (!items) return items.status();
  return std::move(items->front());
}

void OptimisticTransaction::put(std::string_view key, std::string_view value,
                                const TransactionPutOptions& options) {
  write({.kind = KeyOperation::Kind::kPut,
         .key = std::string(key),
         .value = std::string(value),
         .ttl_seconds = options.ttl_seconds,
         .keep_ttl = options.keep_ttl});
}

void OptimisticTransaction::erase(std::string_view key) {
  write(KeyOperation::erase(std::string(key)));
}

void OptimisticTransaction::add(std::string_view key, int64_t by, uint32_t ttl_seconds,
                                const CounterRules& rules) {
  KeyOperation add = KeyOperation::add(std::string(key), by, rules);
  add.ttl_seconds = ttl_seconds;
  write(std::move(add));
}

void OptimisticTransaction::max(std::string_view key, int64_t to) {
  write(KeyOperation::max(std::string(key), to));
}

void OptimisticTransaction::append(std::string_view prefix, std::string_view value,
                                   uint32_t ttl_seconds) {
  KeyOperation append = KeyOperation::append(std::string(prefix), std::string(value));
  append.ttl_seconds = ttl_seconds;
  write(std::move(append));
}

Status run_transaction(Keyspace& keys, const library::Function& function,
                       const TransactionOptions& options) {
  return run_transaction(keys, function, nullptr, options);
}

Status run_transaction(Keyspace& keys, const library::Function& function,
                       const library::BeforeCommit& before_commit,
                       const TransactionOptions& options) {
  if (options.retry_text) options.retry_text->clear();
  const library::TransactionCalls calls(keys);
  library::RetryTimer timer(options.timeout_ms);
  library::Contention contention;
  std::optional<keyspace::RefreshRequest> asked;
  library::Refreshed known;
  Consistency consistency = options.local ? Consistency::kLocal : Consistency::kLinearizable;
  for (;;) {
    {
      const int64_t began_ms = timer.passed_ms();
      library::Run run(keys, std::exchange(consistency, Consistency::kLinearizable),
                       std::exchange(asked, {}).value_or(keyspace::RefreshRequest()),
                       std::exchange(known, {}),
                       contention.conflicts() == 0 && timer.left_ms() > 0);
      auto status = run.finish(function(run), options.retry_text, before_commit);
      if (run.may_be_misled()) continue;
      if (status) return std::move(*status);
      const int64_t age_ms = timer.passed_ms();
      asked = contention.after(run.take_usage(), age_ms - began_ms - run.waited_ms(), age_ms);
    }
    if (timer.left_ms() == 0) {
      return {
          StatusCode::kUnavailable,
          "others changed the keys in all " + std::to_string(contention.conflicts()) +
              " runs of the transaction: try again, raise timeout_ms, or use add for a counter"};
    }
    Result<library::Refreshed> refreshed =
        asked ? calls.refresh(*asked) : Status(StatusCode::kNotFound, "nothing is stable");
    if (refreshed) known = std::move(*refreshed);
    if (known.is_reserved || known.is_consistent || (refreshed && !asked->reservation)) continue;
    known = {};
    timer.pause();
  }
}

}  // namespace multiraft
