#pragma once
// etcd's rules without rows: a whole map of keys for every revision. Requests are valid.

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "etcd/api/validation.h"

namespace multiraft::mvcc::testing {

class PlainStore {
 public:
  using Keys = std::map<std::string, mvccpb::KeyValue>;

  int64_t revision() const { return static_cast<int64_t>(states_.size()) - 1; }
  const Keys& keys_at(int64_t at) const { return states_[static_cast<size_t>(at)]; }

  /// Each returns the text of the error, or the response.
  std::string run(const etcdserverpb::RangeRequest& request) { return call(request); }
  std::string run(const etcdserverpb::DeleteRangeRequest& request) { return call(request); }
  std::string run(const etcdserverpb::TxnRequest& request) { return call(request); }
  std::string run(const etcdserverpb::PutRequest& request) {
    const bool has_lease = request.lease() == 0 || leases.contains(request.lease());
    return has_lease ? call(request) : std::string(etcd_api::kLeaseNotFound.text);
  }
  std::string run(const etcdserverpb::CompactionRequest& request) {
    if (request.revision() <= compacted) return std::string(etcd_api::kCompacted.text);
    if (request.revision() > revision()) return std::string(etcd_api::kFutureRevision.text);
    compacted = request.revision();
    return headed(etcdserverpb::CompactionResponse()).ShortDebugString();
  }
  std::string run(const etcdserverpb::LeaseGrantRequest& request) {
    if (leases.contains(request.id())) return std::string(etcd_api::kLeaseExists.text);
    leases[request.id()] = ++renewals_;
    etcdserverpb::LeaseGrantResponse response;
    response.set_id(request.id());
    response.set_ttl(std::max<int64_t>(request.ttl(), 2));
    return headed(response).ShortDebugString();
  }
  std::string run(const etcdserverpb::LeaseRevokeRequest& request) {
    if (leases.erase(request.id()) == 0) return std::string(etcd_api::kLeaseNotFound.text);
    for (const auto& entry : states_.back()) {
      if (entry.second.lease() == request.id()) change(entry.first, nullptr);
    }
    end_revision();
    return headed(etcdserverpb::LeaseRevokeResponse()).ShortDebugString();
  }

  int64_t compacted = 0;
  std::map<int64_t, uint64_t> leases;  ///< Id -> the count of grants at its grant.
  std::vector<mvccpb::Event> events;

 private:
  template <class Request>
  std::string call(const Request& request) {
    decisions_.clear();
    if (const etcd_api::Error error = check(request)) return std::string(error.text);
    std::string response = perform(request).ShortDebugString();
    end_revision();
    return response;
  }
  void end_revision() {
    if (std::exchange(changed_, false)) states_.push_back(keys_);
  }
  template <class Response>
  Response headed(Response response) const {
    response.mutable_header()->set_revision(revision() + (changed_ ? 1 : 0));
    return response;
  }
  template <class Request>
  static std::vector<mvccpb::KeyValue> select(const Keys& keys, const Request& request) {
    std::vector<mvccpb::KeyValue> found;
    for (const auto& entry : keys) {
      if (etcd_api::RequestedKeys::of(request).contains(entry.first)) found.push_back(entry.second);
    }
    return found;
  }
  void change(const std::string& key, const mvccpb::KeyValue* next) {
    mvccpb::Event& event = events.emplace_back();
    if (keys_.contains(key)) *event.mutable_prev_kv() = keys_[key];
    event.set_type(next ? mvccpb::Event::PUT : mvccpb::Event::DELETE);
    if (next) *event.mutable_kv() = *next;
    event.mutable_kv()->set_key(key);
    event.mutable_kv()->set_mod_revision(revision() + 1);
    keys_.erase(key);
    if (next) keys_[key] = event.kv();
    changed_ = true;
  }

  bool holds(const etcdserverpb::Compare& compare) const {
    std::vector<mvccpb::KeyValue> found = select(keys_, compare);
    if (found.empty() && compare.target() == etcdserverpb::Compare::VALUE) return false;
    found.resize(std::max<size_t>(found.size(), 1));
    return std::all_of(found.begin(), found.end(), [&](const mvccpb::KeyValue& item) {
      const int64_t differences[] = {
          item.version() - compare.version(), item.create_revision() - compare.create_revision(),
          item.mod_revision() - compare.mod_revision(), item.value().compare(compare.value()),
          item.lease() - compare.lease()};
      const int64_t difference = differences[compare.target()];
      const bool results[] = {difference == 0, difference > 0, difference < 0, difference != 0};
      return results[compare.result()];
    });
  }

