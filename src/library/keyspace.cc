// Checks the calls of multiraft::Keyspace, and passes them to the router of a worker. The calling
// thread waits for the answer, so the worker may refer to its arguments.

#include "multiraft/keyspace.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/limits.h"
#include "keyspace/router.h"
#include "kv/command.h"
#include "kv/counter.h"
#include "library/key_calls.h"
#include "library/key_watch.h"
#include "library/keyspace_gate.h"

namespace multiraft {
namespace library {
namespace {

using keyspace::Router;
using Gate = std::shared_ptr<KeyspaceGate>;

constexpr size_t kScanItemsMax = 10'000;
constexpr StatusCode kReads = StatusCode::kCancelled;
constexpr StatusCode kWrites = StatusCode::kUnknownOutcome;

Status invalid(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

Status no_keyspace() {
  return {StatusCode::kUnsupported, "the node runs without multiraft::Options::keyspace"};
}

Status check_span(const KeySpan& span) {
  // One byte more than a key: the span of the next page begins just after the last key.
  if (std::max(span.start.size(), span.end.size()) > limits::kKeyBytesMax + 1) {
    return invalid("the start and end of a span may have at most 4 KiB each");
  }
  if (!span.end.empty() && span.end <= span.start)
    return invalid("a span must end after its start");
  return Status::ok();
}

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

std::vector<kv::Operation> operations_of(const std::vector<KeyOperation>& given) {
  std::vector<kv::Operation> operations;
  for (const KeyOperation& each : given) {
    if (each.kind == KeyOperation::Kind::kPut) {
      operations.push_back({kv::Operation::Kind::kPut, each.key, each.value, each.ttl_seconds});
    } else if (each.kind == KeyOperation::Kind::kAdd) {
      operations.push_back({kv::Operation::Kind::kAdd, each.key, {}, each.ttl_seconds, each.by});
    } else {
      const bool reads = each.kind == KeyOperation::Kind::kGet;
      operations.push_back(
          {reads ? kv::Operation::Kind::kGet : kv::Operation::Kind::kDelete, each.key});
    }
  }
  return operations;
}

kv::Compare compare_of(const KeyCondition& condition) {
  using Kind = kv::Compare::Kind;
  switch (condition.kind) {
    case KeyCondition::Kind::kExists:
      return {Kind::kExists, condition.key};
    case KeyCondition::Kind::kAbsent:
      return {Kind::kAbsent, condition.key};
    case KeyCondition::Kind::kRevision:
      return {Kind::kRevision, condition.key, kv::Revision(condition.revision)};
    case KeyCondition::Kind::kValue:
      break;
  }
  return {Kind::kValue, condition.key, {}, condition.value};
}

KeyResult result_of(const kv::OperationResult& result) {
  return {result.found, std::string(result.value.view()), result.revision.value};
}

/// Calls `begin(router, done)` on a worker, and waits for the answer.
template <class Answer, class Begin>
Result<Answer> route(const Gate& gate, StatusCode if_interrupted, Begin begin) {
  if (!gate) return no_keyspace();
  return gate->call<Answer>(
      gate->next_worker(), if_interrupted, [&](node::KvNode& node, uint32_t worker, auto done) {
        begin(node.router(worker),
              [done = std::move(done)](keyspace::Routed<Answer> reply) mutable {
                if (!reply.is_ok()) return done(status_of_error(reply.error()));
                done(std::get<Answer>(std::move(reply.result)));
              });
      });
}

Result<kv::Outcome> outcome_of(Result<service::WriteAnswer> answer) {
  if (!answer) return answer.status();
  if (const auto failure = kv::add_failure_of(answer->outcome)) return invalid(failure->message());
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

Result<service::ScanAnswer> route_scan(const Gate& gate, const service::ScanQuery& query,
                                       Consistency consistency) {
  return route<service::ScanAnswer>(gate, kReads, [&](Router& router, auto done) {
    router.scan(router.local_caller(), query, read_mode(consistency), std::move(done));
  });
}

}  // namespace
}  // namespace library

KeySpan KeySpan::with_prefix(std::string_view prefix) {
  return {std::string(prefix), kv::prefix_end(prefix)};
}

Keyspace::Keyspace(NodeHost& host) {
  if (auto* embedded = dynamic_cast<library::HasKeyspace*>(&host))
    gate_ = embedded->keyspace_gate();
}

Result<uint64_t> Keyspace::now() const {
  return library::route<uint64_t>(gate_, library::kReads, [](keyspace::Router& router, auto done) {
    done({{router.time_for_retries_ms()}});
  });
}

Result<std::optional<KeyValue>> Keyspace::get(std::string_view key, Consistency consistency) const {
  MR_RETURN_IF_ERROR(library::check_key(key));
  const auto answer = library::route<service::ReadAnswer>(
      gate_, library::kReads, [&](keyspace::Router& router, auto done) {
        router.read(router.local_caller(), std::string(key), library::read_mode(consistency),
                    std::move(done));
      });
  if (!answer) return answer.status();
  if (!answer->value) return std::optional<KeyValue>();
  return std::optional(
      KeyValue{std::string(key), std::string(answer->value->view()), answer->revision.value});
}

Result<uint64_t> Keyspace::put(std::string_view key, std::string_view value,
                               const KeyWriteOptions& options) {
  const Result<kv::WriteOptions> how = library::write_options(key, options);
  if (!how) return how.status();
  MR_RETURN_IF_ERROR(library::check_value(value));
  const auto outcome =
      library::route_write(gate_, key, kv::encode_put(key, value, *how), options.first_attempt);
  if (!outcome) return outcome.status();
  return outcome->revision.value;
}

Result<bool> Keyspace::erase(std::string_view key, const KeyWriteOptions& options) {
  const Result<kv::WriteOptions> how = library::write_options(key, options);
  if (!how) return how.status();
  if (how->ttl_seconds != 0) return library::invalid("only a put can have ttl_seconds");
  const auto outcome =
      library::route_write(gate_, key, kv::encode_delete(key, *how), options.first_attempt);
  if (!outcome) return outcome.status();
  return outcome->code == kv::ResultCode::kApplied;
}

Result<int64_t> Keyspace::add(std::string_view key, int64_t by, const KeyWriteOptions& options) {
  KeyTransaction transaction{.idempotency_key = options.idempotency_key,
                             .first_attempt = options.first_attempt};
  transaction.then.push_back(KeyOperation::add(std::string(key), by));
  transaction.then.back().ttl_seconds = options.ttl_seconds;
  if (const std::optional<uint64_t> revision = options.if_revision) {
    using Kind = KeyCondition::Kind;
    transaction.conditions.push_back(
        {*revision == 0 ? Kind::kAbsent : Kind::kRevision, std::string(key), *revision});
  }
  const Result<KeyTransactionResult> result = transact(transaction);
  if (!result) return result.status();
  if (!result->succeeded) return library::status_of_code(kv::ResultCode::kConditionFailed);
  if (!result->results.empty()) {
    if (const auto sum = kv::parse_counter(result->results.front().value)) return *sum;
  }
  return Status(StatusCode::kUnknownOutcome, "the response to an add contains no sum");
}

Result<KeyTransactionResult> Keyspace::transact(const KeyTransaction& given) {
  kv::Transaction transaction{{},
                              library::operations_of(given.then),
                              library::operations_of(given.otherwise),
                              given.idempotency_key};
  for (const KeyCondition& each : given.conditions) {
    transaction.compares.push_back(library::compare_of(each));
  }
  if (given.conditions.empty() && given.then.empty() && given.otherwise.empty()) {
    return library::invalid("a transaction needs a condition or an operation");
  }
  MR_RETURN_IF_ERROR(library::check_token(transaction.token));
  MR_RETURN_IF_ERROR(kv::check_limits(transaction));
  const auto outcome = library::outcome_of(library::route<service::WriteAnswer>(
      gate_, library::kWrites, [&](keyspace::Router& router, auto done) {
        router.transact(library::caller_of(router, given.first_attempt), transaction,
                        std::move(done));
      }));
  if (!outcome) return outcome.status();
  KeyTransactionResult result{outcome->succeeded, {}};
  for (const kv::OperationResult& each : outcome->results) {
    result.results.push_back(library::result_of(each));
  }
  return result;
}

Result<KeyPage> Keyspace::scan(const KeySpan& span, const KeyScanOptions& options) const {
  MR_RETURN_IF_ERROR(library::check_span(span));
  if (options.limit == 0 || options.limit > library::kScanItemsMax) {
    return library::invalid("the limit of a scan must be from 1 to 10,000");
  }
  auto answer = library::route_scan(
      gate_, {span.start, span.end, options.limit, options.reverse, options.keys_only},
      options.consistency);
  if (!answer) return answer.status();
  KeyPage page;
  for (kv::KvItem& item : answer->page.items) {
    page.items.push_back(
        {std::move(item.key), std::string(item.value.view()), item.revision.value});
  }
  if (const std::optional<std::string>& next = answer->page.next) {
    page.rest = options.reverse ? KeySpan{span.start, *next} : KeySpan{*next, span.end};
  }
  return page;
}

Result<uint64_t> Keyspace::count(const KeySpan& span, Consistency consistency) const {
  MR_RETURN_IF_ERROR(library::check_span(span));
  const auto answer = library::route_scan(
      gate_, {.start = span.start, .end = span.end, .items_max = 1, .count_only = true},
      consistency);
  if (!answer) return answer.status();
  return answer->page.count;
}

Status Keyspace::erase_all(const KeySpan& span) {
  MR_RETURN_IF_ERROR(library::check_span(span));
  if (std::max(span.start.size(), span.end.size()) > limits::kKeyBytesMax) {
    return library::invalid("the start and end of a span may have at most 4 KiB each");
  }
  return library::route<keyspace::EraseAnswer>(gate_, library::kWrites,
                                               [&](keyspace::Router& router, auto done) {
                                                 router.erase(router.local_caller(), span.start,
                                                              span.end, "", std::move(done));
                                               })
      .status();
}

Result<std::vector<Result<KeyResult>>> Keyspace::batch(
    const std::vector<KeyOperation>& operations) {
  if (!gate_) return library::no_keyspace();
  kv::Transaction all;
  all.then = library::operations_of(operations);
  MR_RETURN_IF_ERROR(kv::check_limits(all));
  const auto answer = gate_->call<keyspace::BatchAnswer>(
      gate_->next_worker(), library::kWrites, [&](node::KvNode& node, uint32_t worker, auto done) {
        node.router(worker).batch(node.router(worker).local_caller(), std::move(all.then),
                                  std::move(done));
      });
  if (!answer) return answer.status();
  std::vector<Result<KeyResult>> results;
  for (const auto& each : answer->results) {
    if (const auto* error = std::get_if<service::Error>(&each)) {
      results.emplace_back(library::status_of_error(*error));
    } else {
      results.emplace_back(library::result_of(std::get<kv::OperationResult>(each)));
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
