#include "range_clients.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "base/assert.h"
#include "base/cluster_version.h"
#include "base/coverage.h"
#include "base/range_groups.h"
#include "bookings.h"
#include "kv/command.h"

namespace multiraft::sim {
namespace {

using keyspace::Routed;
using linearizability::Operation;
using linearizability::OpKind;
using linearizability::Outcome;

constexpr int kRetriesMax = 10;
constexpr double kBookings = 0.15;
constexpr double kCompanions = 0.15;

/// The key of an operation without what its history is named after.
std::string_view key_of(const Operation& operation) {
  return std::string_view(operation.key).substr(operation.key.find('/') + 1);
}

}  // namespace

RangeClients::RangeClients(Machines& machines, HttpClients& http, const Settings& settings)
    : machines_(machines),
      http_(http),
      settings_(settings),
      random_(settings.seed ^ 0x4a26e5),
      requests_(settings, settings.range_keys, random_),
      executor_(machines.scheduler(), "range clients", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {}

RangeClients::~RangeClients() { executor_.halt(); }

void RangeClients::begin(int64_t think_ns) {
  think_ns_ = think_ns;
  asking_ = true;
  ++periods_;
  for (uint64_t client = 1; client <= settings_.range_clients; ++client) {
    next(client, static_cast<int64_t>(random_.below(static_cast<uint64_t>(think_ns))));
  }
}

void RangeClients::next(uint64_t client, int64_t after_ns) {
  executor_.schedule(machines_.now() + after_ns, [this, client, period = periods_] {
    if (asking_ && period == periods_) ask(client);
  });
}

uint64_t RangeClients::any_node() {
  const std::vector<uint64_t> serving = machines_.serving();
  return serving.empty() ? 0 : serving[random_.below(serving.size())];
}

void RangeClients::ask(uint64_t client) {
  const uint64_t node = any_node();
  if (node == 0) return next(client, think_ns_);
  const auto read_back = read_backs_.extract(client);
  if (!read_back && random_.chance(kBookings)) return book(client, node);
  send(add_walk(client, read_back ? requests_.read_of(read_back.mapped())
                                  : requests_.draw_for_keyspace(next_number_)),
       node);
  // Requests share a pipeline only if they go to one node at the same time.
  while (settings_.http && random_.chance(kCompanions)) {
    Request request = requests_.draw_for_keyspace(next_number_);
    send(add_walk(extra_client(), std::move(request)), node);
  }
}

void RangeClients::write_once() {
  Request request;
  do {
    request = requests_.draw_for_keyspace(next_number_);
  } while (request.is_read() || request.kind == Request::Kind::kCount);
  Walk& walk = add_walk(extra_client(), std::move(request));
  send(walk, any_node());
}

/// A phantom needs transactions that overlap in time, so most bookings come with rivals.
void RangeClients::book(uint64_t client, uint64_t node) {
  const auto draw = [this] {
    return draw_booking(settings_, machines_.agreement().key_space(), next_number_, random_);
  };
  send(add_walk(client, draw()), node);
  for (uint64_t rivals = random_.below(3); rivals > 0; --rivals) {
    Walk& rival = add_walk(extra_client(), draw());
    send(rival, any_node());
  }
}

RangeClients::Walk& RangeClients::add_walk(uint64_t client, Request request) {
  const Number number = next_number_++;
  Walk& walk = walks_[number];
  walk.number = number;
  walk.called = machines_.now();
  walk.request = std::move(request);
  walk.request.client = client;
  walk.http.credential = http_.draw_credential(/*must_be_rightful=*/!probes_.empty());
  if (walk.request.mode != host::ReadMode::kLocal) walk.before = acknowledged_;
  for (Operation& operation : walk.request.operations) {
    operation.process = client;
    operation.call_ns = machines_.now().ns;
    if (operation.kind == OpKind::kWrite && !operation.value) {
      walk.deleted_keys.emplace_back(key_of(operation));
    }
  }
  if (walk.request.kind == Request::Kind::kDeleteRange) {
    // The span also has the keys of other clients.
    const service::ScanQuery& span = walk.request.span;
    const std::vector<std::string> all =
        machines_.agreement().key_space().keys(span.start, span.end);
    walk.deleted_keys.insert(walk.deleted_keys.end(), all.begin(), all.end());
  }
  for (const std::string& key : walk.deleted_keys) {
    deletions_[key].set(deletions_[key].current() + 1, machines_.now());
  }
  return walk;
}

void RangeClients::begin_probes() {
  for (const uint64_t node : machines_.serving()) {
    for (uint64_t kind = 0; kind < Requests::kProbeKinds; ++kind) probes_.emplace(node, kind);
  }
}

bool RangeClients::probes_succeeded(std::string& missing) {
  std::erase_if(probes_, [this](Probe probe) { return !machines_.node(probe.first).serves(); });
  if (probes_.empty()) return idle();
  missing = "node " + std::to_string(probes_.begin()->first) + ", probe " +
            std::to_string(probes_.begin()->second) + ": " + last_refusal_;
  if (!idle()) return false;
  for (const Probe& probe : probes_) {
    // Each is a client of its own, since they run at the same time.
    Walk& walk = add_walk(extra_client(), requests_.draw_probe(probe.second, next_number_));
    walk.probe = probe;
    send(walk, probe.first);
  }
  return false;
}

// -- Calls.

void RangeClients::send(Walk& walk, uint64_t node) {
  if (node == 0 || !machines_.node(node).serves()) return lost(walk);
  walk.node = node;
  walk.sent = machines_.now();
  note_way(walk);
  if (walk.http.credential != nullptr) {
    HttpRouter router(machines_, http_, node, walk.http, walk.maybe_applied);
    return call(walk, router);
  }
  SimNode& asked = machines_.node(node);
  const auto worker = static_cast<uint32_t>(random_.below(asked.settings().workers));
  asked.host().executor(worker).post(
      [this, &walk, &asked, worker] { call(walk, asked.router(worker)); });
}

/// Counts the kinds of ways that requests take.
void RangeClients::note_way(const Walk& walk) {
  const Request& request = walk.request;
  const auto view = machines_.node(walk.node).controller().view();
  const registry::RangeEntry* const first = view->ranges().find(request.key);
  if (first == nullptr) return;
  const registry::GroupRecord* const record = view->group(first->group);
  if (record && !record->member_on(NodeId(walk.node))) {
    MR_COVERAGE("sim: request through a node without the range");
  }
  if (std::ranges::all_of(request.operations, [&](const Operation& operation) {
        return view->ranges().find(key_of(operation)) == first;
      })) {
    return;
  }
  if (request.kind == Request::Kind::kScan) MR_COVERAGE("sim: scan of several ranges");
  if (request.kind == Request::Kind::kCount) MR_COVERAGE("sim: count of several ranges");
  if (request.kind == Request::Kind::kBatch) MR_COVERAGE("sim: batch for several ranges");
  if (request.kind == Request::Kind::kDeleteRange) MR_COVERAGE("sim: removal in several ranges");
}

template <class T>
keyspace::Router::Done<T> RangeClients::then(Walk& walk,
                                             void (RangeClients::*take)(Walk&, const Routed<T>&)) {
  return [this, &walk, take](const Routed<T>& reply) {
    reply.is_ok() ? (this->*take)(walk, reply) : refused(walk, reply.error());
  };
}

template <class Router>
auto RangeClients::caller_for(Walk& walk, const Router& router) {
  constexpr double kWithoutTime = 0.25;
  constexpr double kWrongClocks = 0.1;
  constexpr uint64_t kClockErrorMsMax = 4'000;
  const uint64_t now_ms = router.time_for_retries_ms();
  if (walk.request.repeatable && !walk.maybe_applied && now_ms > kClockErrorMsMax &&
      !random_.chance(kWithoutTime)) {
    walk.first_attempt_ms = now_ms;
    if (random_.chance(kWrongClocks)) {
      walk.first_attempt_ms += random_.below(2 * kClockErrorMsMax) - kClockErrorMsMax;
    }
  }
  auto caller = router.local_caller();
  caller.first_attempt_ms = walk.first_attempt_ms;
  return caller;
}

template <class Router>
void RangeClients::call(Walk& walk, Router& router) {
  const Request& request = walk.request;
  switch (request.kind) {
    case Request::Kind::kRead:
      return router.read(router.local_caller(), request.key, request.mode,
                         then(walk, &RangeClients::was_read));
    case Request::Kind::kScan:
      return router.scan(router.local_caller(), request.span, request.mode,
                         then(walk, &RangeClients::take_page));
    case Request::Kind::kCount:
      return router.scan(router.local_caller(), request.span, request.mode,
                         then(walk, &RangeClients::counted));
    case Request::Kind::kDeleteRange:
      return router.erase(caller_for(walk, router), request.span.start, request.span.end,
                          request.repeatable ? "t" + std::to_string(walk.number) : "",
                          then(walk, &RangeClients::erased));
    case Request::Kind::kBatch:
      return call_batch(walk, router);
    case Request::Kind::kBooking:
    case Request::Kind::kTransfer:
    case Request::Kind::kTransaction: {
      // A copy, because the walk may end during the call.
      const keyspace::ClientCommand command(SharedBytes::copy_of(request.command));
      return router.transact(caller_for(walk, router), command.view()->transaction,
                             then(walk, &RangeClients::written));
    }
    default:
      return router.write(caller_for(walk, router), request.key,
                          SharedBytes::copy_of(request.command),
                          then(walk, &RangeClients::written));
  }
}

template <class Router>
void RangeClients::call_batch(Walk& walk, Router& router) {
  using Kind = kv::Operation::Kind;
  std::vector<kv::Operation> operations;
  for (const Operation& operation : walk.request.operations) {
    if (operation.kind == OpKind::kRead) {
      operations.push_back({Kind::kGet, key_of(operation)});
    } else if (operation.value) {
      operations.push_back({Kind::kPut, key_of(operation), *operation.value});
    } else {
      operations.push_back({Kind::kDelete, key_of(operation)});
    }
  }
  // Shows whether the operations on one key keep their order. It is in no history.
  operations.push_back({Kind::kGet, operations.front().key});
  router.batch(router.local_caller(), std::move(operations),
               [this, &walk](const keyspace::BatchAnswer& answer) { take_batch(walk, answer); });
}

// -- Answers.

void RangeClients::written(Walk& walk, const Routed<service::WriteAnswer>& reply) {
  const kv::Outcome& outcome = reply.value().outcome;
  if (outcome.replayed) MR_COVERAGE("sim: repeated write gets its first answer");
  const bool is_transaction = walk.request.kind == Request::Kind::kTransaction;
  const bool is_transfer = walk.request.kind == Request::Kind::kTransfer;
  if (is_transfer && outcome.results.size() != walk.request.operations.size()) {
    violate(walk, "WRONG: a transaction is answered with other results than it has operations");
    return finish(walk, Outcome::kUnknown);
  }
  if (outcome.code == kv::ResultCode::kOtherRequest) {
    violate(walk, "WRONG: an idempotency key that was used once is taken for used twice");
  }
  if (walk.request.kind == Request::Kind::kBooking) return booked(walk, outcome);
  requests_.settle(walk.request, outcome);
  if (walk.request.kind == Request::Kind::kDelete) {
    // Over HTTP, a replayed response does not say when the key was deleted.
    if (walk.http.credential != nullptr && outcome.replayed) return finish(walk, Outcome::kOk);
    SerialJudge::Event event{walk.called.ns, machines_.now().ns};
    event.add_delete(walk.request.key, outcome.code == kv::ResultCode::kApplied, outcome.revision);
    serial_.add(std::move(event));
  }
  for (size_t i = 0; i < walk.request.operations.size(); ++i) {
    const Operation& write = walk.request.operations[i];
    if (outcome.code != kv::ResultCode::kApplied || write.kind == OpKind::kRead) continue;
    if (!is_transaction && !is_transfer) {
      acknowledge(walk, write, outcome.revision);
    } else if (outcome.succeeded) {
      // The value may still be under its lock. SerialJudge finds it if it never arrives.
      kv::Revision& newest = acknowledged_[std::string(key_of(write))];
      newest = std::max(newest, outcome.results[i].revision);
      if (is_transfer) read_backs_[walk.request.client] = key_of(write);
    }
  }
  finish(walk, Outcome::kOk);
}

void RangeClients::booked(Walk& walk, const kv::Outcome& outcome) {
  add_booking(walk, &outcome);
  if (outcome.succeeded && !walk.request.operations.empty()) {
    kv::Outcome writes = outcome;
    std::erase_if(writes.results, [](const kv::OperationResult& result) {
      return result.kind == kv::Operation::Kind::kGet;
    });
    requests_.settle(walk.request, writes);
  }
  finish(walk, outcome.succeeded ? Outcome::kOk : Outcome::kFail);
}

void RangeClients::was_read(Walk& walk, const Routed<service::ReadAnswer>& reply) {
  const service::ReadAnswer& answer = reply.value();
  const std::string& key = walk.request.key;
  const kv::Revision revision(reply.position.index.value);
  ShownValue shown{std::nullopt, answer.revision};
  std::optional<kv::KvValue> value;
  if (answer.value) {
    shown.value = answer.value->view();
    value = kv::KvValue{*answer.value, answer.revision};
  }
  violate(walk, machines_.agreement().key_space().shown(key, revision, shown));
  violate(walk, judge_of(walk).state(key, key + '\0', revision));
  requests_.learn(kFirstRangeGroup, key, value);
  walk.request.operations.front().value = shown.value;
  finish(walk, Outcome::kOk);
}

void RangeClients::take_page(Walk& walk, const Routed<service::ScanAnswer>& reply) {
  const kv::ScanPage& page = reply.value().page;
  service::ScanQuery& span = walk.request.span;
  violate(walk, judge_of(walk).page(span, page));
  for (const kv::KvItem& item : page.items) walk.scanned[item.key] = item.value.view();
  SerialJudge::Event event{walk.sent.ns, machines_.now().ns};
  for (const kv::KvItem& item : page.items) event.reads.emplace_back(item.key, item.value.view());
  if (walk.request.mode != host::ReadMode::kLocal) serial_.add(std::move(event));
  if (page.next && machines_.violation().empty()) {
    (span.reverse ? span.end : span.start) = *page.next;
    return send(walk, any_node());  // A page may be followed on any node.
  }
  for (Operation& operation : walk.request.operations) {
    const auto item = walk.scanned.find(std::string(key_of(operation)));
    if (item != walk.scanned.end()) operation.value = item->second;
  }
  finish(walk, Outcome::kOk);
}

void RangeClients::counted(Walk& walk, const Routed<service::ScanAnswer>& reply) {
  violate(walk, judge_of(walk).count(walk.request.span, reply.value().page.count));
  walk.request.operations.clear();  // It has shown no values.
  finish(walk);
}

void RangeClients::erased(Walk& walk, const Routed<keyspace::EraseAnswer>& reply) {
  if (reply.value().code == kv::ResultCode::kOtherRequest) {
    violate(walk, "WRONG: the retry of a removal is taken for another request");
  }
  for (const Operation& operation : walk.request.operations) {
    const std::string key(key_of(operation));
    if (!judge_of(walk).value(key, {}).empty()) {
      violate(walk, "LOST: the removal of key \"" + key + "\" was acknowledged, but not applied");
    }
  }
  finish(walk, Outcome::kOk);
}

void RangeClients::take_batch(Walk& walk, const keyspace::BatchAnswer& answer) {
  std::vector<Operation>& operations = walk.request.operations;
  MR_ASSERT(answer.results.size() == operations.size() + 1);
  for (size_t i = 0; i < operations.size(); ++i) {
    if (const auto* error = std::get_if<service::Error>(&answer.results[i])) {
      const bool in_doubt = operations[i].kind != OpKind::kRead && leaves_doubt(*error);
      operations[i].outcome = in_doubt ? Outcome::kUnknown : Outcome::kFail;
    } else {
      take_result(walk, operations[i], std::get<kv::OperationResult>(answer.results[i]));
    }
  }
  const auto* last = std::get_if<kv::OperationResult>(&answer.results.back());
  if (last != nullptr && operations.front().outcome == Outcome::kOk) {
    const std::optional<std::string>& value = operations.front().value;
    if (last->found != value.has_value() || (value && last->value.view() != *value)) {
      violate(walk, "WRONG: the last get of a batch does not see its first operation");
    }
  }
  finish(walk);
}

void RangeClients::take_result(const Walk& walk, Operation& operation,
                               const kv::OperationResult& result) {
  operation.outcome = Outcome::kOk;
  if ((operation.kind == OpKind::kRead) != (result.kind == kv::Operation::Kind::kGet)) {
    return violate(walk, "WRONG: a batch answers an operation with the result of another one");
  }
  if (operation.kind == OpKind::kRead) {
    if (result.found) operation.value = result.value.view();
    const ShownValue shown{operation.value, result.revision};
    violate(walk, judge_of(walk).value(std::string(key_of(operation)), shown));
  } else if (operation.value || result.found) {
    acknowledge(walk, operation, result.revision);
    if (!operation.value) return;
    serial_.add({.call_ns = walk.called.ns,
                 .return_ns = machines_.now().ns,
                 .writes = {{std::string(key_of(operation)), *operation.value}}});
  }
}

void RangeClients::refused(Walk& walk, const service::Error& error) {
  machines_.say(walk.node, "refuses: " + error.detail);
  last_refusal_ = error.detail;
  if (error.reason == "range_too_large") MR_COVERAGE("sim: write to a full range refused");
  if (error.reason == keyspace::kIdempotencyKeyExpired) MR_COVERAGE("sim: retry is too old");
  if (error.reason == keyspace::kResponseExpired) MR_COVERAGE("sim: response is no longer kept");
  if (error.code == StatusCode::kWrongNode) violate(walk, "WRONG: the router sends a client away");
  if (error.reason == keyspace::kCrossRange) {
    violate(walk, "WRONG: a transaction is refused because of a border");
  }
  if (leaves_doubt(error)) return lost(walk);
  finish(walk, walk.maybe_applied ? Outcome::kUnknown : Outcome::kFail);
}

/// Nobody says what became of it. A write with an idempotency key and a time may be sent again.
void RangeClients::lost(Walk& walk) {
  walk.maybe_applied = true;
  if (walk.first_attempt_ms == 0 || walk.retries++ == kRetriesMax) {
    return finish(walk, Outcome::kUnknown);
  }
  MR_COVERAGE("sim: write of unknown outcome is sent again");
  walk.node = 0;
  executor_.schedule(machines_.now() + settings_.heartbeat_ns,
                     [this, &walk] { send(walk, any_node()); });
}

// -- Judgements.

AnswerJudge RangeClients::judge_of(const Walk& walk) const {
  return {machines_.agreement().key_space(), walk.before};
}

void RangeClients::acknowledge(const Walk& walk, const Operation& write, kv::Revision revision) {
  const std::string key(key_of(write));
  violate(walk, machines_.agreement().key_space().acknowledged(key, revision, write.value));
  kv::Revision& newest = acknowledged_[key];
  newest = std::max(newest, revision);
}

void RangeClients::violate(const Walk& walk, const std::string& wrong) {
  if (wrong.empty()) return;
  machines_.violate(wrong + " (key space, through node " + std::to_string(walk.node) + ")");
}

void RangeClients::finish(Walk& walk, Outcome outcome) {
  if (walk.request.kind == Request::Kind::kBooking && outcome == Outcome::kUnknown) {
    add_booking(walk, nullptr);
  }
  for (Operation& operation : walk.request.operations) {
    const bool shows_nothing = operation.kind == OpKind::kRead && outcome != Outcome::kOk;
    operation.outcome = shows_nothing ? Outcome::kFail : outcome;
  }
  finish(walk);
}

void RangeClients::add_booking(const Walk& walk, const kv::Outcome* outcome) {
  const keyspace::ClientCommand command(SharedBytes::copy_of(walk.request.command));
  const kv::Transaction& booking = command.view()->transaction;
  if (outcome && (outcome->code != kv::ResultCode::kApplied ||
                  outcome->results.size() != (outcome->succeeded ? booking.then.size() : 0))) {
    return violate(walk, "WRONG: the results of a booking do not match its operations");
  }
  SerialJudge::Event event = event_of_booking(booking, outcome);
  event.call_ns = walk.called.ns;
  if (outcome) event.return_ns = machines_.now().ns;
  for (const SpanCount& count : event.counts) {
    if (!outcome || !machines_.traces()) break;
    machines_.say(walk.node, "client " + std::to_string(walk.request.client) + ": [" + count.start +
                                 ", " + count.end + (count.held ? ") has " : ") has not ") +
                                 std::to_string(count.keys) + " keys");
  }
  serial_.add(std::move(event));
}

void RangeClients::add_event(const Walk& walk) {
  using Kind = Request::Kind;
  const Request& request = walk.request;
  if (request.kind == Kind::kBooking) return;  // It has its event already.
  const bool is_atomic = request.kind != Kind::kScan && request.kind != Kind::kBatch &&
                         request.kind != Kind::kDeleteRange;
  if (!is_atomic || request.operations.empty() || request.mode == host::ReadMode::kLocal) return;
  SerialJudge::Event event{request.operations.front().call_ns};
  for (const Operation& operation : request.operations) {
    const bool is_ok = operation.outcome == Outcome::kOk;
    if (is_ok) event.return_ns = machines_.now().ns;
    if (is_ok && operation.kind == OpKind::kRead && !operation.value) {
      event.add_absent(std::string(key_of(operation)));
    }
    if (operation.outcome == Outcome::kFail || !operation.value) continue;
    if (is_ok && operation.kind == OpKind::kCas && !operation.swapped) return;
    if (is_ok && operation.expected)
      event.reads.emplace_back(key_of(operation), *operation.expected);
    (operation.kind == OpKind::kRead ? event.reads : event.writes)
        .emplace_back(key_of(operation), *operation.value);
  }
  serial_.add(std::move(event));
}

void RangeClients::finish(Walk& walk) {
  add_event(walk);
  ++answered_;
  for (const std::string& key : walk.deleted_keys) {
    deletions_[key].set(deletions_[key].current() - 1, machines_.now());
  }
  const auto is_ok = [](const Operation& operation) { return operation.outcome == Outcome::kOk; };
  if (walk.probe && std::ranges::all_of(walk.request.operations, is_ok)) probes_.erase(*walk.probe);
  for (Operation& operation : walk.request.operations) {
    operation.return_ns = machines_.now().ns;
    if (machines_.traces()) {
      machines_.say(walk.node, "client: " + operation.to_string().substr(0, 100));
    }
    if (walk.request.mode != host::ReadMode::kLocal) histories_.add(std::move(operation));
  }
  const int64_t pause_ns =
      think_ns_ / 2 + static_cast<int64_t>(random_.below(static_cast<uint64_t>(think_ns_)));
  const uint64_t client = walk.request.client;
  if (client <= settings_.range_clients) next(client, read_backs_.contains(client) ? 1 : pause_ns);
  walks_.erase(Number{walk.number});
}

void RangeClients::process_ended(uint64_t node) {
  std::vector<Walk*> owed;
  for (auto& [number, walk] : walks_) {
    if (walk.node == node && walk.http.credential == nullptr) owed.push_back(&walk);
  }
  for (Walk* const walk : owed) lost(*walk);
}

void RangeClients::check_deadlines() {
  // The last attempt may begin when the patience ends, and wait for a node that has lost the
  // request. Twice that, for the slowest clock that a machine may have.
  const int64_t limit_ns = 2 * (keyspace::Retry::kPatienceNs + keyspace::kRemoteTimeoutNs);
  for (const auto& [number, walk] : walks_) {
    if (walk.node == 0 || walk.http.credential != nullptr || machines_.frozen(walk.node)) continue;
    const env::MonotonicTime since = std::max(walk.sent, machines_.disturbed_at(walk.node));
    if (machines_.now() - since <= limit_ns) continue;
    return machines_.violate("UNANSWERED: node " + std::to_string(walk.node) + " was asked " +
                             std::to_string((machines_.now() - walk.sent) / env::kMillisecond) +
                             " ms ago for key \"" + walk.request.key + "\"");
  }
}

bool RangeClients::has_no_lock_from(env::MonotonicTime time, std::string& missing) {
  const auto age_max_ms = static_cast<uint64_t>((machines_.now() - time) / env::kMillisecond);
  for (const uint64_t node : machines_.serving()) {
    const uint64_t age_ms = machines_.node(node).stats().transactions.oldest_lock_ms;
    missing = "node " + std::to_string(node) + " has one of " + std::to_string(age_ms) + " ms";
    if (age_ms > age_max_ms) return false;
  }
  return true;
}

bool RangeClients::transactions_have_ended(std::string& missing) {
  for (const uint64_t node : machines_.serving()) {
    const keyspace::TransactionStats left = machines_.node(node).stats().transactions;
    missing = "node " + std::to_string(node) + " has locks or records";
    if (left.locks + left.records > 0) return false;
  }
  return true;
}

std::string RangeClients::judge() const {
  const KeySpace& truth = machines_.agreement().key_space();
  if (std::string wrong = serial_.judge(truth); !wrong.empty()) return wrong;
  return histories_.judge([this](const Operation& operation) {
    return machines_.agreement().key_space().is_applied(*operation.value);
  });
}

}  // namespace multiraft::sim
