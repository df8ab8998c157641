// The calls of Lock and Election that do not wait for a turn.

#include <utility>

#include "base/assert.h"
#include "etcd/api/election.pb.h"
#include "etcd/api/lock.pb.h"
#include "etcd/api/validation.h"
#include "etcd/mvcc/reads.h"
#include "etcd/store/contest.h"
#include "etcd/store/methods.h"

namespace multiraft::etcd {
namespace {

constexpr Error kNoLeaderKey{etcd_api::Code::kUnknown, "\"leader\" field must be provided"};

/// Returns a transaction without operations that succeeds only while the campaign's key exists. It
/// compares the create revision, so a former leader cannot affect a later campaign with the same
/// key.
std::unique_ptr<etcdserverpb::TxnRequest> if_still_there(const v3electionpb::LeaderKey& leader) {
  auto txn = std::make_unique<etcdserverpb::TxnRequest>();
  etcdserverpb::Compare& exists = *txn->add_compare();
  exists.set_key(leader.key());
  exists.set_target(etcdserverpb::Compare::CREATE);
  exists.set_create_revision(leader.rev());
  return txn;
}

/// Replies with a `Response` that has only a header, or with `otherwise` if a comparison fails.
template <class Response>
void decide(Handler& handler, std::unique_ptr<etcdserverpb::TxnRequest> txn, Error otherwise) {
  if (const Error error = etcd_api::validate(*txn, handler.store().limits())) {
    return handler.fail(error);
  }
  handler.propose_in_turn(
      mvcc::Kind::kTxn, std::move(txn), [&handler, otherwise](const mvcc::Applied& applied) {
        if (applied.answer.error) return handler.fail(applied.answer.error);
        if (otherwise && !applied.answer.as<etcdserverpb::TxnResponse>().succeeded()) {
          return handler.fail(otherwise);
        }
        mvcc::Answer answer;
        answer.begin<Response>(applied.meta.revision);
        handler.reply(Reply::of(answer, handler.store().signature()));
      });
}

auto read_holder(const Store& store, const std::string& name) {
  etcdserverpb::RangeRequest range;
  ask_for_contender(name, etcdserverpb::RangeRequest::ASCEND, range);
  return [range, memory = store.answer_memory()](kv::StoreRows& rows) {
    return mvcc::read_range(rows, range, nullptr, memory);
  };
}

std::string leader_response(Store& store, const mvccpb::KeyValue& holder, int64_t revision) {
  v3electionpb::LeaderResponse response;
  store.signature().sign(*response.mutable_header());
  response.mutable_header()->set_revision(revision);
  *response.mutable_kv() = holder;
  return response.SerializeAsString();
}

/// Sends each leader that it finds, and every value that this leader proclaims.
class Observer final : public UnaryHandler, private WatchSink {
 public:
  using UnaryHandler::UnaryHandler;

  void on_window() override {
    if (!has_ended()) store().watchers().resume(*this);
  }

 private:
  void serve(std::string_view message) override {
    v3electionpb::LeaderRequest request;
    if (!parse(message, request)) return;
    name_ = request.name();
    // The first read is linearizable, so that it cannot report a leader that had already resigned.
    // Later reads follow an event that this replica has applied, so local reads are enough for
    // them.
    look(host::ReadMode::kLinearizable);
  }

  void look(host::ReadMode mode) {
    release();
    read(mode, RowReader::Effort::kSomeKeys, read_holder(store(), name_),
         [this](const mvcc::Answer& answer) { on_seen(answer); });
  }

