#include "sharing_clients.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coverage.h"
#include "base/span.h"
#include "kv/counter.h"
#include "random_time.h"
#include "requests.h"

namespace multiraft::sim {
namespace {

using SharedOperation = kv::Operation::Kind;

constexpr uint64_t kSharingBursts = 12;
constexpr int kCommitAttemptsMax = 6;
constexpr int64_t kAmountMax = int64_t{1} << 48;

kv::OperationResult result_of_row(SharedBytes value, kv::Revision revision) {
  return {.found = true, .revision = revision, .value = std::move(value)};
}

}  // namespace

/// One transaction with its retries.
struct SharingClients::Commit {
  MomentJudge::Call call;
  int64_t called_ns = 0;
  Done done;
  uint64_t node = 0;
  uint64_t reservation = 0;
  bool may_rerun = false;
  uint64_t first_attempt_ms = 0;  ///< 0: it is not retried.
  int attempts = 0;
  bool may_be_applied = false;
};

struct SharingClients::Loop {
  int64_t function_ns = 0;
  uint64_t runs_max = 0;
  Done done;
  env::MonotonicTime began;
  uint64_t runs = 0;
  uint32_t hold_ms = 0;
  keyspace::RefreshRequest request{};
};

SharingClients::SharingClients(Machines& machines, SerialJudge& serial)
    : machines_(machines),
      serial_(serial),
      random_(machines.settings().seed ^ 0x54a2ed),
      calls_(machines, random_) {
  const uint64_t last = machines.settings().range_keys - 1;
  for (const uint64_t index : {uint64_t{0}, last}) {
    const std::string key = "k" + std::to_string(index);
    items_.push_back(key + '=');
    places_.push_back(key + '?');
    counters_.push_back(key + SerialJudge::kCounterSuffix);  // The bookings have them too.
  }
  if (last > 1) items_.insert(items_.begin() + 1, "k" + std::to_string(last / 2) + '=');
  for (const auto* keys : {&items_, &places_, &counters_}) {
    all_keys_.insert(all_keys_.end(), keys->begin(), keys->end());
  }
}

void SharingClients::begin() {
  const Settings& settings = machines_.settings();
  for (uint64_t i = 0; settings.sharing && i < kSharingBursts; ++i) {
    pause(draw_elections(random_, settings, static_cast<double>(settings.chaos_elections)),
          [this] { burst(); });
  }
}

void SharingClients::burst(uint64_t node) {
  for (uint64_t left = random_.between(3, 7); left > 0; --left) {
    pause(draw_ns(random_, 0, 2 * env::kMillisecond), [this, node] {
      const Done ignore = [](Result) {};
      const uint64_t kind = random_.below(12);
      const bool draws_bounds = !machines_.settings().upgrades && !machines_.settings().history;
      node_ = node;
      if (kind < 3) add(any_of(counters_), ignore, kind > 0 && draws_bounds);
      if (kind == 3) move(ignore);
      if (kind == 4 || kind == 5) update(ignore);
      if (kind == 6 || kind == 7) audit(ignore);
      if (kind == 8 || kind == 9) read(any_of(counters_), ignore);
      if (kind == 10) refresh(ignore);
      if (kind == 11) transact(draw_ns(random_, 0, 2 * env::kMillisecond), 4, ignore);
      node_ = 0;
    });
  }
}

void SharingClients::pause(int64_t ns, std::function<void()> then) {
  ++open_;
  machines_.later(ns, [this, then = std::move(then)] {
    --open_;
    then();
  });
}

// -- Transactions.

/// The amounts are so far apart that neither an amount nor a sum occurs twice.
kv::Operation SharingClients::add_to(const std::string& counter) {
  const auto amount = static_cast<int64_t>(random_.between(1, kAmountMax));
  return {.kind = SharedOperation::kAdd,
          .key = counter,
          .ttl_seconds = counter == expiring_counter() ? 1U : 0U,
          .by = random_.chance(0.5) ? amount : -amount,
          .hides_sum = true};
}

kv::Compare SharingClients::compare_with_truth(const std::string& key, bool is_stale) {
  const KeySpace::Versions& all = truth().versions(key);
  const size_t known = all.size() - (is_stale && !all.empty() ? 1 : 0);
  if (known == 0 || !all[known - 1].value) return {kv::Compare::Kind::kAbsent, key};
  if (random_.chance(0.1)) return {kv::Compare::Kind::kExists, key};
  return {kv::Compare::Kind::kRevision, key, all[known - 1].etag};
}

kv::Compare SharingClients::count_of_truth() {
  const std::string& start = random_.chance(0.5) ? places_.front() : counters_.front();
  const std::string_view end = random_.chance(0.5) ? std::string_view(items_.back()) : "l";
  const auto keys = std::ranges::count_if(truth().keys(start, std::string(end)),
                                          [this](const auto& key) { return truth().exists(key); });
  return kv::count_compare(start, end, static_cast<uint64_t>(keys));
}

void SharingClients::add(const std::string& counter, Done done, bool has_bounds) {
  const std::string value = new_value();
  kv::Transaction transaction;
  if (random_.chance(0.1)) transaction.compares.push_back(count_of_truth());
  if (random_.chance(0.5)) transaction.then.push_back({SharedOperation::kGet, any_of(items_)});
  if (random_.chance(0.3)) {
    transaction.then.push_back({SharedOperation::kPut, any_of(items_), value});
  }
  transaction.then.push_back(add_to(counter));
  if (has_bounds) transaction.then.back().rule = {.at_least = -kAmountMax, .at_most = kAmountMax};
  if (const std::string& other = any_of(counters_); other != counter && random_.chance(0.5)) {
    transaction.then.push_back(add_to(other));
  }
  send(transaction, std::move(done));
}

void SharingClients::move(Done done) {
  const std::string value = new_value();
  kv::Transaction transaction;
  transaction.then = {{SharedOperation::kPut, places_[moves_ % 2], value},
                      {SharedOperation::kDelete, places_[(moves_ + 1) % 2]}};
  ++moves_;
  if (random_.chance(0.5)) std::swap(transaction.then[0], transaction.then[1]);
  send(transaction, std::move(done));
}

void SharingClients::update(Done done) {
  std::vector<std::string> values;
  values.reserve(items_.size());  // The transaction refers to them.
  kv::Transaction transaction;
  const size_t first = random_.below(items_.size());
  for (size_t i = 0; i < 2; ++i) {
    const std::string& key = items_[(first + i) % items_.size()];
    transaction.compares.push_back(compare_with_truth(key, random_.chance(0.15)));
    if (i == 0 && random_.chance(0.3)) continue;  // A read that only its lock protects.
    transaction.then.push_back({SharedOperation::kPut, key, values.emplace_back(new_value())});
  }
  if (random_.chance(0.15)) {
    transaction.compares.push_back(compare_with_truth(any_of(counters_), random_.chance(0.3)));
  }
  if (random_.chance(0.3)) transaction.then.push_back(add_to(any_of(counters_)));
  for (uint64_t gets = random_.chance(0.25) ? 2 : 0; gets > 0; --gets) {
    transaction.otherwise.push_back({SharedOperation::kGet, any_of(all_keys_)});
  }
  const bool may_rerun = transaction.otherwise.empty() && random_.chance(0.3);
  send(transaction, std::move(done), 0, may_rerun);
}

void SharingClients::audit(Done done) {
  kv::Transaction transaction;
  const uint64_t kind = random_.below(4);
  for (const std::string& key : kind < 2 ? places_ : kind == 2 ? items_ : all_keys_) {
    if (kind == 3 && !transaction.then.empty() && random_.chance(0.5)) continue;
    transaction.then.push_back({SharedOperation::kGet, key});
  }
  if (random_.chance(0.1)) transaction.compares.push_back(count_of_truth());
  if (random_.chance(0.15)) {
    transaction.compares.push_back(compare_with_truth(any_of(all_keys_), random_.chance(0.5)));
    if (random_.chance(0.5)) transaction.otherwise = transaction.then;
  }
  send(transaction, std::move(done));
}

void SharingClients::put_both(const std::string& home, const std::string& other, uint64_t node,
                              Done done) {
  const std::string values[] = {new_value(), new_value()};
  kv::Transaction transaction;
  transaction.then = {{SharedOperation::kPut, home, values[0]},
                      {SharedOperation::kPut, other, values[1]}};
  transaction.token = values[0];
  node_ = node;
  send(transaction, std::move(done));
  node_ = 0;
}

void SharingClients::send(kv::Transaction transaction, Done done, uint64_t reservation,
                          bool may_rerun) {
  const std::string token = new_value();
  if (transaction.writes() && random_.chance(0.8)) transaction.token = token;
  attempt(std::make_shared<Commit>(Commit{{kv::encode_transaction(transaction), truth().moment()},
                                          machines_.now().ns,
                                          std::move(done),
                                          node_,
                                          reservation,
                                          may_rerun}));
}

void SharingClients::attempt(const std::shared_ptr<Commit>& commit) {
  ++open_;
  const auto begin = [commit](keyspace::Router& router, auto done) {
    const keyspace::ClientCommand command(commit->call.transaction);
    const kv::Transaction& transaction = command.view()->transaction;
    if (commit->attempts++ == 0 && !transaction.token.empty()) {
      commit->first_attempt_ms = router.time_for_retries_ms();
    }
    Caller caller = router.local_caller();
    caller.first_attempt_ms = commit->first_attempt_ms;
    caller.reservation = commit->reservation;
    caller.may_rerun = commit->may_rerun;
    router.transact(caller, transaction, std::move(done));
  };
  calls_.call<service::WriteAnswer>(
      begin,
      [this, commit](const auto& reply) {
        --open_;
        answered(commit, reply);
      },
      std::exchange(commit->node, 0));
}

void SharingClients::answered(const std::shared_ptr<Commit>& commit,
                              const keyspace::Routed<service::WriteAnswer>& reply) {
  MomentJudge::Call& call = commit->call;
  if (call.outcome) {
    if (!reply.is_ok()) return;
    const kv::Outcome& again = reply.value().outcome;
    MR_COVERAGE("sim: a transaction is retried after its response");
    if (again.succeeded == call.outcome->succeeded && again.results == call.outcome->results)
      return;
    return machines_.violate("TWICE: the retry of a transaction gets another response");
  }
  if (!reply.is_ok()) {
    last_error_ = reply.error().detail;
    machines_.say(0, "a transaction on shared keys fails: " + last_error_);
    const bool is_in_doubt = leaves_doubt(reply.error());
    commit->may_be_applied = commit->may_be_applied || is_in_doubt;
    if (is_in_doubt && commit->first_attempt_ms != 0 && commit->attempts < kCommitAttemptsMax) {
      return pause(machines_.settings().heartbeat_ns, [this, commit] { attempt(commit); });
    }
    call.is_refused = !commit->may_be_applied;
    record(call, commit->called_ns);
    return commit->done(Result::kError);
  }
  if (const auto failure = kv::operation_failure_of(reply.value().outcome);
      failure && failure->cause == kv::OperationFailure::Cause::kOutOfBounds) {
    MR_COVERAGE("sim: an add crosses its bound");
    call.is_refused = call.has_crossed_bound = true;
    call.returned = truth().moment();
    record(call, commit->called_ns);
    return commit->done(Result::kConflict);
  }
  if (const kv::ResultCode code = reply.value().outcome.code; code != kv::ResultCode::kApplied) {
    return machines_.violate("WRONG: a transaction on shared keys ends with " +
                             std::string(kv::result_code_name(static_cast<uint64_t>(code))));
  }
  call.outcome = reply.value().outcome;
  call.returned = truth().moment();
  // Such a failure only promises that nothing was applied.
  call.is_refused = commit->may_rerun && !call.outcome->succeeded;
  record(call, commit->called_ns);
  // The response may have been lost. By now the transaction itself may have made its comparisons
  // false, or another one may have made them true.
  if (commit->first_attempt_ms != 0 && random_.chance(0.2)) {
    pause(draw_ns(random_, 0, 5 * env::kMillisecond), [this, commit] { attempt(commit); });
  }
  commit->done(call.outcome->succeeded ? Result::kSucceeded : Result::kConflict);
}

void SharingClients::record(const MomentJudge::Call& call, int64_t called_ns) {
  moments_.add(call);
  if (call.is_refused) return;
  const keyspace::ClientCommand command(call.transaction);
  const kv::Transaction& transaction = command.view()->transaction;
  const std::optional<kv::Outcome>& outcome = call.outcome;
  const auto& branch = !outcome || outcome->succeeded ? transaction.then : transaction.otherwise;
  if (outcome && outcome->results.size() != branch.size()) {
    return machines_.violate("WRONG: the results of a transaction do not match its operations");
  }
  SerialJudge::Event event{called_ns, outcome ? machines_.now().ns : SerialJudge::kUnknown};
  for (size_t i = 0; i < branch.size(); ++i) {
    const kv::Operation& operation = branch[i];
    const std::string key(operation.key);
    if (operation.kind == SharedOperation::kPut) event.writes.emplace_back(key, operation.value);
    if (operation.kind == SharedOperation::kAdd) {
      const bool has_sum = outcome && !operation.hides_sum;
      event.adds.push_back({key, operation.by,
                            has_sum ? std::string(outcome->results[i].value.view()) : "",
                            operation.hides_sum});
    }
    if (operation.kind == SharedOperation::kGet && outcome && outcome->results[i].found) {
      event.reads.emplace_back(key, outcome->results[i].value.view());
    }
  }
  serial_.add(std::move(event));
}

// -- Reads of one key.

void SharingClients::read(const std::string& key, Done done) {
  kv::Transaction get;
  get.then.push_back({SharedOperation::kGet, key});
  const auto take = [this, done = std::move(done), called_ns = machines_.now().ns,
                     call = MomentJudge::Call{kv::encode_transaction(get), truth().moment()}](
                        const service::Error* error, const kv::OperationResult& result) {
    --open_;
    if (error != nullptr) {
      last_error_ = error->detail;
      return done(Result::kError);
    }
    const kv::Outcome outcome{.revision = {}, .succeeded = true, .results = {result}};
    record({call.transaction, call.called, truth().moment(), outcome}, called_ns);
    done(Result::kSucceeded);
  };
  ++open_;
  const service::ReadOptions options =
      random_.chance(0.7) ? service::Consistency::kLinearizable : service::Consistency::kLease;
  if (random_.chance(0.7)) {
    return calls_.call<service::ReadAnswer>(
        [key, options](keyspace::Router& router, auto reply) {
          router.read(router.local_caller(), key, options, std::move(reply));
        },
        [take](const auto& reply) {
          if (!reply.is_ok()) return take(&reply.error(), {});
          const service::ReadAnswer& row = reply.value();
          take(nullptr,
               row.value ? result_of_row(*row.value, row.revision) : kv::OperationResult());
        });
  }
  // A page that ends right after the key begins with it in both directions.
  const service::ScanQuery query{key, key_after(key), 2, /*reverse=*/random_.chance(0.3)};
  calls_.call<service::ScanAnswer>(
      [query, options](keyspace::Router& router, auto reply) {
        router.scan(router.local_caller(), query, options, std::move(reply));
      },
      [take](const auto& reply) {
        if (!reply.is_ok()) return take(&reply.error(), {});
        const auto& rows = reply.value().page.items;
        take(nullptr,
             rows.empty() ? kv::OperationResult() : result_of_row(rows[0].value, rows[0].revision));
      });
}

// -- Refreshes and reservations.

void SharingClients::refresh(Done done) {
  keyspace::RefreshRequest request{{}, /*is_consistent=*/random_.chance(0.8)};
  if (random_.chance(0.4)) {
    request.reservation = {++numbers_, static_cast<uint32_t>(random_.between(1, 100))};
  }
  constexpr kv::LockMode kModes[] = {kv::LockMode::kRead, kv::LockMode::kRead, kv::LockMode::kWrite,
                                     kv::LockMode::kAdd};
  for (const std::string& key : all_keys_) {
    if (!request.selectors.empty() && random_.chance(0.5)) continue;
    request.selectors.push_back({key, {}, 1, kv::Selector::kWholeValues, kModes[random_.below(4)]});
  }
  if (random_.chance(0.4)) {
    request.selectors.push_back({places_.front(), key_after(places_.back()), kv::Selector::kKeysMax,
                                 kv::Selector::kWholeValues, kModes[random_.below(3)]});
  }
  send_refresh(request, [this, request, done = std::move(done)](const auto* answer) {
    if (random_.chance(0.7)) {
      release(request);
    } else if (answer != nullptr && answer->is_reserved) {
      MR_COVERAGE("sim: a client vanishes with its reservation");
    }
    done(answer != nullptr ? Result::kSucceeded : Result::kError);
  });
}

void SharingClients::send_refresh(const keyspace::RefreshRequest& request, Refreshed done) {
  ++open_;
  calls_.call<keyspace::RefreshAnswer>(
      [request](keyspace::Router& router, auto reply) {
        router.refresh(router.local_caller(), request, std::move(reply));
      },
      [this, called = truth().moment(), called_ns = machines_.now().ns,
       done = std::move(done)](const auto& reply) {
        --open_;
        if (!reply.is_ok()) {
          last_error_ = reply.error().detail;
          return done(nullptr);
        }
        if (!reply.value().rows.empty()) record_refresh(reply.value(), called, called_ns);
        done(&reply.value());
      });
}

/// A consistent refresh is like a transaction that gets its keys and counts its spans.
void SharingClients::record_refresh(const keyspace::RefreshAnswer& answer, uint64_t called,
                                    int64_t called_ns) {
  kv::Transaction reads;
  kv::Outcome outcome{.revision = {}, .succeeded = true};
  for (size_t i = 0; i < answer.selectors.size(); ++i) {
    const kv::Selector& keys = answer.selectors[i];
    const kv::SelectedRows& rows = answer.rows.at(i);
    if (keys.is_span()) {
      reads.compares.push_back(kv::count_compare(keys.start, keys.span_end, rows.size()));
    } else if (rows.empty()) {
      reads.then.push_back({SharedOperation::kGet, keys.start});
      outcome.results.emplace_back();
    }
    for (const kv::SelectedRow& row : rows) {
      const std::string& key = keys.is_span() ? row.key : keys.start;
      reads.then.push_back({SharedOperation::kGet, key});
      outcome.results.push_back(result_of_row(row.value, row.revision));
      machines_.violate(truth().shown(key, {}, {std::string(row.value.view()), row.revision}));
    }
  }
  if (!answer.is_consistent) return;
  MR_COVERAGE("sim: a refresh is consistent");
  record({kv::encode_transaction(reads), called, truth().moment(), outcome}, called_ns);
}

void SharingClients::release(const keyspace::RefreshRequest& request) {
  if (!request.reservation) return;
  calls_.call<service::Done>(
      [request](keyspace::Router& router, auto reply) {
        router.release(router.local_caller(), request.reservation->id, request.selectors,
                       std::move(reply));
      },
      [](const auto&) {});
}

// -- The loop of `transact`, as clients/README.md specifies it.

void SharingClients::transact(int64_t function_ns, uint64_t runs_max, Done done) {
  const auto loop =
      std::make_shared<Loop>(Loop{function_ns, runs_max, std::move(done), machines_.now()});
  loop->request.is_consistent = false;
  for (const std::string& key : items_) {
    loop->request.selectors.push_back(
        {key, {}, 1, kv::Selector::kWholeValues, kv::LockMode::kWrite});
  }
  begin_run(loop);
}

void SharingClients::begin_run(const std::shared_ptr<Loop>& loop) {
  constexpr uint64_t kConflictsBeforeReservation = 2;
  if (loop->runs++ >= kConflictsBeforeReservation) {
    const auto needed_ms = static_cast<uint32_t>(2 * loop->function_ns / env::kMillisecond + 50);
    loop->hold_ms =
        std::min(std::max(needed_ms, 2 * loop->hold_ms), service::Reservation::kHoldMsMax);
    loop->request.reservation = {
        ++numbers_, loop->hold_ms,
        static_cast<uint32_t>((machines_.now() - loop->began) / env::kMillisecond)};
  }
  send_refresh(loop->request, [this, loop](const keyspace::RefreshAnswer* answer) {
    if (answer == nullptr || answer->rows.empty()) return end_run(loop, Result::kError);
    pause(loop->function_ns, [this, loop, rows = answer->rows] {
      std::vector<std::string> values(items_.size());
      kv::Transaction commit;
      for (size_t i = 0; i < items_.size(); ++i) {
        commit.compares.push_back(
            rows[i].empty()
                ? kv::Compare{kv::Compare::Kind::kAbsent, items_[i]}
                : kv::Compare{kv::Compare::Kind::kRevision, items_[i], rows[i][0].revision});
        commit.then.push_back({SharedOperation::kPut, items_[i], values[i] = new_value()});
      }
      send(
          commit, [this, loop](Result result) { end_run(loop, result); },
          loop->request.reservation.value_or(service::Reservation()).id);
    });
  });
}

void SharingClients::end_run(const std::shared_ptr<Loop>& loop, Result result) {
  if (result != Result::kSucceeded) {
    release(loop->request);
  } else if (loop->request.reservation) {
    MR_COVERAGE("sim: a reserved run commits");
  }
  if (result == Result::kSucceeded || loop->runs == loop->runs_max) return loop->done(result);
  pause(result == Result::kError ? machines_.settings().heartbeat_ns : 0,
        [this, loop] { begin_run(loop); });
}

}  // namespace multiraft::sim
