#include "etcd/mvcc/range.h"

#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "etcd/mvcc/key_count.h"
#include "etcd/mvcc/range_sorter.h"
#include "etcd/mvcc/wire_fields.h"

namespace multiraft::mvcc {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

bool is_within(int64_t revision, int64_t min, int64_t max) {
  return revision >= min && (max == 0 || revision <= max);
}

bool passes_filters(const RangeRequest& request, const Head& head) {
  return is_within(head.position.revision, request.min_mod_revision(),
                   request.max_mod_revision()) &&
         is_within(head.create_revision, request.min_create_revision(),
                   request.max_create_revision());
}

size_t key_limit_of(const RangeRequest& request) {
  return request.limit() > 0 ? static_cast<size_t>(request.limit())
                             : std::numeric_limits<size_t>::max();
}

/// What append_item() will write. The value need not be read for this.
size_t encoded_bytes_of(const RangeRequest& request, std::string_view key, const Head& head) {
  const size_t value_bytes = request.keys_only() ? 0 : value_bytes_of(key, head);
  return delimited_field_bytes(
      delimited_field_bytes(key.size()) + integer_field_bytes(head.create_revision) +
      integer_field_bytes(head.position.revision) + integer_field_bytes(head.version) +
      (value_bytes == 0 ? 0 : delimited_field_bytes(value_bytes)) +
      integer_field_bytes(head.lease));
}

void append_item(const mvccpb::KeyValue& item, std::string& out) {
  append_field_start(RangeResponse::kKvsFieldNumber, item.ByteSizeLong(), out);
  item.AppendToString(&out);
}

size_t memory_of(const ListSize& size) { return size.bytes + size.items * kItemBytes; }

void load_item(State& state, std::string_view key, const Head& head, bool keys_only,
               mvccpb::KeyValue& item) {
  describe(key, head, item);
  if (!keys_only) item.mutable_value()->assign(state.value_of(head));
}

void load_item(State& state, Position position, bool keys_only, mvccpb::KeyValue& item) {
  const std::optional<Version> version = state.version_at(position);
  if (!version) return;
  describe(version->key, version->head, item);
  if (!keys_only) item.mutable_value()->assign(version->value);
}

/// Each piece continues the scan, so the list holds nothing per key.
auto scanning_encoder(const RangeRequest& request, int64_t revision, size_t items) {
  return [request, revision, items](State& state, ListCursor& at, size_t bytes, std::string& out) {
    const std::string from = at.items == 0 ? request.key() : at.next_key;
    mvccpb::KeyValue item;
    const auto take = [&](std::string_view key, const Head& head) {
      if (!passes_filters(request, head)) return true;
      load_item(state, key, head, request.keys_only(), item);
      append_item(item, out);
      return ++at.items < items && out.size() < bytes;
    };
    state.for_each_key({from, request.range_end()}, revision, take);
    at.next_key = item.key() + '\0';
  };
}

auto sorted_encoder(std::vector<Position> positions, bool keys_only) {
  return [order = std::move(positions), keys_only](State& state, ListCursor& at, size_t bytes,
                                                   std::string& out) {
    mvccpb::KeyValue item;
    while (state.ok() && at.items < order.size() && out.size() < bytes) {
      load_item(state, order[at.items++], keys_only, item);
      append_item(item, out);
    }
  };
}

void list_in_key_order(State& state, const RangeRequest& request, int64_t revision,
                       CountMemo* counts, RangeResponse& response) {
  const auto span = etcd_api::RequestedKeys::of(request);
  const size_t limit = key_limit_of(request);
  const size_t inline_bytes = state.inline_bytes_left();
  std::vector<std::pair<std::string, Head>> matches;
  ListSize size;
  int64_t count = 0;
  int64_t count_in_page = 0;
  std::string next_page;
  const auto take = [&](std::string_view key, const Head& head) {
    ++count;
    if (!passes_filters(request, head)) return true;
    if (size.items == limit) {
      response.set_more(true);
      return false;
    }
    const size_t bytes = encoded_bytes_of(request, key, head);
    size.add(bytes);
    count_in_page = count;
    if (size.items == limit) next_page.assign(key).push_back('\0');
    if (memory_of(size) > inline_bytes) return true;
    matches.emplace_back(key, head);
    state.count_answer(kItemBytes + bytes);
    return true;
  };
  state.count_steps(state.for_each_key(span, revision, take));
  if (response.more()) {
    const etcd_api::RequestedKeys rest{next_page, span.range_end};
    const std::optional<int64_t> known = counts ? counts->find(span, revision) : std::nullopt;
    count = known ? *known : count_in_page + count_keys(state, rest, revision, counts);
    // A client that pages through a list asks next for the rest, at the same revision.
    if (counts && state.ok()) counts->add(rest, revision, count - count_in_page);
  }
  if (!state.ok()) return;
  response.set_count(count);
  if (matches.size() < size.items) {
    return state.defer({&response, size, sizeof request + request.ByteSizeLong(),
                        scanning_encoder(request, revision, size.items)});
  }
  response.mutable_kvs()->Reserve(static_cast<int>(matches.size()));
  for (auto& [key, head] : matches) {
    load_item(state, std::exchange(key, {}), head, request.keys_only(), *response.add_kvs());
  }
}

/// Sets `count` and `more`, and returns the versions that the response lists.
std::vector<Position> sort_range(State& state, const RangeRequest& request, int64_t revision,
                                 RangeResponse& response, ListSize& size) {
  RangeSorter sorter(state, request, key_limit_of(request));
  const auto take = [&](std::string_view key, const Head& head) {
    response.set_count(response.count() + 1);
    if (passes_filters(request, head)) sorter.add(head, encoded_bytes_of(request, key, head));
    return true;
  };
  state.count_steps(state.for_each_key(etcd_api::RequestedKeys::of(request), revision, take));
  response.set_more(sorter.exceeds_limit());
  const auto& entries = sorter.finish();
  if (!state.ok()) return {};
  std::vector<Position> order;
  order.reserve(entries.size());
  for (const RangeSorter::Entry& entry : entries) {
    order.push_back(entry.position);
    size.add(entry.encoded_bytes);
  }
  return order;
}

void list_sorted(State& state, const RangeRequest& request, int64_t revision,
                 RangeResponse& response) {
  ListSize size;
  std::vector<Position> order = sort_range(state, request, revision, response, size);
  if (memory_of(size) > state.inline_bytes_left()) {
    return state.defer({&response, size, size.items * sizeof(Position),
                        sorted_encoder(std::move(order), request.keys_only())});
  }
  state.count_answer(memory_of(size));
  for (const Position& position : order) {
    if (state.ok()) load_item(state, position, request.keys_only(), *response.add_kvs());
  }
}

}  // namespace

void run_range(State& state, const RangeRequest& request, int64_t now, CountMemo* counts,
               RangeResponse& response) {
  const int64_t revision = request.revision() > 0 ? request.revision() : now;
  MR_ASSERT(revision <= now);
  if (request.count_only()) {
    response.set_count(count_keys(state, etcd_api::RequestedKeys::of(request), revision, counts));
  } else if (request.sort_target() == RangeRequest::KEY &&
             request.sort_order() != RangeRequest::DESCEND) {
    list_in_key_order(state, request, revision, counts, response);
  } else {
    list_sorted(state, request, revision, response);
  }
}

}  // namespace multiraft::mvcc
