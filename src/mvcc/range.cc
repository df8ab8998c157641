#include "mvcc/range.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>
#include <vector>
#include "base/assert.h"

namespace multiraft::mvcc {
namespace {

using etcdserverpb::RangeRequest;

struct Match {
  std::string key;
  Head head;
  std::string value{};
};

bool is_within(int64_t revision, int64_t min, int64_t max) {
  return revision >= min && (max == 0 || revision <= max);
}

bool passes_filters(const RangeRequest& request, const Head& head) {
  return is_within(head.position.revision, request.min_mod_revision(),
                   request.max_mod_revision()) &&
         is_within(head.create_revision, request.min_create_revision(),
                   request.max_create_revision());
}

bool sorts_before(RangeRequest::SortTarget target, const Match& a, const Match& b) {
  if (target == RangeRequest::VERSION) return a.head.version < b.head.version;
  if (target == RangeRequest::CREATE) return a.head.create_revision < b.head.create_revision;
  if (target == RangeRequest::MOD) return a.head.position.revision < b.head.position.revision;
  return target == RangeRequest::VALUE ? a.value < b.value : a.key < b.key;
}

void load_values(State& state, std::vector<Match>& matches) {
  for (Match& match : matches) {
    if (!state.ok()) return;
    match.value = state.value_of(match.head);
    state.count_answer(match.value.size());
  }
}

}  // namespace

void run_range(State& state, const RangeRequest& request, int64_t now, CountMemo* counts,
               etcdserverpb::RangeResponse& response) {
  const auto span = etcd_api::KeySpan::of(request);
  const int64_t revision = request.revision() > 0 ? request.revision() : now;
  MR_ASSERT(revision <= now);
  const size_t limit = request.limit() > 0 ? static_cast<size_t>(request.limit())
                                           : std::numeric_limits<size_t>::max();
  const bool descends = request.sort_order() == RangeRequest::DESCEND;
  const bool is_sorted = request.sort_target() == RangeRequest::KEY && !descends;
  if (span.is_single()) counts = nullptr;
  // The keys at a completed revision never change, so a remembered count cannot become stale.
  const std::optional<int64_t> known = counts ? counts->find(span, revision) : std::nullopt;

  std::vector<Match> matches;
  int64_t count = 0;
  int64_t count_through_last = 0;
  const auto take = [&](std::string_view key, const Head& head) {
    ++count;
    if (request.count_only()) return !known;
    if (!passes_filters(request, head)) return true;
    if (is_sorted && matches.size() == limit) {
      response.set_more(true);
      return !known;
    }
    matches.push_back({std::string(key), head});
    count_through_last = count;
    state.count_answer(kItemBytes + key.size());
    return true;
  };
  state.count_steps(state.for_each_key(span, revision, take));
  if (!state.ok()) return;
  response.set_count(known.value_or(count));
  if (counts && !known) counts->add(span, revision, count);
  if (counts && response.more()) {
    // A client that pages through a list asks next for the keys after the last one returned, at the
    // same revision, so we remember that count as well.
    MR_ASSERT(!matches.empty());
    counts->add({matches.back().key + '\0', span.range_end}, revision,
                response.count() - count_through_last);
  }

  const bool by_value = request.sort_target() == RangeRequest::VALUE;
  if (by_value) load_values(state, matches);
  if (!is_sorted) {
    std::stable_sort(matches.begin(), matches.end(), [&](const Match& a, const Match& b) {
      return sorts_before(request.sort_target(), descends ? b : a, descends ? a : b);
    });
  }
  if (matches.size() > limit) {
    matches.resize(limit);
    response.set_more(true);
  }
  if (!by_value && !request.keys_only()) load_values(state, matches);
  if (!state.ok()) return;
  response.mutable_kvs()->Reserve(static_cast<int>(matches.size()));
  for (Match& match : matches) {
    mvccpb::KeyValue& item = *response.add_kvs();
    describe(std::exchange(match.key, {}), match.head, item);
    if (!request.keys_only()) item.set_value(std::move(match.value));
  }
}

}  // namespace multiraft::mvcc
