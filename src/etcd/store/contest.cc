// Lock and Campaign: calls that wait for their turn.

#include "etcd/store/contest.h"

#include <absl/strings/str_cat.h>

#include <utility>

#include "base/assert.h"
#include "etcd/api/election.pb.h"
#include "etcd/api/lock.pb.h"
#include "etcd/api/validation.h"
#include "etcd/mvcc/reads.h"
#include "etcd/store/methods.h"

namespace multiraft::etcd {
namespace {

constexpr Error kSessionExpired{etcd_api::Code::kUnknown, "mutex: session is expired"};
/// For a contender that brings no lease.
constexpr int64_t kSessionSeconds = 60;
constexpr int kWithdrawalsMax = 5;

std::string key_of(const std::string& name, int64_t lease) {
  const auto bits = static_cast<uint64_t>(lease);
  return absl::StrCat(name, lease < 0 ? "/-" : "/", absl::Hex(lease < 0 ? -bits : bits));
}

/// Puts its key, and then waits until no contender's key has a lower create revision. Each
/// contender watches only its predecessor and its own key, so a release wakes a single waiter.
class Contender : public UnaryHandler, private WatchSink {
 public:
  using UnaryHandler::UnaryHandler;

 protected:
  void enter(std::string name, int64_t lease, std::string value) {
    name_ = std::move(name);
    lease_ = lease;
    value_ = std::move(value);
    if (lease_ != 0) return claim();
    auto request = std::make_unique<etcdserverpb::LeaseGrantRequest>();
    request->set_ttl(kSessionSeconds);
    grant(*this, std::move(request), [this](const mvcc::Applied& applied) {
      if (applied.answer.error) return fail(applied.answer.error);
      lease_ = applied.leases.at(0).id;
      if (!has_ended()) claim();
    });
  }
  virtual void on_won(const std::string& name, const mvccpb::KeyValue& own) = 0;

 private:
  /// If the key exists, for example because the client retries, it keeps its create revision and
  /// thus its place in the queue. We put it anyway to change its mod revision, so that a delayed
  /// withdraw() of the earlier call cannot delete it.
  void claim() {
    auto txn = std::make_unique<etcdserverpb::TxnRequest>();
    etcdserverpb::PutRequest& put = *txn->add_success()->mutable_request_put();
    put.set_key(key_of(name_, lease_));
    put.set_value(std::move(value_));
    put.set_lease(lease_);
    etcdserverpb::RangeRequest& range = *txn->add_success()->mutable_request_range();
    range.set_key(put.key());
    range.set_keys_only(true);
    // The client has not chosen the number of operations, so only the size is limited.
    const etcd_api::Limits limits{.request_bytes = store().limits().request_bytes};
    if (const Error error = etcd_api::validate(*txn, limits)) return fail(error);
    propose_in_turn(mvcc::Kind::kTxn, std::move(txn), [this](const mvcc::Applied& applied) {
      if (applied.answer.error) return fail(applied.answer.error);
      MR_ASSERT(!own_.has_value());
      own_ = applied.answer.as<etcdserverpb::TxnResponse>().responses(1).response_range().kvs(0);
      // If the call ended while the claim was in flight, release() had no key to withdraw yet.
      has_ended() ? withdraw() : look();
    });
  }

  bool needs_local_result() const override { return true; }

  /// A local read is enough. This replica has applied the claim, and therefore the creation of
  /// every earlier key. A stale state can only show a predecessor that is already gone, which
  /// delays us, because a key that is created again gets a later revision than ours. The same read
  /// checks that our own key has not been deleted, for example by the expiry of its lease.
  void look() {
    MR_ASSERT(own_.has_value());
    stop_watching();
    etcdserverpb::TxnRequest txn;
    etcdserverpb::Compare& exists = *txn.add_compare();
    exists.set_key(own_->key());
    exists.set_target(etcdserverpb::Compare::CREATE);
    exists.set_create_revision(own_->create_revision());
    etcdserverpb::RangeRequest& before = *txn.add_success()->mutable_request_range();
    ask_for_contender(name_, etcdserverpb::RangeRequest::DESCEND, before);
    before.set_max_create_revision(own_->create_revision() - 1);
    before.set_keys_only(true);
    read(
        host::ReadMode::kLocal, RowReader::Effort::kSomeKeys,
        [txn, memory = store().answer_memory()](kv::StoreRows& rows) {
          return mvcc::read_txn(rows, txn, memory);
        },
        [this](const mvcc::Answer& answer) { on_seen(answer); });
  }

