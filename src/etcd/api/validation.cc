#include "etcd/api/validation.h"

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <algorithm>
#include <iterator>

namespace multiraft::etcd_api {
namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using Operations = google::protobuf::RepeatedPtrField<RequestOp>;

Error check_put(const etcdserverpb::PutRequest& request) {
  if (request.key().empty()) return kEmptyKey;
  if (request.ignore_value() && !request.value().empty()) return kValueProvided;
  if (request.ignore_lease() && request.lease() != 0) return kLeaseProvided;
  return request.key().size() > kKeyBytesMax ? kKeyTooLong : Error();
}

Error check_size(const google::protobuf::Message& request, const Limits& limits) {
  return request.ByteSizeLong() > limits.request_bytes ? kRequestTooLarge : Error();
}

Error check_txn(const TxnRequest& txn, int operations_max);

Error check_operation(const RequestOp& operation, int operations_max) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange:
      return validate(operation.request_range());
    case RequestOp::kRequestPut:
      return check_put(operation.request_put());
    case RequestOp::kRequestDeleteRange:
      return operation.request_delete_range().key().empty() ? kEmptyKey : Error();
    case RequestOp::kRequestTxn:
      return check_txn(operation.request_txn(), operations_max);
    case RequestOp::REQUEST_NOT_SET:
      break;
  }
  return kKeyNotFound;  // What etcd says.
}

Error check_txn(const TxnRequest& txn, int operations_max) {
  const int operations = std::max({txn.compare_size(), txn.success_size(), txn.failure_size()});
  if (operations > operations_max) return kTooManyOperations;
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    if (compare.key().empty()) return kEmptyKey;
  }
  for (const Operations* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& operation : *branch) {
      if (const Error error = check_operation(operation, operations_max - operations)) return error;
    }
  }
  return {};
}

/// The keys that some operations may put, and those that they may delete.
class WrittenKeys {
 public:
  void add_put(std::string_view key) { puts_.insert(key); }
  void add_delete(RequestedKeys span) {
    if (!span.contains(span.key)) return;
    if (const RequestedKeys* before = deleting(span.key)) {
      if (!ends_before(*before, span)) return;
      span.key = before->key;
    }
    auto next = deletes_.lower_bound(span.key);
    for (; next != deletes_.end() && span.contains(next->first); next = deletes_.erase(next)) {
      if (ends_before(span, next->second)) span.range_end = next->second.range_end;
    }
    deletes_.emplace(span.key, span);
  }
  void add(const WrittenKeys& other) {
    puts_.insert(other.puts_.begin(), other.puts_.end());
    for (const auto& entry : other.deletes_) add_delete(entry.second);
  }
  /// True if one of both puts a key that the other one writes.
  bool collides(const WrittenKeys& other) const {
    for (const std::string_view key : other.puts_) {
      if (puts_.contains(key) || deleting(key) != nullptr) return true;
    }
    return std::any_of(other.deletes_.begin(), other.deletes_.end(), [&](const auto& entry) {
      const auto put = puts_.lower_bound(entry.first);
      return put != puts_.end() && entry.second.contains(*put);
    });
  }

 private:
  /// For spans that overlap: true if `b` has keys behind all of `a`.
  static bool ends_before(RequestedKeys a, RequestedKeys b) {
    if (a.is_open() || b.is_single()) return false;
    return b.is_open() || a.is_single() || a.range_end < b.range_end;
  }
  const RequestedKeys* deleting(std::string_view key) const {
    const auto behind = deletes_.upper_bound(key);
    if (behind == deletes_.begin()) return nullptr;
    const RequestedKeys& span = std::prev(behind)->second;
    return span.contains(key) ? &span : nullptr;
  }

  absl::btree_set<std::string_view> puts_;
  absl::btree_map<std::string_view, RequestedKeys>
      deletes_;  ///< By first key; they do not overlap.
};

/// Adds what either branch writes. False if a branch may put a key and also write it again.
bool collect_writes(const TxnRequest& txn, WrittenKeys& all) {
  for (const Operations* branch : {&txn.success(), &txn.failure()}) {
    WrittenKeys earlier;
    for (const RequestOp& operation : *branch) {
      WrittenKeys own;
      if (operation.has_request_put()) own.add_put(operation.request_put().key());
      if (operation.has_request_delete_range()) {
        own.add_delete(RequestedKeys::of(operation.request_delete_range()));
      }
      if (operation.has_request_txn() && !collect_writes(operation.request_txn(), own))
        return false;
      if (earlier.collides(own)) return false;
      earlier.add(own);
    }
    all.add(earlier);
  }
  return true;
}

/// Nested operations count too.
template <class Predicate>
bool any_operation(const TxnRequest& txn, const Predicate& holds) {
  const auto holds_within = [&](const RequestOp& operation) {
    return holds(operation) ||
           (operation.has_request_txn() && any_operation(operation.request_txn(), holds));
  };
  return std::any_of(txn.success().begin(), txn.success().end(), holds_within) ||
         std::any_of(txn.failure().begin(), txn.failure().end(), holds_within);
}

}  // namespace

Error validate(const etcdserverpb::RangeRequest& request, const Limits& /*limits*/) {
  if (request.key().empty()) return kEmptyKey;
  const bool known = etcdserverpb::RangeRequest::SortOrder_IsValid(request.sort_order()) &&
                     etcdserverpb::RangeRequest::SortTarget_IsValid(request.sort_target());
  return known ? Error() : kInvalidSort;
}

Error validate(const etcdserverpb::PutRequest& request, const Limits& limits) {
  const Error error = check_put(request);
  return error ? error : check_size(request, limits);
}

Error validate(const etcdserverpb::DeleteRangeRequest& request, const Limits& limits) {
  return request.key().empty() ? kEmptyKey : check_size(request, limits);
}

Error validate(const TxnRequest& request, const Limits& limits) {
  if (const Error error = check_txn(request, limits.txn_operations)) return error;
  if (!writes(request)) return {};
  const bool is_simple =
      request.success_size() <= 1 && request.failure_size() <= 1 &&
      !any_operation(request, [](const RequestOp& each) { return each.has_request_txn(); });
  if (WrittenKeys all; !is_simple && !collect_writes(request, all)) return kDuplicateKey;
  return check_size(request, limits);
}

Error validate(const etcdserverpb::LeaseGrantRequest& request) {
  return request.ttl() > kLeaseSecondsMax ? kLeaseTtlTooLarge : Error();
}

bool writes(const TxnRequest& request) {
  return any_operation(request, [](const RequestOp& operation) {
    return operation.has_request_put() || operation.has_request_delete_range();
  });
}

bool puts(const TxnRequest& request) {
  return any_operation(request, [](const RequestOp& each) { return each.has_request_put(); });
}

bool is_serializable(const TxnRequest& request) {
  return !any_operation(request, [](const RequestOp& operation) {
    return !operation.has_request_range() || !operation.request_range().serializable();
  });
}

}  // namespace multiraft::etcd_api