  void on_seen(const mvcc::Answer& answer) {
    MR_ASSERT(watcher_ == nullptr);
    if (answer.error) return fail(answer.error);
    const auto& found = answer.as<etcdserverpb::RangeResponse>();
    has_holder_ = !found.kvs().empty();
    // The watch starts right after the revision that was read, so no change is missed. A leader
    // keeps the lowest create revision until its key is deleted, so only that key needs to be
    // watched.
    WatchTerms terms;
    terms.start_revision = found.header().revision() + 1;
    if (has_holder_) {
      send(found.kvs(0), found.header().revision());
      terms.filter = WatchFilter::of(found.kvs(0).key(), {});
    } else {
      etcdserverpb::RangeRequest all;
      ask_for_contender(name_, etcdserverpb::RangeRequest::ASCEND, all);
      terms.filter = WatchFilter::of(all.key(), all.range_end());
    }
    watcher_ = store().watchers().add(*this, std::move(terms));
    if (!watcher_) fail(etcd_api::kTooManyRequests);
  }

  void send(const mvccpb::KeyValue& holder, int64_t revision) {
    if (std::exchange(last_sent_, holder.mod_revision()) == holder.mod_revision()) return;
    call().send(leader_response(store(), holder, revision));
  }

  void release() override {
    if (watcher_) store().watchers().remove(std::exchange(watcher_, nullptr));
  }

  bool has_window() const override { return call().has_window(); }
  void on_events(Watcher&, EventPage& page, std::span<const uint32_t> events) override {
    for (const uint32_t event : events) {
      if (!has_holder_ || page[event].type() == mvccpb::Event::DELETE) {
        return look(host::ReadMode::kLocal);
      }
      send(page[event].kv(), page.revision(event));
    }
  }
  void on_compacted(Watcher&, int64_t) override { look(host::ReadMode::kLocal); }
  void on_failure(Error error) override { fail(error); }

  std::string name_;
  bool has_holder_ = false;
  int64_t last_sent_ = 0;  ///< Its mod revision.
  WatcherPtr watcher_;
};

}  // namespace

void serve_unlock(Handler& handler, std::string_view message) {
  v3lockpb::UnlockRequest request;
  if (!handler.parse(message, request)) return;
  auto txn = std::make_unique<etcdserverpb::TxnRequest>();
  txn->add_success()->mutable_request_delete_range()->set_key(request.key());
  decide<v3lockpb::UnlockResponse>(handler, std::move(txn), {});
}

void serve_proclaim(Handler& handler, std::string_view message) {
  v3electionpb::ProclaimRequest request;
  if (!handler.parse(message, request)) return;
  if (!request.has_leader()) return handler.fail(kNoLeaderKey);
  auto txn = if_still_there(request.leader());
  etcdserverpb::PutRequest& put = *txn->add_success()->mutable_request_put();
  put.set_key(request.leader().key());
  put.set_value(request.value());
  put.set_lease(request.leader().lease());
  decide<v3electionpb::ProclaimResponse>(handler, std::move(txn), etcd_api::kElectionNotLeader);
}

void serve_resign(Handler& handler, std::string_view message) {
  v3electionpb::ResignRequest request;
  if (!handler.parse(message, request)) return;
  if (!request.has_leader()) return handler.fail(kNoLeaderKey);
  auto txn = if_still_there(request.leader());
  txn->add_success()->mutable_request_delete_range()->set_key(request.leader().key());
  decide<v3electionpb::ResignResponse>(handler, std::move(txn), {});
}

void serve_leader(Handler& handler, std::string_view message) {
  v3electionpb::LeaderRequest request;
  if (!handler.parse(message, request)) return;
  handler.read(
      host::ReadMode::kLinearizable, RowReader::Effort::kSomeKeys,
      read_holder(handler.store(), request.name()), [&handler](const mvcc::Answer& answer) {
        if (answer.error) return handler.fail(answer.error);
        const auto& found = answer.as<etcdserverpb::RangeResponse>();
        if (found.kvs().empty()) return handler.fail(etcd_api::kElectionNoLeader);
        handler.reply(
            {{}, leader_response(handler.store(), found.kvs(0), found.header().revision())});
      });
}

std::shared_ptr<Handler> start_observe(std::shared_ptr<Store> store,
                                       std::shared_ptr<grpc::Call> call) {
  return std::make_shared<Observer>(std::move(store), std::move(call));
}

}  // namespace multiraft::etcd
