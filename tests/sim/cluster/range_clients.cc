#include "range_clients.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "kv/command.h"

namespace multiraft::sim {
namespace {

using linearizability::Operation;
using linearizability::Outcome;

// As rest::RestHandler does it.
constexpr int kHopsMax = 2;
constexpr int kRepetitionsMax = 8;
constexpr int64_t kPauseNs = env::kMillisecond;

constexpr int kRetriesMax = 10;
constexpr size_t kPageItems = 3;
/// A node looks for the leader of a range, and asks the registry, before it gives up.
constexpr int64_t kSearchNs = 4 * env::kSecond;

/// The key of an operation without what its history is named after.
std::string key_of(const Operation& operation) {
  return operation.key.substr(operation.key.find('/') + 1);
}

}  // namespace

RangeClients::RangeClients(Machines& machines, const Settings& settings)
    : machines_(machines),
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
  const Number number = next_number_++;
  Walk& walk = walks_[number];
  walk.request =
      requests_.draw(kFirstRangeGroup, number, random_.chance(settings_.repeatable_writes));
  walk.request.client = client;
  walk.request.call = machines_.now();
  walk.acknowledged = acknowledged_;
  for (Operation& operation : walk.request.operations) {
    operation.process = client;
    operation.call_ns = machines_.now().ns;
  }
  walk.request.node = node;
  send(number, node);
}

// -- From node to node.

void RangeClients::send(Number number, uint64_t node) {
  if (node == 0 || !machines_.node(node).serves()) return lost(number);
  Walk& walk = walks_.at(number);
  walk.node = node;
  walk.sent = machines_.now();
  const uint64_t step = ++walk.step;
  machines_.node(node).post([this, number, step](service::Service& service) {
    if (at_step(number, step) != nullptr) serve(number, service);
  });
}

void RangeClients::send_later(Number number, int64_t after_ns, bool elsewhere) {
  Walk& walk = walks_.at(number);
  walk.hops = 0;
  walk.node = 0;
  const uint64_t step = ++walk.step;
  executor_.schedule(machines_.now() + after_ns, [this, number, step, elsewhere] {
    Walk* const waiting = at_step(number, step);
    if (waiting == nullptr) return;
    if (elsewhere) waiting->request.node = any_node();
    send(number, waiting->request.node);
  });
}

RangeClients::Walk* RangeClients::at_step(Number number, uint64_t step) {
  const auto found = walks_.find(number);
  return found == walks_.end() || found->second.step != step ? nullptr : &found->second;
}

void RangeClients::serve(Number number, service::Service& service) {
  const Walk& walk = walks_.at(number);
  const Request& request = walk.request;
  const std::string& key = request.kind == Request::Kind::kScan ? walk.page_start : request.key;
  const std::optional<service::KeyRange> range = service.ranges().find(key);
  if (!range) return refused(number, {StatusCode::kUnavailable, "no range has the key", {}});
  if (request.kind == Request::Kind::kScan) return scan(number, service, *range);
  if (request.kind == Request::Kind::kRead) return read(number, service, range->id);
  for (const Operation& operation : request.operations) {
    if (range->contains(key_of(operation))) continue;
    MR_COVERAGE("sim: transaction over two ranges refused");
    return finish(number, walk.maybe_applied ? Outcome::kUnknown : Outcome::kFail);
  }
  write(number, service, range->id);
}

void RangeClients::refused(Number number, const service::Error& error) {
  Walk& walk = walks_.at(number);
  if (error.reason == service::kRangeMoved) return moved(number);
  if (error.code == StatusCode::kWrongNode) {
    if (walk.hops++ == kHopsMax) return moved(number);
    for (const service::MemberAddress& member : error.members) {
      if (!machines_.node(member.node.value).serves()) continue;  // It cannot be reached.
      MR_COVERAGE("sim: request goes on to a node that has the range");
      return send(number, member.node.value);
    }
    return moved(number);
  }
  if (error.reason == "range_too_large") MR_COVERAGE("sim: write to a full range refused");
  if (error.code == StatusCode::kUnknownOutcome) return lost(number);
  finish(number, walk.maybe_applied ? Outcome::kUnknown : Outcome::kFail);
}

