#include "requests.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "kv/command.h"

namespace multiraft::sim {
namespace {

using linearizability::Operation;
using linearizability::OpKind;
using Kind = Request::Kind;

}  // namespace

std::string history_of(GroupId group, const std::string& key) {
  return to_string(group) + "/" + key;
}

Kind Requests::draw_kind() {
  constexpr double kScans = 0.2;
  if (random_.chance(settings_.reads)) return random_.chance(kScans) ? Kind::kScan : Kind::kRead;
  if (random_.chance(settings_.conditions)) {
    constexpr Kind kKinds[] = {Kind::kCreate, Kind::kReplace, Kind::kTransaction};
    return kKinds[random_.below(3)];
  }
  return random_.chance(settings_.deletes) ? Kind::kDelete : Kind::kPut;
}

std::string Requests::value_of(char mark, uint64_t number) const {
  constexpr double kLargeValues = 0.15;
  std::string value = mark + std::to_string(number);
  uint64_t bytes = settings_.value_bytes;
  if (settings_.large_value_bytes > bytes && random_.chance(kLargeValues)) {
    bytes = random_.between(bytes, settings_.large_value_bytes);
  }
  if (bytes > value.size()) value.resize(bytes, '.');
  return value;
}

Operation& Requests::add(Request& request, const std::string& key, OpKind kind) const {
  Operation& operation = request.operations.emplace_back();
  operation.key = history_of(request.group, key);
  operation.kind = kind;
  return operation;
}

Request Requests::draw(GroupId group, uint64_t number, bool repeatable) {
  Request request;
  request.kind = draw_kind();
  request.group = group;
  request.key = "k" + std::to_string(random_.below(keys_));
  if (request.is_read()) {
    constexpr host::ReadMode kModes[] = {host::ReadMode::kLinearizable, host::ReadMode::kLease,
                                         host::ReadMode::kLocal};
    request.mode = kModes[random_.below(3)];
    if (request.kind == Kind::kRead) {
      add(request, request.key, OpKind::kRead);
    } else {
      for (uint64_t i = 0; i < keys_; ++i) {
        add(request, "k" + std::to_string(i), OpKind::kRead);
      }
    }
    return request;
  }
  request.repeatable = repeatable;
  const std::string token = repeatable ? "t" + std::to_string(number) : std::string();
  const Known& known = known_[history_of(group, request.key)];
  if (request.kind == Kind::kReplace && !known.value) request.kind = Kind::kCreate;
  if (request.kind == Kind::kTransaction) {
    draw_transaction(request, number, token);
    return request;
  }
  const bool conditional = request.kind == Kind::kCreate || request.kind == Kind::kReplace;
  Operation& operation = add(request, request.key, conditional ? OpKind::kCas : OpKind::kWrite);
  kv::WriteOptions options;
  options.token = token;
  if (request.kind == Kind::kDelete) {
    request.command = kv::encode_delete(request.key, options).view();
    return request;
  }
  operation.value = value_of('v', number);
  if (request.kind == Kind::kCreate) options.condition.kind = kv::Condition::Kind::kAbsent;
  if (request.kind == Kind::kReplace) {
    // No value is written twice, so the revision identifies the value of the key.
    operation.expected = known.value;
    options.condition = {kv::Condition::Kind::kRevision, known.revision};
  }
  request.command = kv::encode_put(request.key, *operation.value, options).view();
  return request;
}

Request Requests::draw_for_explicit_group(GroupId group, uint64_t number) {
  constexpr double kShare = 0.04;
  constexpr double kRouted = 0.3;
  if (!random_.chance(kShare)) {
    // Only a read of the host itself is recognized as a stale read by lease.
    const bool is_routed = settings_.schedule != Schedule::kBrokenClocks && random_.chance(kRouted);
    Request request = draw(group, number, is_routed && random_.chance(settings_.repeatable_writes));
    request.is_routed = is_routed && request.kind != Kind::kScan;
    return request;
  }
  Request request;
  request.group = group;
  if (random_.chance(0.5)) {
    request.kind = Kind::kExpiring;
    request.key = std::string(kExpiringPrefix) + std::to_string(random_.below(3));
    kv::WriteOptions options;
    options.ttl_seconds = 1;
    request.command = kv::encode_put(request.key, value_of('e', number), options).view();
    return request;
  }
  request.kind = Kind::kDeleteRange;
  request.key = "k" + std::to_string(random_.below(keys_));
  const std::string end = std::max(request.key, "k" + std::to_string(random_.below(keys_))) + "!";
  for (uint64_t i = 0; i < keys_; ++i) {
    const std::string key = "k" + std::to_string(i);
    if (request.key <= key && key < end) add(request, key, OpKind::kWrite);
  }
  request.command = kv::encode_delete_range(request.key, end).view();
  return request;
}

Request Requests::draw_for_keyspace(uint64_t number) {
  constexpr double kTransfers = 0.2;
  constexpr double kBatches = 0.12;
  const double removals = settings_.history ? 0.1 : 0.03;
  Request request;
  request.group = kFirstRangeGroup;
  if (random_.chance(kTransfers)) {
    draw_transfer(request, number);
  } else if (random_.chance(kBatches)) {
    draw_batch(request, number);
  } else if (random_.chance(removals)) {
    request.kind = Kind::kDeleteRange;
    request.repeatable = random_.chance(settings_.repeatable_writes);
    draw_span(request, OpKind::kWrite);
  } else {
    request = draw(kFirstRangeGroup, number, random_.chance(settings_.repeatable_writes));
  }
  if (request.kind != Kind::kScan) return request;
  draw_span(request, OpKind::kRead);
  request.span.items_max = random_.between(1, 4);
  request.span.reverse = random_.chance(0.3);
  request.span.count_only = random_.chance(0.3);
  if (request.span.count_only) request.kind = Kind::kCount;
  return request;
}

Request Requests::read_of(const std::string& key) {
  Request request;
  request.kind = Kind::kRead;
  request.group = kFirstRangeGroup;
  request.key = key;
  add(request, key, OpKind::kRead);
  return request;
}

Request Requests::draw_probe(uint64_t kind, uint64_t number) {
  Request request;
  request.group = kFirstRangeGroup;
  if (kind == 3) {
    draw_batch(request, number);
    return request;
  }
  request.kind = kind == 2 ? Kind::kCount : Kind::kScan;
  request.span.items_max = 100;
  request.span.reverse = kind == 1;
  request.span.count_only = kind == 2;
  for (uint64_t i = 0; i < keys_; ++i) add(request, "k" + std::to_string(i), OpKind::kRead);
  return request;
}

/// Each end is open, or at a key of the clients, or between two of them.
void Requests::draw_span(Request& request, OpKind kind) {
  const auto [low, high] = std::minmax({random_.below(keys_), random_.below(keys_)});
  service::ScanQuery& span = request.span;
  if (random_.chance(0.5)) span.start = "k" + std::to_string(low);
  if (random_.chance(0.5)) span.end = "k" + std::to_string(high) + "m";
  request.key = span.start;
  request.operations.clear();
  for (uint64_t i = 0; i < keys_; ++i) {
    const std::string key = "k" + std::to_string(i);
    if (span.start <= key && (span.end.empty() || key < span.end)) add(request, key, kind);
  }
}

/// The keys differ, and are in no particular order.
void Requests::draw_batch(Request& request, uint64_t number) {
  request.kind = Kind::kBatch;
  std::vector<uint64_t> keys(keys_);
  std::iota(keys.begin(), keys.end(), 0);
  const uint64_t size = random_.between(2, std::min<uint64_t>(keys_, 5));
  for (uint64_t i = 0; i < size; ++i) {
    std::swap(keys[i], keys[random_.between(i, keys_ - 1)]);
    const bool reads = random_.chance(settings_.reads);
    Operation& operation =
        add(request, "k" + std::to_string(keys[i]), reads ? OpKind::kRead : OpKind::kWrite);
    if (!reads && random_.chance(0.8))
      operation.value = value_of(static_cast<char>('a' + i), number);
  }
  request.key = "k" + std::to_string(keys.front());
}

void Requests::draw_transfer(Request& request, uint64_t number) {
  request.kind = Kind::kTransfer;
  const bool is_audit = random_.chance(0.3);
  std::vector<uint64_t> keys(keys_);
  std::iota(keys.begin(), keys.end(), 0);
  const uint64_t size = is_audit ? keys_ : random_.between(2, std::min<uint64_t>(keys_, 4));
  std::vector<std::string> names;
  for (uint64_t i = 0; i < size; ++i) {
    std::swap(keys[i], keys[random_.between(i, keys_ - 1)]);
    names.push_back("k" + std::to_string(keys[i]));
    add(request, names.back(), OpKind::kRead);
  }
  for (uint64_t i = 0; i < size && !is_audit; ++i) {
    add(request, names[i], OpKind::kWrite).value = value_of(static_cast<char>('A' + i), number);
  }
  request.key = names.front();
  request.repeatable = !is_audit && random_.chance(settings_.repeatable_writes);
  const std::string token = request.repeatable ? "t" + std::to_string(number) : std::string();
  kv::Transaction transaction;
  transaction.token = token;
  for (size_t i = 0; i < request.operations.size(); ++i) {
    const std::optional<std::string>& value = request.operations[i].value;
    transaction.then.push_back({kv::Operation::Kind::kGet, names[i % size]});
    if (value) transaction.then.back() = {kv::Operation::Kind::kPut, names[i % size], *value};
  }
  request.command = kv::encode_transaction(transaction).view();
}

void Requests::draw_transaction(Request& request, uint64_t number, std::string_view token) {
  const std::string other = "k" + std::to_string(random_.below(keys_));
  const Known& known = known_[history_of(request.group, request.key)];
  const std::string value = value_of('v', number);
  const std::string other_value = value_of('w', number);
  kv::Transaction transaction;
  transaction.token = token;
  kv::Compare compare;
  compare.kind = known.value ? kv::Compare::Kind::kValue : kv::Compare::Kind::kAbsent;
  compare.key = request.key;
  if (known.value) compare.value = *known.value;
  transaction.compares.push_back(compare);
  transaction.then.push_back({kv::Operation::Kind::kPut, request.key, value});
  transaction.otherwise.push_back({kv::Operation::Kind::kGet, request.key});
  Operation& swap = add(request, request.key, OpKind::kCas);
  swap.expected = known.value;
  swap.value = value;
  if (other != request.key) {
    transaction.then.push_back({kv::Operation::Kind::kPut, other, other_value});
    add(request, other, OpKind::kWrite).value = other_value;
  }
  request.command = kv::encode_transaction(transaction).view();
}

void Requests::learn(GroupId group, const std::string& key,
                     const std::optional<kv::KvValue>& value) {
  Known& known = known_[history_of(group, key)];
  known.value.reset();
  known.revision = kv::Revision();
  if (!value) return;
  known.value = std::string(value->value.view());
  known.revision = value->revision;
}

void Requests::settle(Request& request, const kv::Outcome& outcome) {
  if (request.kind == Kind::kExpiring) {
    MR_COVERAGE("sim: key written that expires");
    return;
  }
  if (request.kind == Kind::kDeleteRange) MR_COVERAGE("sim: several keys removed");
  bool applied = outcome.code == kv::ResultCode::kApplied;
  if (request.kind == Kind::kTransaction) applied = outcome.succeeded;
  Operation& first = request.operations.front();
  if (first.kind == OpKind::kCas) {
    first.swapped = applied;
    if (!applied) {
      MR_COVERAGE("sim: condition did not hold");
      request.operations.resize(1);  // The other key was not written.
      return;
    }
    MR_COVERAGE("sim: condition held");
  }
  for (size_t i = 0; i < request.operations.size(); ++i) {
    Operation& operation = request.operations[i];
    const kv::OperationResult* result = i < outcome.results.size() ? &outcome.results[i] : nullptr;
    if (operation.kind == OpKind::kRead && result->found) operation.value = result->value.view();
    known_[operation.key] = {operation.value, result ? result->revision : outcome.revision};
  }
}

}  // namespace multiraft::sim
