// Checks the calls of multiraft::Keyspace, and passes them to the router of a worker.

#include "multiraft/keyspace.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/limits.h"
#include "base/span.h"
#include "env/posix/posix_clock.h"
#include "keyspace/router.h"
#include "kv/command.h"
#include "kv/counter.h"
#include "library/key_calls.h"
#include "library/key_reads.h"
#include "library/key_transaction.h"
#include "library/key_watch.h"
#include "library/routed_call.h"
#include "library/transaction_calls.h"

namespace multiraft {
namespace library {
namespace {

using keyspace::Router;

Status check_token(std::string_view token) {
  if (kv::valid_token(token)) return Status::ok();
  return invalid("an idempotency key may have " + std::to_string(limits::kIdempotencyKeyBytesMax) +
                 " bytes at most");
}

Result<kv::WriteOptions> write_options(std::string_view key, const KeyWriteOptions& given) {
  MR_RETURN_IF_ERROR(check_key(key));
  MR_RETURN_IF_ERROR(check_token(given.idempotency_key));
  if (!kv::valid_ttl(given.ttl_seconds)) {
    return invalid("ttl_seconds may be " + std::to_string(limits::kTtlSecondsMax) + " at most");
  }
  kv::WriteOptions options{{}, given.ttl_seconds, given.idempotency_key};
  if (given.if_revision) options.condition = condition_for(*given.if_revision);
  return options;
}

KeyResult result_of(const kv::OperationResult& result, const TtlClock& clock) {
  if (kv::is_hidden_sum(result)) return {};
  return {result.found, std::string(result.value.view()), result.revision.value,
          clock.left(result.expires_at)};
}

Result<kv::Outcome> outcome_of(Result<service::WriteAnswer> answer) {
  if (!answer) return answer.status();
  if (const auto failure = kv::operation_failure_of(answer->outcome)) {
    const service::Error error = keyspace::operation_error(*failure);
    return Status(error.code, error.detail);
  }
  MR_RETURN_IF_ERROR(status_of_code(answer->outcome.code));
  return std::move(answer->outcome);
}

Caller caller_of(const Router& router, uint64_t first_attempt) {
  Caller caller = router.local_caller();
  caller.first_attempt_ms = first_attempt;
  return caller;
}

Result<kv::Outcome> route_write(const Gate& gate, std::string_view key, const SharedBytes& command,
                                uint64_t first_attempt) {
  return outcome_of(route<service::WriteAnswer>(gate, kWrites, [&](Router& router, auto done) {
    router.write(caller_of(router, first_attempt), std::string(key), command, std::move(done));
  }));
}

/// kRun is the first attempt of a commit whose function runs again if it fails.
enum class Attempt : uint8_t { kFirst, kRun, kRetry };

Result<KeyTransactionResult> route_transaction(const Gate& gate, const kv::Transaction& transaction,
                                               uint64_t first_attempt, Attempt attempt,
                                               uint64_t reservation = 0) {
  TtlClock clock;
  auto answer = route<service::WriteAnswer>(
      gate, transaction.writes() ? kWrites : kReads, [&](Router& router, auto done) {
        Caller caller = caller_of(router, first_attempt);
        caller.reservation = reservation;
        caller.may_rerun = attempt == Attempt::kRun;
        router.transact(caller, transaction, clock.before(router, std::move(done)));
      });
  // That this attempt was refused says nothing about the earlier ones.
  if (!answer && attempt == Attempt::kRetry) {
    return Status(StatusCode::kUnknownOutcome, answer.status().message());
  }
  if (answer && answer->contested && *answer->contested < transaction.then.size()) {
    gate->contested_keys().forget_keys_of(transaction);
    gate->contested_keys().remember(transaction.then[*answer->contested].key, env::monotonic_now());
  }
  const auto outcome = outcome_of(std::move(answer));
  if (!outcome) return outcome.status();
  if (outcome->results.size() !=
      (outcome->succeeded ? transaction.then : transaction.otherwise).size()) {
    return Status(StatusCode::kUnknownOutcome, "the response to a transaction lacks results");
  }
  KeyTransactionResult result{outcome->succeeded, {}};
  for (const kv::OperationResult& each : outcome->results) {
    result.results.push_back(result_of(each, clock));
  }
  return result;
}

/// For the writes of one key that only a transaction can express.
Result<KeyResult> transact_one(Keyspace& keys, KeyOperation write, const KeyWriteOptions& options) {
  KeyTransaction transaction{.idempotency_key = options.idempotency_key,
                             .first_attempt = options.first_attempt};
  if (const std::optional<uint64_t> revision = options.if_revision) {
    using Kind = KeyCondition::Kind;
    transaction.conditions.push_back(
        {*revision == 0 ? Kind::kAbsent : Kind::kRevision, write.key, *revision});
  }
  write.ttl_seconds = options.ttl_seconds;
  write.keep_ttl = options.keep_ttl;
  transaction.then.push_back(std::move(write));
  Result<KeyTransactionResult> result = keys.transact(transaction);
  if (!result) return result.status();
  if (!result->succeeded) return status_of_code(kv::ResultCode::kConditionFailed);
  return std::move(result->results.front());
}

}  // namespace

Result<KeyTransactionResult> TransactionCalls::commit(const kv::Transaction& transaction,
                                                      uint64_t first_attempt, uint64_t reservation,
                                                      bool may_rerun) const {
  return route_transaction(gate_, transaction, first_attempt,
                           may_rerun ? Attempt::kRun : Attempt::kFirst, reservation);
}

}  // namespace library

Keyspace::Keyspace(NodeHost& host) {
  if (auto* embedded = dynamic_cast<library::HasKeyspace*>(&host))
    gate_ = embedded->keyspace_gate();
}

Result<uint64_t> Keyspace::now() const {
  return library::route<uint64_t>(gate_, library::kReads, [](keyspace::Router& router, auto done) {
    done({{router.time_for_retries_ms()}});
  });
}

Result<uint64_t> Keyspace::cluster_id() const {
  return library::route<uint64_t>(gate_, library::kReads, [](keyspace::Router& router, auto done) {
    done({{router.service().cluster().value}});
  });
}

Result<std::optional<KeyValue>> Keyspace::get(std::string_view key, Consistency consistency) const {
  return library::get_key(gate_, {consistency}, key);
}

Result<std::vector<std::optional<KeyValue>>> Keyspace::get_many(
    const std::vector<std::string>& keys) const {
  std::vector<std::optional<KeyValue>> items(keys.size());
  if (keys.empty()) return items;
  kv::Transaction reads;
  for (const std::string& key : keys) reads.then.push_back({kv::Operation::Kind::kGet, key});
  MR_RETURN_IF_ERROR(kv::check_limits(reads));
  auto read = library::route_transaction(gate_, reads, 0, library::Attempt::kFirst);
  if (!read) return read.status();
  for (size_t i = 0; i < read->results.size(); ++i) {
    KeyResult& each = read->results[i];
    if (each.found) items[i] = {keys[i], std::move(each.value), each.revision, each.ttl_seconds};
  }
  return items;
}

Result<uint64_t> Keyspace::put(std::string_view key, std::string_view value,
                               const KeyWriteOptions& options) {
  const Result<kv::WriteOptions> how = library::write_options(key, options);
  if (!how) return how.status();
  MR_RETURN_IF_ERROR(library::check_value(value));
  if (options.keep_ttl) {
    const auto result = library::transact_one(
        *this, KeyOperation::put(std::string(key), std::string(value)), options);
    if (!result) return result.status();
    return result->revision;
  }
  const auto outcome =
      library::route_write(gate_, key, kv::encode_put(key, value, *how), options.first_attempt);
  if (!outcome) return outcome.status();
  return outcome->revision.value;
}

Result<bool> Keyspace::erase(std::string_view key, const KeyWriteOptions& options) {
  const Result<kv::WriteOptions> how = library::write_options(key, options);
  if (!how) return how.status();
  if (how->ttl_seconds != 0) return library::invalid("only a put can have ttl_seconds");
  if (options.keep_ttl) return library::invalid("only a put can have keep_ttl");
  const auto outcome =
      library::route_write(gate_, key, kv::encode_delete(key, *how), options.first_attempt);
  if (!outcome) return outcome.status();
  return outcome->code == kv::ResultCode::kApplied;
}

Result<int64_t> Keyspace::add(std::string_view key, int64_t by, const KeyWriteOptions& options,
                              const CounterRules& rules) {
  const auto result =
      library::transact_one(*this, KeyOperation::add(std::string(key), by, rules), options);
  if (!result) return result.status();
  if (const auto sum = kv::parse_counter(result->value)) return *sum;
  return Status(StatusCode::kUnknownOutcome, "the response to an add contains no sum");
}

Status Keyspace::max(std::string_view key, int64_t to, const KeyWriteOptions& options) {
  return library::transact_one(*this, KeyOperation::max(std::string(key), to), options).status();
}

Result<std::string> Keyspace::append(std::string_view prefix, std::string_view value,
                                     const KeyWriteOptions& options) {
  if (options.if_revision || options.keep_ttl) {
    return library::invalid(
        "an append writes a new key, so it cannot have if_revision or keep_ttl");
  }
  MR_RETURN_IF_ERROR(library::check_value(value));
  auto result = library::transact_one(
      *this, KeyOperation::append(std::string(prefix), std::string(value)), options);
  if (!result) return result.status();
  return std::move(result->value);
}

Result<KeyTransactionResult> Keyspace::transact(const KeyTransaction& given) {
  if (given.conditions.empty() && given.then.empty() && given.otherwise.empty()) {
    return library::invalid("a transaction needs a condition or an operation");
  }
  MR_RETURN_IF_ERROR(library::check_token(given.idempotency_key));
  library::LogTails tails;
  Result<kv::Transaction> transaction = library::transaction_of(given, tails);
  if (!transaction) return transaction.status();
  // A program may retry with its own idempotency key at any time and on any node, and that retry
  // would get other marks.
  if (given.idempotency_key.empty()) library::TransactionCalls(*this).mark_contested(*transaction);
  return library::route_transaction(gate_, *transaction, given.first_attempt,
                                    library::Attempt::kFirst);
}

Result<KeyTransactionResult> Keyspace::retry(std::string_view retry_text) {
  if (!gate_) return library::no_keyspace();
  if (const auto saved = library::decode_retry_text(retry_text)) {
    const Result<uint64_t> cluster = cluster_id();
    if (!cluster || *cluster == 0) {
      return Status(StatusCode::kUnknownOutcome, "this node has stopped, or has not joined yet");
    }
    if (*cluster != saved->cluster_id) {
      return Status(StatusCode::kWrongNode, "the retry text is from another cluster");
    }
    const keyspace::ClientCommand command(saved->command);
    const kv::CommandView* view = command.view();
    if (view && view->kind == kv::CommandKind::kTransaction && view->transaction.writes() &&
        !view->transaction.token.empty()) {
      return library::route_transaction(gate_, view->transaction, saved->first_attempt,
                                        library::Attempt::kRetry);
    }
  }
  return library::invalid("the retry text is damaged, or does not come from run_transaction()");
}

Result<KeyPage> Keyspace::scan(const KeySpan& span, const KeyScanOptions& options) const {
  return library::scan_keys(gate_, {options.consistency}, span, options);
}

Result<uint64_t> Keyspace::count(const KeySpan& span, Consistency consistency) const {
  return library::count_keys(gate_, {consistency}, span);
}

Status Keyspace::erase_all(const KeySpan& span, const KeyEraseOptions& options) {
  MR_RETURN_IF_ERROR(library::check_token(options.idempotency_key));
  MR_RETURN_IF_ERROR(library::check_span(span));
  if (Span(span).is_all()) {
    return library::invalid(
        "an empty span or prefix would delete all keys; if you mean that, start it at one zero "
        "byte");
  }
  if (std::max(span.start.size(), span.end.size()) > limits::kKeyBytesMax) {
    return library::invalid("the start and end of a span may have at most 4 KiB each");
  }
  const auto answer = library::route<keyspace::EraseAnswer>(
      gate_, library::kWrites, [&](keyspace::Router& router, auto done) {
        router.erase(library::caller_of(router, options.first_attempt), span.start, span.end,
                     options.idempotency_key, std::move(done));
      });
  return answer ? library::status_of_code(answer->code) : answer.status();
}

Result<std::vector<Result<KeyResult>>> Keyspace::batch(
    const std::vector<KeyOperation>& operations) {
  if (!gate_) return library::no_keyspace();
  if (std::ranges::contains(operations, KeyOperation::Kind::kAppend, &KeyOperation::kind)) {
    return library::invalid("a batch cannot append: use append() or transact()");
  }
  kv::Transaction all;
  for (const KeyOperation& each : operations) all.then.push_back(library::operation_of(each));
  MR_RETURN_IF_ERROR(kv::check_limits(all));
  library::TtlClock clock;
  const auto answer = gate_->call<keyspace::BatchAnswer>(
      gate_->next_worker(), library::kWrites, [&](node::KvNode& node, uint32_t worker, auto done) {
        keyspace::Router& router = node.router(worker);
        router.batch(router.local_caller(), std::move(all.then),
                     clock.before(router, std::move(done)));
      });
  if (!answer) return answer.status();
  std::vector<Result<KeyResult>> results;
  for (const auto& each : answer->results) {
    if (const auto* error = std::get_if<service::Error>(&each)) {
      results.emplace_back(library::status_of_error(*error));
    } else {
      results.emplace_back(library::result_of(std::get<kv::OperationResult>(each), clock));
    }
  }
  return results;
}

Result<std::unique_ptr<KeyWatch>> Keyspace::watch(const KeySpan& span,
                                                  const KeyWatchPosition& from) const {
  if (!gate_) return library::no_keyspace();
  MR_RETURN_IF_ERROR(library::check_span(span));
  return library::open_watch(gate_, span, from);
}

Status Keyspace::split(std::string_view key) {
  MR_RETURN_IF_ERROR(library::check_key(key));
  return library::route<std::vector<service::KeyRange>>(
             gate_, library::kWrites,
             [&](keyspace::Router& router, auto done) {
               router.split(router.local_caller(), {std::string(key)}, /*sticky_seconds=*/0,
                            std::move(done));
             })
      .status();
}

Result<std::vector<Keyspace::Range>> Keyspace::ranges() const {
  if (!gate_) return library::no_keyspace();
  return gate_->call<std::vector<Range>>(
      gate_->next_worker(), library::kReads, [](node::KvNode& node, uint32_t, auto done) {
        std::vector<Range> ranges;
        node.node().controller().view()->ranges().for_each([&](const registry::RangeEntry& range) {
          ranges.push_back({range.group, {range.start, range.end}});
        });
        done(std::move(ranges));
      });
}

}  // namespace multiraft