/// Certainly not applied: the client's node tries again.
void RangeClients::moved(Number number) {
  Walk& walk = walks_.at(number);
  if (walk.repetitions == kRepetitionsMax) {
    return finish(number, walk.maybe_applied ? Outcome::kUnknown : Outcome::kFail);
  }
  MR_COVERAGE("sim: request is served again, its range has moved");
  send_later(number, kPauseNs << walk.repetitions++, false);
}

/// Nobody says what became of it. A write with an idempotency key may be sent again.
void RangeClients::lost(Number number) {
  Walk& walk = walks_.at(number);
  if (walk.request.is_read()) return finish(number, Outcome::kFail);
  walk.maybe_applied = true;
  if (!walk.request.repeatable || walk.retries++ == kRetriesMax) {
    return finish(number, Outcome::kUnknown);
  }
  MR_COVERAGE("sim: write of unknown outcome is sent again");
  walk.repetitions = 0;
  send_later(number, settings_.heartbeat_ns, true);
}

// -- At the node that has the range.

void RangeClients::write(Number number, service::Service& service, GroupId range) {
  const Walk& walk = walks_.at(number);
  service.write(Caller(), range, SharedBytes::copy_of(walk.request.command),
                [this, number, step = walk.step](const service::Reply<service::WriteAnswer>& r) {
                  if (at_step(number, step) == nullptr) return;
                  r.is_ok() ? written(number, r.value()) : refused(number, r.error());
                });
}

void RangeClients::written(Number number, const service::WriteAnswer& answer) {
  Walk& walk = walks_.at(number);
  const kv::Outcome& outcome = answer.outcome;
  if (outcome.replayed) MR_COVERAGE("sim: repeated write gets its first answer");
  const bool is_transaction = walk.request.kind == Request::Kind::kTransaction;
  const bool changed =
      outcome.code == kv::ResultCode::kApplied && (!is_transaction || outcome.succeeded);
  if (outcome.code == kv::ResultCode::kOtherRequest) {
    violate(walk, "WRONG: an idempotency key that was used once is taken for used twice");
  }
  requests_.settle(walk.request, outcome);
  if (changed) {
    for (const Operation& operation : walk.request.operations) {
      const std::string key = key_of(operation);
      violate(walk, machines_.agreement().key_space().acknowledged(key, outcome.revision,
                                                                   operation.value));
      acknowledge(key, outcome.revision);
    }
  }
  finish(number, Outcome::kOk);
}

void RangeClients::read(Number number, service::Service& service, GroupId range) {
  const Walk& walk = walks_.at(number);
  service.read(Caller(), range, walk.request.key, walk.request.mode,
               [this, number, step = walk.step](const service::Reply<service::ReadAnswer>& r) {
                 if (at_step(number, step) == nullptr) return;
                 r.is_ok() ? was_read(number, r) : refused(number, r.error());
               });
}

void RangeClients::was_read(Number number, const service::Reply<service::ReadAnswer>& reply) {
  Walk& walk = walks_.at(number);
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
  judge_age(walk, key, key + '\0', revision);
  requests_.learn(kFirstRangeGroup, key, value);
  walk.request.operations.front().value = shown.value;
  finish(number, Outcome::kOk);
}

void RangeClients::scan(Number number, service::Service& service, const service::KeyRange& range) {
  const Walk& walk = walks_.at(number);
  service::ScanQuery query;
  query.start = walk.page_start;
  query.end = range.end;
  query.items_max = kPageItems;
  service.scan(
      Caller(), range.id, query, walk.request.mode,
      [this, number, step = walk.step, query](const service::Reply<service::ScanAnswer>& r) {
        if (at_step(number, step) == nullptr) return;
        r.is_ok() ? take_page(number, query, r.value().page) : refused(number, r.error());
      });
}

