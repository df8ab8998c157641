#include "etcd/mvcc/txn.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <compare>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "etcd/mvcc/range.h"

namespace multiraft::mvcc {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::PutRequest;
using etcdserverpb::PutResponse;
using etcdserverpb::RequestOp;
using etcdserverpb::ResponseOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

/// Limits the compares and deletions of one request. Every replica executes them and counts the
/// same rows, so all replicas refuse the same requests.
constexpr uint64_t kRowsLookedAtMax = 20'000'000;
/// Comparing a value counts as one row for each multiple of this size.
constexpr uint64_t kComparedBytesPerRow = 256;

/// Successive keys that are to be deleted, with their newest versions.
struct Piece {
  void add(std::string_view key, const Head& head) {
    keys.emplace_back(key, head);
    bytes += sizeof keys.back() + key.size();
  }
  bool is_full() const { return bytes >= kPieceBytesMax; }

  std::vector<std::pair<std::string, Head>> keys{};
  size_t bytes = 0;
};
// A single key must not fill a piece, because its span has no end up to which to continue.
static_assert(kPieceBytesMax > 2 * etcd_api::kKeyBytesMax);

/// Executes one request. Responses are null where this node does not answer.
class Operations {
 public:
  /// `writer` is null for a request that writes nothing.
  Operations(State& state, Writer* writer) : state_(state), writer_(writer) {}

  void check_key(const PutRequest& request) {
    if (state_.meta.no_space()) state_.refuse(etcd_api::kNoSpace);
    const bool needs_key = request.ignore_value() || request.ignore_lease();
    if (needs_key && !state_.newest(request.key()).exists()) state_.refuse(etcd_api::kKeyNotFound);
  }
  void check_lease(const PutRequest& request) {
    if (request.lease() != 0 && !state_.lease(request.lease())) {
      state_.refuse(etcd_api::kLeaseNotFound);
    }
  }
  /// Chooses all branches and checks their operations, by the state before the request.
  void decide(const TxnRequest& txn);

  void put(const PutRequest& request, PutResponse* response);
  void delete_range(const DeleteRangeRequest& request, DeleteRangeResponse* response);
  void perform(const TxnRequest& txn, TxnResponse* response);

 private:
  int64_t now() const { return writer_ != nullptr ? writer_->now() : state_.meta.revision; }
  bool look_at(uint64_t rows) {
    rows_ += rows;
    if (rows_ > kRowsLookedAtMax) state_.refuse(etcd_api::kTooManyKeys);
    return state_.ok();
  }
  std::strong_ordering order(const Compare& compare, const Head& head);
  bool holds(const Compare& compare, const Head& head);
  bool holds(const Compare& compare);
  void perform(const RequestOp& operation, ResponseOp* response);
  void answer_with(const Head& old, mvccpb::KeyValue& out);