  void on_seen(const mvcc::Answer& answer) {
    MR_ASSERT(own_.has_value());
    MR_ASSERT(watchers_.empty());
    if (answer.error) return fail(answer.error);
    const auto& txn = answer.as<etcdserverpb::TxnResponse>();
    if (!txn.succeeded()) return fail(kSessionExpired);
    const etcdserverpb::RangeResponse& before = txn.responses(0).response_range();
    // Clearing `own_` keeps release() from withdrawing the key, which now belongs to the client.
    if (before.kvs().empty()) return on_won(name_, *std::exchange(own_, std::nullopt));
    // The watches start right after the revision that was read, so no deletion is missed. A
    // deletion only leads to another look(), because the predecessor may have been a waiter that
    // gave up.
    for (const std::string* key : {&before.kvs(0).key(), &own_->key()}) {
      WatchTerms terms;
      terms.filter = WatchFilter::of(*key, {});
      terms.filter.puts = false;
      terms.start_revision = txn.header().revision() + 1;
      WatcherPtr watcher = store().watchers().add(*this, std::move(terms));
      if (!watcher) return fail(etcd_api::kTooManyRequests);
      watchers_.push_back(std::move(watcher));
    }
  }

  void stop_watching() {
    for (const WatcherPtr& each : std::exchange(watchers_, {})) store().watchers().remove(each);
  }

  void release() override {
    stop_watching();
    // A call ends outside the worker only when the node shuts down, and then nothing can be
    // proposed.
    if (store().is_closed() || !store().context().executor.in_executor()) return;
    withdraw();
  }

  /// Deletes the key unless a later call has put it again. That condition also makes it safe to
  /// retry after an unknown outcome. If all attempts fail, the key remains until its lease ends.
  void withdraw() {
    if (!own_ || ++withdrawals_ > kWithdrawalsMax) return;
    auto txn = std::make_unique<etcdserverpb::TxnRequest>();
    etcdserverpb::Compare& unchanged = *txn->add_compare();
    unchanged.set_key(own_->key());
    unchanged.set_target(etcdserverpb::Compare::MOD);
    unchanged.set_mod_revision(own_->mod_revision());
    txn->add_success()->mutable_request_delete_range()->set_key(own_->key());
    propose_at_once(mvcc::Kind::kTxn, std::move(txn), [this](const mvcc::Applied& applied) {
      if (applied.answer.error) withdraw();
    });
  }

  void on_events(Watcher&, EventPage&, std::span<const uint32_t>) override { look(); }
  void on_compacted(Watcher&, int64_t) override { look(); }
  void on_failure(Error error) override { fail(error); }

  std::string name_;
  int64_t lease_ = 0;
  std::string value_;
  std::optional<mvccpb::KeyValue> own_;  ///< From the claim until it has won.
  std::vector<WatcherPtr> watchers_;
  int withdrawals_ = 0;
};

class LockCall final : public Contender {
 public:
  using Contender::Contender;

 private:
  void serve(std::string_view message) override {
    v3lockpb::LockRequest request;
    if (parse(message, request)) enter(request.name(), request.lease(), {});
  }
  void on_won(const std::string&, const mvccpb::KeyValue& own) override {
    v3lockpb::LockResponse response;
    response.set_key(own.key());
    reply_with(response);
  }
};

class CampaignCall final : public Contender {
 public:
  using Contender::Contender;

 private:
  void serve(std::string_view message) override {
    v3electionpb::CampaignRequest request;
    if (parse(message, request)) enter(request.name(), request.lease(), request.value());
  }
  void on_won(const std::string& name, const mvccpb::KeyValue& own) override {
    v3electionpb::CampaignResponse response;
    v3electionpb::LeaderKey& leader = *response.mutable_leader();
    leader.set_name(name);
    leader.set_key(own.key());
    leader.set_rev(own.create_revision());
    leader.set_lease(own.lease());
    reply_with(response);
  }
};

}  // namespace

std::shared_ptr<Handler> start_lock(std::shared_ptr<Store> store,
                                    std::shared_ptr<grpc::Call> call) {
  return std::make_shared<LockCall>(std::move(store), std::move(call));
}

std::shared_ptr<Handler> start_campaign(std::shared_ptr<Store> store,
                                        std::shared_ptr<grpc::Call> call) {
  return std::make_shared<CampaignCall>(std::move(store), std::move(call));
}

}  // namespace multiraft::etcd
