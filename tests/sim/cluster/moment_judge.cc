#include "moment_judge.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "keyspace/remote_ranges.h"
#include "kv/counter.h"

namespace multiraft::sim {
namespace {

/// A key after all commits up to some moment.
struct KeyAtMoment {
  const KeySpace::Version* version = nullptr;  ///< Null: the key is missing.
  /// Shared adds have finished in another order than they committed. The counter exists, but has
  /// never held its sum of that moment, so no reader may have seen it.
  bool is_between_sums = false;

  bool exists() const { return version != nullptr || is_between_sums; }
};

KeyAtMoment key_at_moment(const KeySpace& truth, std::string_view key, uint64_t moment) {
  const KeySpace::Versions& all = truth.versions(std::string(key));
  const auto is_committed = [moment](const KeySpace::Version& v) { return v.moment <= moment; };
  const auto later = std::ranges::find_if_not(all, is_committed);
  if (std::any_of(later, all.end(), is_committed)) return {nullptr, true};
  if (later == all.begin() || !std::prev(later)->value) return {};
  return {&*std::prev(later)};
}

bool holds_at(const KeySpace& truth, const kv::Compare& compare, uint64_t moment) {
  using Kind = kv::Compare::Kind;
  if (compare.is_count()) {
    const auto exists = [&](const auto& key) { return key_at_moment(truth, key, moment).exists(); };
    const auto keys = truth.keys(std::string(compare.key), std::string(compare.end));
    return std::ranges::count_if(keys, exists) == compare.count;
  }
  const KeyAtMoment key = key_at_moment(truth, compare.key, moment);
  if (compare.kind == Kind::kExists) return key.exists();
  if (compare.kind == Kind::kAbsent) return !key.exists();
  return key.version != nullptr &&
         (compare.kind == Kind::kRevision ? key.version->etag == compare.revision
                                          : key.version->value == compare.value);
}

/// Without an outcome, only the comparisons are known to have held.
bool is_explained_at(const KeySpace& truth, const kv::Transaction& transaction,
                     const std::optional<kv::Outcome>& outcome, uint64_t moment) {
  const bool holds = std::ranges::all_of(
      transaction.compares, [&](const kv::Compare& each) { return holds_at(truth, each, moment); });
  if (!outcome) return holds;
  const auto& branch = holds ? transaction.then : transaction.otherwise;
  const auto is_right = [&](const kv::Operation& operation, const kv::OperationResult& result) {
    if (result.kind != operation.kind || kv::is_hidden_sum(result) != operation.hides_sum) {
      return false;
    }
    if (operation.kind == kv::Operation::Kind::kPut || operation.kind == kv::Operation::Kind::kAdd)
      return true;
    const KeyAtMoment key = key_at_moment(truth, operation.key, moment);
    if (result.found != key.exists()) return false;
    return operation.kind == kv::Operation::Kind::kDelete || !result.found ||
           (key.version != nullptr && key.version->value == result.value.view() &&
            key.version->etag == result.revision);
  };
  return holds == outcome->succeeded && std::ranges::equal(branch, outcome->results, is_right);
}

const KeySpace::Version* version_of_put(const KeySpace& truth, const kv::Operation& put) {
  for (const KeySpace::Version& version : truth.versions(std::string(put.key))) {
    if (version.value == put.value) return &version;
  }
  return nullptr;
}

std::string judge_commit(const KeySpace& truth, const kv::Transaction& transaction,
                         const MomentJudge::Call& call, uint64_t moment) {
  if (call.is_refused || (call.outcome && !call.outcome->succeeded)) {
    return "INVENTED: a transaction is applied, although its response says that it has failed";
  }
  if (moment > call.returned) return "LOST: a transaction is acknowledged before its commit";
  if (!is_explained_at(truth, transaction, call.outcome, moment - 1)) {
    return "NOT SERIALIZABLE: a transaction has not seen the state before its commit";
  }
  for (size_t i = 0; i < transaction.then.size(); ++i) {
    const kv::Operation& operation = transaction.then[i];
    const KeySpace::Version* const now = key_at_moment(truth, operation.key, moment).version;
    if (operation.kind == kv::Operation::Kind::kDelete && now != nullptr) {
      return "HALF: a transaction commits without its delete";
    }
    if (operation.kind == kv::Operation::Kind::kPut &&
        (now == nullptr || now->value != operation.value ||
         (call.outcome && call.outcome->results[i].revision != now->etag))) {
      return "HALF: a put has another value or revision than its transaction says";
    }
  }
  return "";
}

/// The changes of a counter with the moments of their commits. Its rows only show the order of the
/// finishes.
std::vector<std::pair<uint64_t, int64_t>> addends_of(const KeySpace& truth, std::string_view key) {
  std::vector<std::pair<uint64_t, int64_t>> addends;
  int64_t before = 0;
  for (const KeySpace::Version& version : truth.versions(std::string(key))) {
    const int64_t value = kv::parse_counter(version.value.value_or("")).value_or(0);
    addends.emplace_back(version.moment, value - std::exchange(before, value));
  }
  return addends;
}

/// A bound is exact: an add commits only within it, and fails only if it would cross it.
std::string judge_bounds(const KeySpace& truth, const kv::Operation& add,
                         const MomentJudge::Call& call) {
  const auto addends = addends_of(truth, add.key);
  const auto crosses_after = [&](uint64_t moment) {
    int64_t sum = add.by;
    for (const auto& [committed, by] : addends) sum += committed <= moment ? by : 0;
    return add.by > 0 ? sum > add.rule.at_most : sum < add.rule.at_least;
  };
  for (const auto& [committed, by] : addends) {
    if (by != add.by) continue;
    if (call.is_refused) return "INVENTED: an add is applied, although it has failed";
    return crosses_after(committed - 1) ? "NOT SERIALIZABLE: an add has crossed its bound" : "";
  }
  if (!call.has_crossed_bound) return "";
  for (uint64_t moment = call.called; moment <= call.returned; ++moment) {
    if (crosses_after(moment)) return "";
  }
  return "NOT SERIALIZABLE: an add has failed within its bound";
}

std::string judge_call(const KeySpace& truth, const kv::Transaction& transaction,
                       const MomentJudge::Call& call) {
  for (const kv::Operation& operation : transaction.then) {
    const std::string wrong = operation.has_rule() ? judge_bounds(truth, operation, call) : "";
    if (!wrong.empty()) return wrong;
  }
  const auto put =
      std::ranges::find(transaction.then, kv::Operation::Kind::kPut, &kv::Operation::kind);
  if (put != transaction.then.end()) {
    if (const KeySpace::Version* const written = version_of_put(truth, *put)) {
      return judge_commit(truth, transaction, call, written->moment);
    }
    if (call.outcome && call.outcome->succeeded) return "LOST: a transaction is not applied";
  }
  if (!call.outcome || call.is_refused) return "";
  for (uint64_t moment = call.called; moment <= call.returned; ++moment) {
    if (is_explained_at(truth, transaction, call.outcome, moment)) return "";
  }
  return "NOT SERIALIZABLE: no moment of a request has the state that it has seen";
}

std::string describe_call(const kv::Transaction& transaction, const MomentJudge::Call& call) {
  std::string text = " (moment " + std::to_string(call.called) + ", " +
                     std::to_string(transaction.compares.size()) + " comparisons, keys";
  for (const kv::Operation& operation : transaction.then) text.append(" ").append(operation.key);
  return text + ")";
}

}  // namespace

std::string MomentJudge::judge(const KeySpace& truth) const {
  for (const Call& call : calls_) {
    const keyspace::ClientCommand command(call.transaction);
    const kv::Transaction& transaction = command.view()->transaction;
    const std::string wrong = judge_call(truth, transaction, call);
    if (!wrong.empty()) return wrong + describe_call(transaction, call);
  }
  return "";
}

}  // namespace multiraft::sim