  State& state_;
  Writer* const writer_;
  absl::InlinedVector<bool, 8> decisions_;  ///< In the order in which perform() needs them.
  size_t performed_ = 0;
  uint64_t rows_ = 0;
};

std::strong_ordering Operations::order(const Compare& compare, const Head& head) {
  const Compare::CompareTarget target = compare.target();
  if (target == Compare::VERSION) return head.version <=> compare.version();
  if (target == Compare::CREATE) return head.create_revision <=> compare.create_revision();
  if (target == Compare::MOD) return head.position.revision <=> compare.mod_revision();
  if (target == Compare::LEASE) return head.lease <=> compare.lease();
  if (target != Compare::VALUE) return std::strong_ordering::equal;
  look_at(head.history_bytes / kComparedBytesPerRow);
  return state_.value_of(head).compare(compare.value()) <=> 0;
}

bool Operations::holds(const Compare& compare, const Head& head) {
  const std::strong_ordering found = order(compare, head);
  if (compare.result() == Compare::EQUAL) return std::is_eq(found);
  if (compare.result() == Compare::GREATER) return std::is_gt(found);
  if (compare.result() == Compare::LESS) return std::is_lt(found);
  return compare.result() != Compare::NOT_EQUAL || std::is_neq(found);
}

bool Operations::holds(const Compare& compare) {
  bool any = false;
  bool all = true;
  look_at(state_.for_each_key(etcd_api::RequestedKeys::of(compare), now(),
                              [&](std::string_view, const Head& head) {
                                any = true;
                                return all = holds(compare, head);
                              }));
  // As in etcd, a missing key compares like one whose fields are zero, but it has no value.
  return any ? all : compare.target() != Compare::VALUE && holds(compare, Head());
}

// As in etcd, all compares, including nested ones, see the state before the transaction. We
// therefore choose every branch before the first write, and perform() replays those choices.
void Operations::decide(const TxnRequest& txn) {
  const bool succeeds = std::all_of(txn.compare().begin(), txn.compare().end(),
                                    [&](const Compare& compare) { return holds(compare); });
  decisions_.push_back(succeeds);
  for (const RequestOp& operation : succeeds ? txn.success() : txn.failure()) {
    if (operation.has_request_txn()) decide(operation.request_txn());
    if (operation.has_request_range()) state_.check_revision(operation.request_range().revision());
    if (!operation.has_request_put()) continue;
    check_key(operation.request_put());
    check_lease(operation.request_put());
  }
}

void Operations::answer_with(const Head& old, mvccpb::KeyValue& out) {
  state_.count_answer(kItemBytes + old.history_bytes);
  if (const std::optional<Version> version = state_.version_at(old.position)) {
    describe(*version, out);
  }
}

void Operations::put(const PutRequest& request, PutResponse* response) {
  MR_ASSERT(writer_ != nullptr);
  const Head old = state_.newest(request.key());
  if (response != nullptr && request.prev_kv() && old.exists()) {
    writer_->read_for_answer([&] { answer_with(old, *response->mutable_prev_kv()); });
  }
  // The old value is copied because its view is valid only until the next read of a row.
  const std::string kept(request.ignore_value() ? state_.value_of(old) : "");
  writer_->put(request.key(), old, request.ignore_value() ? kept : request.value(),
               request.ignore_lease() ? old.lease : request.lease());
  if (response != nullptr) response->mutable_header()->set_revision(now());
}

void Operations::delete_range(const DeleteRangeRequest& request, DeleteRangeResponse* response) {
  MR_ASSERT(writer_ != nullptr);
  // Rows must not be written during a scan, so the keys are collected first, one piece at a time.
  // The first scan continues to the end of the range, so that a deletion beyond the limits is
  // refused before it has written anything.
  const auto span = etcd_api::RequestedKeys::of(request);
  const int64_t revision = now();
  Piece piece;
  size_t count = 0;
  size_t bytes = 0;
  look_at(state_.for_each_key(span, revision, [&](std::string_view key, const Head& head) {
    if (!piece.is_full()) piece.add(key, head);
    bytes += 2 * key.size();  // In the history, and in the row of the key.
    if (++count > kChangedKeysMax || bytes > kChangedBytesMax) {
      state_.refuse(etcd_api::kTooManyKeys);
    }
    return true;
  }));
  while (state_.ok()) {
    for (const std::pair<std::string, Head>& each : piece.keys) {
      if (response != nullptr && request.prev_kv()) {
        writer_->read_for_answer([&] { answer_with(each.second, *response->add_prev_kvs()); });
      }
      writer_->erase(each.first, each.second);
    }
    if (!piece.is_full()) break;
    const std::string from = piece.keys.back().first + '\0';
    piece = {};
    state_.for_each_key({from, span.range_end}, revision,
                        [&](std::string_view key, const Head& head) {
                          piece.add(key, head);
                          return !piece.is_full();
                        });
  }
  if (response == nullptr) return;
  response->set_deleted(static_cast<int64_t>(count));
  response->mutable_header()->set_revision(now());
}

void Operations::perform(const RequestOp& operation, ResponseOp* response) {
  if (operation.has_request_put()) {
    put(operation.request_put(), response ? response->mutable_response_put() : nullptr);
  } else if (operation.has_request_delete_range()) {
    delete_range(operation.request_delete_range(),
                 response ? response->mutable_response_delete_range() : nullptr);
  } else if (operation.has_request_txn()) {
    perform(operation.request_txn(), response ? response->mutable_response_txn() : nullptr);
  } else if (response != nullptr) {
    etcdserverpb::RangeResponse& ranged = *response->mutable_response_range();
    ranged.mutable_header()->set_revision(now());
    // The range sees the earlier writes of this transaction. It must not use the count memo,
    // because later operations may still change the same revision.
    const auto read = [&] { run_range(state_, operation.request_range(), now(), nullptr, ranged); };
    writer_ != nullptr ? writer_->read_for_answer(read) : read();
  }
}

void Operations::perform(const TxnRequest& txn, TxnResponse* response) {
  MR_ASSERT(performed_ < decisions_.size());
  const bool succeeds = decisions_[performed_++];
  for (const RequestOp& operation : succeeds ? txn.success() : txn.failure()) {
    if (!state_.ok()) return;
    perform(operation, response ? response->add_responses() : nullptr);
  }
  if (response == nullptr) return;
  response->set_succeeded(succeeds);
  response->mutable_header()->set_revision(now());
}

}  // namespace

void run_put(Writer& writer, const PutRequest& request) {
  Operations operations(writer.state(), &writer);
  // Outside a Txn, etcd looks for the lease first.
  operations.check_lease(request);
  operations.check_key(request);
  operations.put(request, writer.answer<PutResponse>());
}

void run_delete_range(Writer& writer, const DeleteRangeRequest& request) {
  Operations(writer.state(), &writer).delete_range(request, writer.answer<DeleteRangeResponse>());
}

void run_txn(Writer& writer, const TxnRequest& request) {
  Operations operations(writer.state(), &writer);
  operations.decide(request);
  operations.perform(request, writer.answer<TxnResponse>());
}

void run_reading_txn(State& state, const TxnRequest& request, TxnResponse& response) {
  Operations operations(state, nullptr);
  operations.decide(request);
  operations.perform(request, &response);
}

}  // namespace multiraft::mvcc
