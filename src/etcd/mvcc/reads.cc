#include "etcd/mvcc/reads.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "etcd/api/cluster.pb.h"
#include "etcd/mvcc/range.h"
#include "etcd/mvcc/state.h"
#include "etcd/mvcc/txn.h"
#include "etcd/mvcc/users.h"
#include "etcd/mvcc/wire_fields.h"

namespace multiraft::mvcc {
namespace {

Result<Answer> answered(kv::StoreRows& rows, const AnswerMemory& memory, Deferral* deferral,
                        absl::FunctionRef<void(State&, Answer&)> read) {
  State state(rows, &memory, deferral);
  if (state.meta.revision == 0) state.refuse(etcd_api::kNoLeader);
  Answer answer;
  if (state.ok()) read(state, answer);
  MR_RETURN_IF_ERROR(state.status());
  if (state.error()) return Answer{state.error()};
  answer.charges = state.take_charges();
  return answer;
}

/// For answers that are always small.
Result<Answer> answered(kv::StoreRows& rows, absl::FunctionRef<void(State&, Answer&)> read) {
  return answered(rows, {}, nullptr, read);
}

/// A watcher's event is encoded once by itself, and again as part of a message.
size_t memory_of_event(size_t history_bytes) { return (kItemBytes + history_bytes) * 3 / 2; }

void list_lease_keys(State& state, int64_t lease, etcdserverpb::LeaseTimeToLiveResponse& response) {
  const size_t inline_bytes = state.inline_bytes_left();
  ListSize size;
  state.for_each_key_of(lease, [&](std::string_view key) {
    size.add(delimited_field_bytes(key.size()));
    if (size.bytes + size.items * sizeof(std::string) > inline_bytes) return true;
    state.count_answer(sizeof(std::string) + key.size());
    response.add_keys(key.data(), key.size());
    return true;
  });
  if (size.items == static_cast<size_t>(response.keys_size())) return;
  response.clear_keys();
  const auto encode = [lease](State& pinned, ListCursor& at, size_t bytes, std::string& out) {
    const auto take = [&](std::string_view key) {
      append_field_start(etcdserverpb::LeaseTimeToLiveResponse::kKeysFieldNumber, key.size(), out);
      out.append(key);
      ++at.items;
      at.next_key.assign(key).push_back('\0');
      return out.size() < bytes;
    };
    pinned.for_each_key_of(lease, take, std::string(at.next_key));
  };
  state.defer({&response, size, 0, encode});
}

/// Hashes the keys whose version at `revision` is compacted, and then all later changes. The sweep
/// removes neither, so replicas agree however far each of them has swept.
uint32_t hash_through(State& state, int64_t revision) {
  uint32_t hash = 0;
  std::string bytes;
  const auto add = [&](const Version& version) {
    bytes = encode_head(version.head);
    ByteWriter(bytes).sized(version.key);
    hash = crc32c(version.value, crc32c(bytes, hash));
    return true;
  };
  const int64_t compacted = state.meta.compacted;
  state.for_each_key({{}, std::string_view("\0", 1)}, revision,
                     [&](std::string_view, const Head& head) {
                       if (head.position.revision > compacted) return true;
                       const std::optional<Version> version = state.version_at(head.position);
                       return version && add(*version);
                     });
  state.for_each_change({compacted + 1, 0}, revision, add);
  return hash;
}

}  // namespace

Result<Meta> read_meta(kv::StoreRows& rows) {
  const State state(rows);
  MR_RETURN_IF_ERROR(status_of(state));
  return state.meta;
}

Result<Answer> read_range(kv::StoreRows& rows, const etcdserverpb::RangeRequest& request,
                          CountMemo* counts, const AnswerMemory& memory, Deferral* deferral) {
  return answered(rows, memory, deferral, [&](State& state, Answer& answer) {
    state.refuse(etcd_api::validate(request));
    state.check_revision(request.revision());
    if (!state.ok()) return;
    const int64_t now = state.meta.revision;
    run_range(state, request, now, counts, answer.begin<etcdserverpb::RangeResponse>(now));
  });
}

Result<Answer> read_txn(kv::StoreRows& rows, const etcdserverpb::TxnRequest& request,
                        const AnswerMemory& memory, Deferral* deferral) {
  MR_ASSERT(!etcd_api::writes(request));
  return answered(rows, memory, deferral, [&](State& state, Answer& answer) {
    state.refuse(etcd_api::validate(request));
    if (!state.ok()) return;
    run_reading_txn(state, request, answer.begin<etcdserverpb::TxnResponse>(state.meta.revision));
  });
}

Result<Answer> read_hash(kv::StoreRows& rows, int64_t revision) {
  return answered(rows, [&](State& state, Answer& answer) {
    state.check_revision(revision);
    if (!state.ok()) return;
    auto& response = answer.begin<etcdserverpb::HashKVResponse>(state.meta.revision);
    response.set_hash_revision(revision > 0 ? revision : state.meta.revision);
    response.set_compact_revision(state.meta.compacted > 0 ? state.meta.compacted : -1);
    response.set_hash(hash_through(state, response.hash_revision()));
  });
}

Result<Answer> read_lease(kv::StoreRows& rows, const etcdserverpb::LeaseTimeToLiveRequest& request,
                          const AnswerMemory& memory, Deferral* deferral) {
  return answered(rows, memory, deferral, [&](State& state, Answer& answer) {
    auto& response = answer.begin<etcdserverpb::LeaseTimeToLiveResponse>(state.meta.revision);
    const std::optional<LeaseRow> row = state.lease(request.id());
    response.set_id(request.id());
    response.set_ttl(row ? row->lease.ttl_s : -1);
    response.set_grantedttl(row ? row->lease.ttl_s : 0);
    if (row && request.keys()) list_lease_keys(state, request.id(), response);
  });
}

Result<std::vector<Lease>> read_leases(kv::StoreRows& rows) {
  State state(rows);
  std::vector<Lease> leases;
  const auto take = [&](std::string_view key, std::string_view row) {
    const std::optional<int64_t> id = state.intact(lease_of(key));
    const std::optional<LeaseRow> found = id ? state.intact(decode_lease(*id, row)) : std::nullopt;
    if (found) leases.push_back(found->lease);
    return true;
  };
  if (state.meta.leases > 0) state.scan(row_key(Table::kLeases), table_end(Table::kLeases), take);
  MR_RETURN_IF_ERROR(status_of(state));
  return leases;
}

Result<Answer> read_user(kv::StoreRows& rows, std::string_view name) {
  return answered(rows, [&](State& state, Answer& answer) { answer_user(state, name, answer); });
}

Result<Answer> read_users(kv::StoreRows& rows) { return answered(rows, answer_users); }

Result<Answer> read_role(kv::StoreRows& rows, std::string_view name) {
  return answered(rows, [&](State& state, Answer& answer) { answer_role(state, name, answer); });
}

Result<Answer> read_roles(kv::StoreRows& rows) { return answered(rows, answer_roles); }

Result<History> read_history(kv::StoreRows& rows, const HistoryRequest& request, WantsEvent wants,
                             const AnswerMemory& memory) {
  State state(rows, &memory);
  const int64_t from = std::max<int64_t>(request.from, 1);
  History history{state.meta, from < state.meta.compacted, from};
  size_t changes = 0;
  size_t bytes = 0;
  int64_t first = 0;
  int64_t last = 0;
  const auto take = [&](const Version& version) {
    const int64_t revision = version.head.position.revision;
    const bool is_full = changes >= request.changes_max || bytes >= request.bytes_max;
    // A page ends only between revisions. A watcher's position is a revision, so it could not
    // resume in the middle of one.
    if (is_full && changes > 0 && revision != last) {
      history.next = revision;
      return false;
    }
    last = revision;
    if (changes++ == 0) first = revision;
    bytes += version.head.history_bytes;
    if (!wants(version.key, !version.head.exists())) return true;
    state.count_answer(memory_of_event(version.head.history_bytes));
    mvccpb::Event& event = history.events.emplace_back();
    describe(version, event);
    // The sweep may already have removed the version that a change at the compacted revision
    // replaced. We always omit it, so that the event does not depend on the sweep's progress.
    if (!request.previous || version.before.revision == 0 || revision <= state.meta.compacted) {
      return true;
    }
    bytes += version.before_bytes;
    state.count_answer(memory_of_event(version.before_bytes));
    const std::optional<Version> before = state.version_at(version.before);
    if (before && before->head.exists()) describe(*before, *event.mutable_prev_kv());
    return true;
  };
  if (!history.compacted && from <= state.meta.revision) {
    history.next = state.meta.revision + 1;
    state.for_each_change({from, 0}, state.meta.revision, take);
  }
  if (state.error() == etcd_api::kAnswerTooLarge || state.error() == etcd_api::kNoAnswerMemory) {
    // Memory ran out within the revision `last`. We drop its events and return the complete
    // revisions before it. If there are none, a shortage on the node is worth a retry, whereas a
    // revision that exceeds the limit of one response will never fit.
    const etcd_api::Error error = state.take_error();
    if (last == first && error == etcd_api::kNoAnswerMemory) {
      return Status(StatusCode::kOverloaded, std::string(error.text));
    }
    history.is_too_large = last == first;
    history.next = last;
    std::erase_if(history.events,
                  [&](const mvccpb::Event& event) { return event.kv().mod_revision() == last; });
  }
  MR_RETURN_IF_ERROR(status_of(state));
  history.charges = state.take_charges();
  return history;
}

}  // namespace multiraft::mvcc
