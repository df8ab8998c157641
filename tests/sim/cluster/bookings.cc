#include "bookings.h"

#include <algorithm>
#include <set>
#include <vector>

#include "base/coverage.h"
#include "base/range_groups.h"

namespace multiraft::sim {
namespace {

std::string key_at(uint64_t index) { return "k" + std::to_string(index); }

/// Each end is open, or at a key of the clients, or between two of them.
SpanCount draw_count(uint64_t keys, const KeySpace& truth, Prng& random) {
  const auto [low, high] = std::minmax({random.below(keys), random.below(keys)});
  SpanCount count;
  if (random.chance(0.8)) count.start = key_at(low);
  if (random.chance(0.8)) count.end = key_at(high) + "m";
  for (const std::string& key : truth.keys(count.start, count.end)) {
    count.keys += truth.exists(key) ? 1 : 0;
  }
  if (random.chance(0.1)) count.keys ^= 1;
  return count;
}

/// The amounts are so far apart that neither an amount nor a sum occurs twice.
int64_t draw_amount(Prng& random) {
  const auto amount = static_cast<int64_t>(random.between(1, uint64_t{1} << 48));
  return random.chance(0.5) ? amount : -amount;
}

}  // namespace

Request draw_booking(const Settings& settings, const KeySpace& truth, uint64_t number,
                     Prng& random) {
  const uint64_t keys = settings.range_keys;
  std::vector<SpanCount> counts;
  if (random.chance(0.7)) counts.push_back(draw_count(keys, truth, random));
  if (random.chance(0.15)) counts.push_back(draw_count(keys, truth, random));
  std::set<std::string> changed;
  std::set<std::string> counters;
  if (counts.empty() || random.chance(0.85)) {
    for (uint64_t i = random.between(1, 2); i > 0; --i) changed.insert(key_at(random.below(keys)));
    for (const uint64_t index : {uint64_t{0}, keys - 1}) {
      if (random.chance(0.2)) counters.insert(key_at(index) + SerialJudge::kCounterSuffix);
    }
  }

  Request request;
  request.kind = Request::Kind::kBooking;
  request.group = kFirstRangeGroup;
  request.key = changed.empty() ? counts.front().start : *changed.begin();
  // Only a transaction with an idempotency key takes the short commit, so every seed needs some.
  request.repeatable = !changed.empty() && random.chance(std::max(settings.repeatable_writes, 0.7));
  const std::string token = request.repeatable ? "t" + std::to_string(number) : std::string();
  kv::Transaction booking;
  booking.token = token;
  for (const SpanCount& count : counts) {
    booking.compares.push_back(kv::count_compare(count.start, count.end, count.keys));
  }
  request.operations.reserve(changed.size());  // The transaction refers to their values.
  for (const std::string& key : changed) {
    linearizability::Operation& write = request.operations.emplace_back();
    write.key = history_of(request.group, key);
    write.kind = linearizability::OpKind::kWrite;
    if (truth.exists(key)) {
      // The result of a delete has no revision, so a get shows which value it removes.
      booking.then.push_back({kv::Operation::Kind::kGet, key});
      booking.then.push_back({kv::Operation::Kind::kDelete, key});
      continue;
    }
    const std::string& value = write.value.emplace(key + "." + std::to_string(number));
    booking.then.push_back({kv::Operation::Kind::kPut, key, value});
    booking.then.back().keeps_ttl = random.chance(0.2);
    // Without a time to live of its own, such a put would refuse to create the key.
    if (booking.then.back().keeps_ttl) booking.then.back().ttl_seconds = limits::kTtlSecondsMax;
  }
  for (const std::string& key : counters) {
    booking.then.push_back(
        {.kind = kv::Operation::Kind::kAdd, .key = key, .by = draw_amount(random)});
  }
  request.command = kv::encode_transaction(booking).view();
  return request;
}

SerialJudge::Event event_of_booking(const kv::Transaction& booking, const kv::Outcome* outcome) {
  SerialJudge::Event event;
  const bool has_failed = outcome != nullptr && !outcome->succeeded;
  if (has_failed && booking.compares.size() > 1) return event;  // Any of them may have been false.
  for (const kv::Compare& compare : booking.compares) {
    event.counts.push_back({std::string(compare.key == kv::kLowestKey ? "" : compare.key),
                            std::string(compare.end == kv::keyspace_end() ? "" : compare.end),
                            compare.count, !has_failed});
  }
  if (has_failed) {
    MR_COVERAGE("sim: count did not hold");
    return event;
  }
  if (outcome != nullptr && !event.counts.empty()) MR_COVERAGE("sim: count held");
  for (size_t i = 0; i < booking.then.size(); ++i) {
    const kv::Operation& operation = booking.then[i];
    const std::string key(operation.key);
    if (operation.kind == kv::Operation::Kind::kPut)
      event.writes.emplace_back(key, operation.value);
    if (operation.kind == kv::Operation::Kind::kAdd) event.adds.push_back({key, operation.by});
    if (outcome == nullptr) continue;
    const kv::OperationResult& result = outcome->results[i];
    if (operation.kind == kv::Operation::Kind::kDelete) {
      event.add_delete(key, result.found, kv::Revision(outcome->results[i - 1].revision.value + 1));
    }
    if (operation.kind == kv::Operation::Kind::kAdd) {
      MR_COVERAGE("sim: add returns its sum");
      event.adds.back().sum = result.value.view();
    }
  }
  return event;
}

}  // namespace multiraft::sim