void RangeClients::take_page(Number number, const service::ScanQuery& query,
                             const kv::ScanPage& page) {
  Walk& walk = walks_.at(number);
  std::map<std::string, ShownValue> content;
  for (const kv::KvItem& item : page.items) {
    content[item.key] = {std::string(item.value.view()), item.revision};
    walk.scanned[item.key] = item.value.view();
  }
  const std::string end = page.next.value_or(query.end);
  violate(walk, machines_.agreement().key_space().shown(query.start, end, page.revision, content));
  judge_age(walk, query.start, end, page.revision);
  if (!end.empty()) {
    walk.page_start = end;
    walk.repetitions = walk.hops = 0;
    return send(number, walk.request.node);
  }
  for (Operation& operation : walk.request.operations) {
    const auto item = walk.scanned.find(key_of(operation));
    if (item != walk.scanned.end()) operation.value = item->second;
  }
  finish(number, Outcome::kOk);
}

// -- Judgements.

/// The state that was read has every write to these keys that had been acknowledged before.
void RangeClients::judge_age(const Walk& walk, std::string_view start, std::string_view end,
                             kv::Revision revision) {
  if (walk.request.mode == host::ReadMode::kLocal) return;
  for (auto at = walk.acknowledged.lower_bound(std::string(start)); at != walk.acknowledged.end();
       ++at) {
    if (!end.empty() && at->first >= end) return;
    if (at->second <= revision) continue;
    violate(walk, "STALE: key \"" + at->first + "\" was read at revision " + to_string(revision) +
                      " after a write at " + to_string(at->second) + " had been acknowledged");
  }
}

void RangeClients::acknowledge(const std::string& key, kv::Revision revision) {
  kv::Revision& newest = acknowledged_[key];
  newest = std::max(newest, revision);
}

void RangeClients::violate(const Walk& walk, const std::string& wrong) {
  if (wrong.empty()) return;
  machines_.violate(wrong + " (key space, through node " + std::to_string(walk.node) + ")");
}

void RangeClients::finish(Number number, Outcome outcome) {
  auto node = walks_.extract(number);
  Request& request = node.mapped().request;
  ++answered_;
  const bool local = request.is_read() && request.mode == host::ReadMode::kLocal;
  for (Operation& operation : request.operations) {
    operation.outcome = outcome;
    operation.return_ns = machines_.now().ns;
    if (machines_.traces()) {
      machines_.say(node.mapped().node, "client: " + operation.to_string().substr(0, 100));
    }
    if (!local) histories_.add(std::move(operation));
  }
  next(request.client,
       think_ns_ / 2 + static_cast<int64_t>(random_.below(static_cast<uint64_t>(think_ns_))));
}

void RangeClients::process_ended(uint64_t node) {
  std::vector<Number> owed;
  for (const auto& [number, walk] : walks_) {
    if (walk.node == node) owed.push_back(number);
  }
  for (const Number number : owed) lost(number);
}

void RangeClients::check_deadlines() {
  // By the slowest clock that a machine may have, and a little more.
  const int64_t limit_ns =
      2 * settings_.request_timeout_ns() + 2 * settings_.election_ns() + kSearchNs;
  for (const auto& [number, walk] : walks_) {
    if (walk.node == 0 || machines_.frozen(walk.node)) continue;
    const env::MonotonicTime since = std::max(walk.sent, machines_.disturbed_at(walk.node));
    if (machines_.now() - since <= limit_ns) continue;
    return machines_.violate("UNANSWERED: node " + std::to_string(walk.node) + " was asked " +
                             std::to_string((machines_.now() - walk.sent) / env::kMillisecond) +
                             " ms ago for key \"" + walk.request.key + "\"");
  }
}

std::string RangeClients::judge() const {
  return histories_.judge([this](const Operation& operation) {
    return machines_.agreement().key_space().is_applied(*operation.value);
  });
}

}  // namespace multiraft::sim