  etcd_api::Error check(const etcdserverpb::DeleteRangeRequest&) const { return {}; }
  etcd_api::Error check(const etcdserverpb::RangeRequest& request) const {
    if (request.revision() > revision()) return etcd_api::kFutureRevision;
    const bool is_gone = request.revision() > 0 && request.revision() < compacted;
    return is_gone ? etcd_api::kCompacted : etcd_api::Error();
  }
  etcd_api::Error check(const etcdserverpb::PutRequest& request) const {
    if ((request.ignore_value() || request.ignore_lease()) && !keys_.contains(request.key())) {
      return etcd_api::kKeyNotFound;
    }
    const bool has_lease = request.lease() == 0 || leases.contains(request.lease());
    return has_lease ? etcd_api::Error() : etcd_api::kLeaseNotFound;
  }
  etcd_api::Error check(const etcdserverpb::TxnRequest& txn) {
    bool succeeds = true;
    for (const auto& compare : txn.compare()) succeeds = succeeds && holds(compare);
    decisions_.push_back(succeeds);
    for (const auto& each : succeeds ? txn.success() : txn.failure()) {
      if (const auto error = each.has_request_txn()   ? check(each.request_txn())
                             : each.has_request_put() ? check(each.request_put())
                                                      : check(each.request_range())) {
        return error;
      }
    }
    return {};
  }

  etcdserverpb::RangeResponse perform(const etcdserverpb::RangeRequest& request) const {
    auto found = select(request.revision() > 0 ? keys_at(request.revision()) : keys_, request);
    etcdserverpb::RangeResponse response;
    response.set_count(static_cast<int64_t>(found.size()));
    std::erase_if(found, [&](const mvccpb::KeyValue& item) {
      return request.count_only() || item.mod_revision() < request.min_mod_revision() ||
             item.create_revision() < request.min_create_revision() ||
             (request.max_mod_revision() && item.mod_revision() > request.max_mod_revision()) ||
             (request.max_create_revision() &&
              item.create_revision() > request.max_create_revision());
    });
    std::stable_sort(found.begin(), found.end(), [&](const auto& a, const auto& b) {
      const int64_t differences[] = {a.key().compare(b.key()), a.version() - b.version(),
                                     a.create_revision() - b.create_revision(),
                                     a.mod_revision() - b.mod_revision(),
                                     a.value().compare(b.value())};
      const int64_t difference = differences[request.sort_target()];
      return request.sort_order() == etcdserverpb::RangeRequest::DESCEND ? difference > 0
                                                                         : difference < 0;
    });
    for (mvccpb::KeyValue& item : found) {
      if (request.keys_only()) item.clear_value();
      response.set_more(request.limit() > 0 && response.kvs_size() == request.limit());
      if (!response.more()) *response.add_kvs() = item;
    }
    return headed(response);
  }
  etcdserverpb::PutResponse perform(const etcdserverpb::PutRequest& request) {
    etcdserverpb::PutResponse response;
    mvccpb::KeyValue item;
    item.set_create_revision(revision() + 1);
    if (keys_.contains(request.key())) item = keys_[request.key()];
    if (request.prev_kv() && item.version() > 0) *response.mutable_prev_kv() = item;
    item.set_version(item.version() + 1);
    if (!request.ignore_value()) item.set_value(request.value());
    if (!request.ignore_lease()) item.set_lease(request.lease());
    change(request.key(), &item);
    return headed(response);
  }
  etcdserverpb::DeleteRangeResponse perform(const etcdserverpb::DeleteRangeRequest& request) {
    etcdserverpb::DeleteRangeResponse response;
    for (const mvccpb::KeyValue& item : select(keys_, request)) {
      response.set_deleted(response.deleted() + 1);
      if (request.prev_kv()) *response.add_prev_kvs() = item;
      change(item.key(), nullptr);
    }
    return headed(response);
  }
  etcdserverpb::TxnResponse perform(const etcdserverpb::TxnRequest& txn) {
    etcdserverpb::TxnResponse response;
    response.set_succeeded(decisions_.front());
    decisions_.pop_front();
    for (const auto& each : response.succeeded() ? txn.success() : txn.failure()) {
      etcdserverpb::ResponseOp& out = *response.add_responses();
      if (each.has_request_range()) *out.mutable_response_range() = perform(each.request_range());
      if (each.has_request_put()) *out.mutable_response_put() = perform(each.request_put());
      if (each.has_request_txn()) *out.mutable_response_txn() = perform(each.request_txn());
      if (each.has_request_delete_range()) {
        *out.mutable_response_delete_range() = perform(each.request_delete_range());
      }
    }
    return headed(response);
  }

  std::vector<Keys> states_{2};  ///< By revision.
  Keys keys_;
  bool changed_ = false;
  uint64_t renewals_ = 0;
  std::deque<bool> decisions_;
};

}  // namespace multiraft::mvcc::testing
