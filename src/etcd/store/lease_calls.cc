// The service Lease.

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/lifetime.h"
#include "etcd/api/validation.h"
#include "etcd/mvcc/reads.h"
#include "etcd/store/methods.h"

namespace multiraft::etcd {
namespace {

/// Only the worker knows the deadlines, and every waiting call holds a copy of their order.
constexpr size_t kOrderedLeasesMax = 1'000;

/// Lists the leases of `first` that still exist, in that order, and then all others.
Result<mvcc::Answer> list_leases(kv::StoreRows& rows, const std::vector<int64_t>& first) {
  const auto meta = mvcc::read_meta(rows);
  if (!meta) return meta.status();
  const auto leases = mvcc::read_leases(rows);
  if (!leases) return leases.status();
  absl::flat_hash_set<int64_t> unlisted(leases->size());
  for (const mvcc::Lease& lease : *leases) unlisted.insert(lease.id);
  mvcc::Answer answer;
  auto& response = answer.begin<etcdserverpb::LeaseLeasesResponse>(meta->revision);
  const auto list = [&](int64_t id) {
    if (unlisted.erase(id) > 0) response.add_leases()->set_id(id);
  };
  for (const int64_t id : first) list(id);
  for (const mvcc::Lease& lease : *leases) list(lease.id);
  return answer;
}

/// Each keep-alive is answered when this node has applied its renewal.
class KeepAliveStream final : public Handler {
 public:
  using Handler::Handler;

  void on_message(std::string_view message) override {
    etcdserverpb::LeaseKeepAliveRequest request;
    if (has_ended() || !parse(message, request)) return;
    const Renewals::Admission admission = store().renewals().renew(
        request.id(), if_alive(lifetime_, [this, id = request.id()](Error error, int64_t ttl_s) {
          on_renewed(id, error, ttl_s);
        }));
    if (admission == Renewals::Admission::kRefused) return fail(etcd_api::kTooManyRequests);
    if (++waiting_ == kWaitingMax || admission == Renewals::Admission::kAdmittedAsLast) {
      call().set_reading(false);
    }
  }
  void on_half_close() override {
    is_half_closed_ = true;
    if (waiting_ == 0) call().finish(grpc::Code::kOk, {});
  }

 private:
  static constexpr size_t kWaitingMax = mvcc::kLeasesAtOnce;

  void on_renewed(int64_t id, Error error, int64_t ttl_s) {
    MR_ASSERT(waiting_ > 0);
    if (has_ended()) return;
    // Go's client opens a new stream after any error.
    if (error) return fail(error);
    etcdserverpb::LeaseKeepAliveResponse response;
    store().fill(*response.mutable_header());
    response.set_id(id);
    response.set_ttl(ttl_s);
    call().send(response.SerializeAsString());
    --waiting_;
    call().set_reading(true);
    if (is_half_closed_) on_half_close();
  }

  size_t waiting_ = 0;
  bool is_half_closed_ = false;
  Lifetime lifetime_;  ///< A waiting renewal does not keep a stream whose client has gone.
};

}  // namespace

void grant(Handler& handler, std::unique_ptr<etcdserverpb::LeaseGrantRequest> request,
           Proposals::Done done) {
  if (const Error error = etcd_api::validate(*request)) return handler.fail(error);
  Context& context = handler.store().context();
  if (context.shared_state->leases >= static_cast<int64_t>(context.options.leases_max)) {
    context.counters.calls_refused.add();
    return handler.fail(etcd_api::kTooManyLeases);
  }
  // The id is chosen before the proposal, because applying a command must be deterministic.
  while (request->id() == 0) request->set_id(static_cast<int64_t>(context.env.random_u64() >> 1));
  handler.propose_in_turn(mvcc::Kind::kLeaseGrant, std::move(request), std::move(done));
}

void serve_grant(Handler& handler, std::string_view message) {
  auto request = std::make_unique<etcdserverpb::LeaseGrantRequest>();
  if (!handler.parse(message, *request)) return;
  grant(handler, std::move(request), [&handler](const mvcc::Applied& applied) {
    handler.reply(Reply::of(applied.answer, handler.store().signature()));
  });
}

void serve_time_to_live(Handler& handler, std::string_view message) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  if (!handler.parse(message, request)) return;
  // The remaining time is not replicated, so it comes from this replica's own deadline. The first
  // read ensures that the deadline includes every renewal that was acknowledged before the call.
  const auto respond = [&handler, request](const mvcc::Meta&) {
    Store& store = handler.store();
    const auto left = store.status().leases.seconds_left(request.id(), store.context().now());
    handler.answer(host::ReadMode::kLocal, RowReader::Effort::kSomeKeys,
                   [request, left, memory = store.answer_memory()](kv::StoreRows& rows,
                                                                   mvcc::Deferral* deferral) {
                     Result<mvcc::Answer> answer =
                         mvcc::read_lease(rows, request, memory, deferral);
                     if (answer && !answer->error && left) {
                       auto& response = answer->as<etcdserverpb::LeaseTimeToLiveResponse>();
                       response.set_ttl(std::min(response.ttl(), *left));
                     }
                     return answer;
                   });
  };
  handler.read(host::ReadMode::kLinearizable, RowReader::Effort::kOneKey, mvcc::read_meta, respond);
}

void serve_leases(Handler& handler, std::string_view message) {
  etcdserverpb::LeaseLeasesRequest request;
  if (!handler.parse(message, request)) return;
  // As for the time to live, the deadlines are current only after the first read.
  const auto respond = [&handler](const mvcc::Meta&) {
    std::vector<int64_t> first = handler.store().status().leases.next_to_end(kOrderedLeasesMax);
    if (!handler.hold(first.capacity() * sizeof(int64_t))) return;
    handler.answer(
        host::ReadMode::kLocal, RowReader::Effort::kSomeKeys,
        [first = std::move(first)](kv::StoreRows& rows) { return list_leases(rows, first); });
  };
  handler.read(host::ReadMode::kLinearizable, RowReader::Effort::kOneKey, mvcc::read_meta, respond);
}

std::shared_ptr<Handler> start_keep_alive(std::shared_ptr<Store> store,
                                          std::shared_ptr<grpc::Call> call) {
  return std::make_shared<KeepAliveStream>(std::move(store), std::move(call));
}

}  // namespace multiraft::etcd
