#include "store_clients.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "etcd/api/errors.h"
#include "etcd/api/rpc.pb.h"
#include "random_time.h"

namespace multiraft::sim {
namespace {

namespace pb = etcdserverpb;

constexpr uint64_t kStoreClients = 4;
constexpr int64_t kLeaseTtlS = 2;

}  // namespace

StoreClients::StoreClients(Machines& machines, const Settings& settings)
    : machines_(machines),
      settings_(settings),
      random_(settings.seed ^ 0xe7cd03),
      calls_(machines, settings),
      history_(machines),
      watchers_(machines, settings, calls_, history_) {}

void StoreClients::begin() {
  if (!settings_.store) return;
  watchers_.begin();
  for (uint64_t i = 0; i < kStoreClients; ++i) act();
  hold_lease();
}

void StoreClients::end() {
  has_ended_ = true;
  writes_ = 0;
  watchers_.calm_down();
}

bool StoreClients::are_done(std::string& missing) {
  if (!settings_.store) return true;
  missing = "it takes no write";
  if (writes_ == 0 && open_ == 0) put("k0", 0, [] {});
  if (writes_ == 0 || open_ > 0) return false;
  missing = "a watcher lags";
  if (!watchers_.caught_up()) return false;
  missing = "a lease does not end";
  return std::ranges::none_of(history_.state_at(history_.last()),
                              [](const auto& key) { return key.second.lease() != 0; });
}

template <class Response>
void StoreClients::ask(const std::string& method, const std::string& request,
                       const std::string& value, std::function<void(const Response&)> take,
                       Next next) {
  ++open_;
  calls_.ask(
      "/etcdserverpb." + method, request,
      [this, method, value, take = std::move(take), next = std::move(next)](
          grpc::Code code, const std::string& text) {
        --open_;
        Response response;
        if (code == grpc::Code::kOk && response.ParseFromString(text)) {
          take(response);
        } else if (text == etcd_api::kNoLeader.text || text == etcd_api::kTooManyRequests.text ||
                   text == etcd_api::kLeaseNotFound.text || text == etcd_api::kNoSpace.text) {
          if (!value.empty()) history_.refused(value);
        } else if (code != grpc::Code::kUnavailable && code != grpc::Code::kDeadlineExceeded &&
                   text != etcd_api::kCompacted.text) {
          machines_.violate("WRONG: the store answers " + method + " with " + text);
        }
        next();
      });
}

void StoreClients::act() {
  if (has_ended_) return;
  const Next next = [this] {
    calls_.later(draw_ns(random_, 0, settings_.election_ns()), [this] { act(); });
  };
  const uint64_t draw = random_.below(20);
  if (draw < 6) return put(some_key(), 0, next);
  if (draw < 8) return remove(next);
  if (draw < 12) return swap(next);
  if (draw < 19) return read(next);
  compact(next);
}

void StoreClients::answered(int64_t revision, int64_t floor, StoreHistory::Check check) {
  if (revision >= floor) return history_.told(revision, std::move(check));
  machines_.violate("STALE: the store answers at revision " + std::to_string(revision) +
                    " instead of at least " + std::to_string(floor));
}

std::string StoreClients::lacks_write(int64_t revision, const std::string& value) const {
  const auto has = [&](const mvccpb::Event& event) { return event.kv().value() == value; };
  if (std::ranges::any_of(history_.events_at(revision), has)) return "";
  return "LOST: revision " + std::to_string(revision) + " of the store lacks " + value;
}

void StoreClients::put(const std::string& key, int64_t lease, Next next) {
  pb::PutRequest request;
  request.set_key(key);
  request.set_value(history_.new_value());
  request.set_lease(lease);
  const auto take = [this, value = request.value(),
                     floor = history_.newest_told() + 1](const pb::PutResponse& response) {
    ++writes_;
    const int64_t revision = response.header().revision();
    answered(revision, floor, [this, revision, value] { return lacks_write(revision, value); });
  };
  ask<pb::PutResponse>("KV/Put", request.SerializeAsString(), request.value(), take,
                       std::move(next));
}

void StoreClients::remove(Next next) {
  pb::DeleteRangeRequest request;
  request.set_key(some_key());
  request.set_range_end("l");
  const auto take = [this, first = request.key(),
                     floor = history_.newest_told()](const pb::DeleteRangeResponse& response) {
    const int64_t revision = response.header().revision();
    const auto deleted = static_cast<size_t>(response.deleted());
    answered(revision, floor + (deleted > 0 ? 1 : 0), [this, revision, deleted, first] {
      const StoreHistory::State& state = history_.state_at(revision);
      const bool is_right = state.lower_bound(first) == state.lower_bound("l") &&
                            (deleted == 0 || history_.events_at(revision).size() == deleted);
      return is_right ? "" : "WRONG: the deletion at revision " + std::to_string(revision);
    });
  };
  ask<pb::DeleteRangeResponse>("KV/DeleteRange", request.SerializeAsString(), "", take,
                               std::move(next));
}

/// Writes two keys if the first is as it was last read.
void StoreClients::swap(Next next) {
  const std::string key = some_key();
  const std::string value = history_.new_value();
  const int64_t expected = modified_[key];
  pb::TxnRequest request;
  pb::Compare& compare = *request.add_compare();
  compare.set_key(key);
  compare.set_target(pb::Compare::MOD);
  compare.set_mod_revision(expected);
  pb::PutRequest& first = *request.add_success()->mutable_request_put();
  first.set_key(key);
  first.set_value(value);
  pb::PutRequest& second = *request.add_success()->mutable_request_put();
  second.set_key("k3");
  second.set_value(history_.new_value());
  const auto take = [this, key, value, expected,
                     floor = history_.newest_told()](const pb::TxnResponse& response) {
    const int64_t revision = response.header().revision();
    const bool succeeded = response.succeeded();
    if (succeeded) MR_COVERAGE("sim: a transaction of the store succeeds");
    if (!succeeded) history_.refused(value);
    answered(revision, floor + (succeeded ? 1 : 0), [=, this] {
      const StoreHistory::State& before = history_.state_at(revision - (succeeded ? 1 : 0));
      const auto found = before.find(key);
      if (succeeded != (expected == (found == before.end() ? 0 : found->second.mod_revision()))) {
        return "WRONG: the comparison at revision " + std::to_string(revision) + " of the store";
      }
      return succeeded ? lacks_write(revision, value) : "";
    });
  };
  ask<pb::TxnResponse>("KV/Txn", request.SerializeAsString(), value, take, std::move(next));
}

void StoreClients::read(Next next) {
  pb::RangeRequest request;
  request.set_key("a");
  request.set_range_end("z");
  const int64_t floor = history_.newest_told();
  if (random_.chance(0.3)) {
    request.set_revision(static_cast<int64_t>(random_.between(1, static_cast<uint64_t>(floor))));
  }
  const auto take = [this, floor, old = request.revision()](const pb::RangeResponse& response) {
    if (old == 0) modified_.clear();
    std::string seen;
    for (const mvccpb::KeyValue& pair : response.kvs()) {
      seen += pair.SerializeAsString();
      if (old == 0) modified_[pair.key()] = pair.mod_revision();
    }
    const int64_t revision = old == 0 ? response.header().revision() : old;
    answered(response.header().revision(), floor, [this, revision, seen] {
      std::string wanted;
      for (const auto& key : history_.state_at(revision)) wanted += key.second.SerializeAsString();
      return seen == wanted ? "" : "WRONG: a read of the store at " + std::to_string(revision);
    });
  };
  ask<pb::RangeResponse>("KV/Range", request.SerializeAsString(), "", take, std::move(next));
}

/// Never beyond what is recorded, so that the history stays complete.
void StoreClients::compact(Next next) {
  pb::CompactionRequest request;
  request.set_revision(history_.last());
  request.set_physical(random_.chance(0.5));
  history_.compacts(request.revision());
  ask<pb::CompactionResponse>(
      "KV/Compact", request.SerializeAsString(), "",
      [](const pb::CompactionResponse&) { MR_COVERAGE("sim: the store is compacted"); },
      std::move(next));
}

/// One lease after the other gets a key that nobody deletes, is renewed, and is left to expire.
void StoreClients::hold_lease() {
  if (has_ended_) return;
  pb::LeaseGrantRequest request;
  const int64_t lease = ++leases_;
  request.set_id(lease);
  request.set_ttl(kLeaseTtlS);
  const auto take = [this, lease, sent = machines_.now()](const pb::LeaseGrantResponse& response) {
    history_.lease_renewed(lease, sent, response.ttl());
    put("lease" + std::to_string(lease), lease, [this, lease] { renew(lease, random_.below(5)); });
  };
  ask<pb::LeaseGrantResponse>("Lease/LeaseGrant", request.SerializeAsString(), "", take, [this] {
    calls_.later(2 * settings_.election_ns(), [this] { hold_lease(); });
  });
}

/// Some renewals come at the last moment, and race the leader's timer.
void StoreClients::renew(int64_t lease, uint64_t times) {
  if (times == 0) return;
  const int64_t ttl_ns = kLeaseTtlS * env::kSecond;
  const int64_t earliest_ns = random_.chance(0.3) ? ttl_ns - 20 * env::kMillisecond : 0;
  calls_.later(draw_ns(random_, earliest_ns, ttl_ns), [this, lease, times] {
    if (has_ended_) return;
    pb::LeaseKeepAliveRequest request;
    request.set_id(lease);
    const auto take = [this, lease, sent = machines_.now()](const pb::LeaseKeepAliveResponse& r) {
      if (r.ttl() <= 0) return history_.lease_ended(lease);
      history_.lease_renewed(lease, sent, r.ttl());
    };
    ask<pb::LeaseKeepAliveResponse>("Lease/LeaseKeepAlive", request.SerializeAsString(), "", take,
                                    [this, lease, times] { renew(lease, times - 1); });
  });
}

}  // namespace multiraft::sim
