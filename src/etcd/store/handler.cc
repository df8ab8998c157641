#include "etcd/store/handler.h"
#include "admission/controller.h"
#include "admission/meter.h"
#include "base/assert.h"
#include "etcd/api/parse_cost.h"
#include "etcd/store/write_size.h"

namespace multiraft::etcd {
namespace {

/// A waiting call takes about this much, besides its request.
constexpr size_t kCallBytes = 1024;
/// The store's memory for waiting calls is too small for the largest requests, so it counts only
/// this much of each. The rest is charged to the port, as are the objects of a parsed request.
constexpr size_t kHeldRequestBytesMax = size_t{2} << 20;
/// Smaller requests are parsed without a look at their fields.
constexpr size_t kMeasuredRequestBytesMin = size_t{16} << 10;

constexpr Error kRequestExceedsMemory{
    etcd_api::Code::kResourceExhausted,
    "multiraft: the request needs more memory than this node gives to one store: send smaller "
    "requests, or raise the node's -memory_mb"};

}  // namespace

void finish(grpc::Call& call, Error error) {
  call.finish(static_cast<grpc::Code>(error.code), error.text);
}

bool needs_leader(const grpc::Call& call) { return call.metadata("hasleader") == "true"; }

bool is_inspection(const grpc::Call& call) {
  const std::string_view method = call.method();
  if (method == "/etcdserverpb.KV/Range") return call.metadata("unverified") == "true";
  return method == "/etcdserverpb.Maintenance/Status" ||
         method == "/etcdserverpb.Maintenance/Hash" ||
         method == "/etcdserverpb.Maintenance/HashKV" ||
         method == "/etcdserverpb.Cluster/MemberList";
}

Reply Reply::of(const mvcc::Answer& answer, const Signature& signature) {
  if (answer.error) return {answer.error, {}};
  if (!answer.response) return {etcd_api::kAppliedWithoutAnswer, {}};
  MR_ASSERT(answer.header != nullptr);
  signature.sign(*answer.header);
  return {{}, answer.response->SerializeAsString(), answer.charges};
}

Result<Reply> Reply::of(Read read, const RowReader::Source& source, kv::ReadTier tier,
                        const Signature& signature) {
  auto rows = source->store_rows(tier);
  if (!rows) return rows.status();
  mvcc::Deferral deferral;
  const Result<mvcc::Answer> answer = read(**rows, &deferral);
  if (!answer) return answer.status();
  if (answer->error || deferral.lists.empty()) return of(*answer, signature);
  // The rows of a worker cannot read the disk, so the pool has to measure the response again.
  if (tier == kv::ReadTier::kCached) return Status(StatusCode::kUnavailable, "too much at once");
  signature.sign(*answer->header);
  PinnedResponse pinned{source, std::move(*rows), {*answer->response, std::move(deferral)}};
  return Reply{{}, {}, answer->charges, std::make_shared<const PinnedResponse>(std::move(pinned))};
}

Handler::Handler(std::shared_ptr<Store> store, std::shared_ptr<grpc::Call> call)
    : store_(std::move(store)),
      call_(std::move(call)),
      place_(store_->handlers_.insert(store_->handlers_.end(), this)),
      account_(store_->memory(), {RowReader::kWaitNs, call_->deadline()}) {}

Handler::~Handler() {
  if (!is_released_) store_->handlers_.erase(place_);
  account_.memory()->give_back(held_bytes_);
}

void Handler::fail(Error error) {
  if (error && !has_ended()) {
    if (const auto refusal = refusal_of(error)) store_->count(*refusal);
  }
  finish(*call_, error);
}

void Handler::on_window() {
  if (pieces_) pieces_->resume();
}

void Handler::on_end() {
  if (std::exchange(is_released_, true)) return;
  account_.end();
  pieces_.reset();
  store_->handlers_.erase(place_);
  release();
}

void Handler::reply(Reply reply) {
  if (reply.large) {
    // A response that fails between two pieces resets its stream as refused. gRPC clients then
    // retry the call without telling the application, which would apply a write twice.
    MR_ASSERT_MSG(!has_proposed_, "the response to a write must not be sent in pieces");
    pieces_ = std::make_unique<PieceSender>(store_->context(), store_->rows(), account_, *call_,
                                            std::move(reply.large));
    return;
  }
  if (!reply.error) call_->send(std::move(reply.message));
  fail(reply.error);
}

bool Handler::parse(std::string_view message, google::protobuf::Message& request) {
  request_memory_.reset();
  if (message.size() >= kMeasuredRequestBytesMin && !charge_request(message, request)) return false;
  if (request.ParseFromArray(message.data(), static_cast<int>(message.size()))) return true;
  fail(etcd_api::kMalformed);
  return false;
}

bool Handler::charge_request(std::string_view message, const google::protobuf::Message& request) {
  const size_t object_bytes = etcd_api::object_bytes_of(*request.GetDescriptor(), message);
  // This also bounds what each replica needs to parse the request again.
  if (object_bytes > etcd_api::kObjectBytesMax) {
    fail(etcd_api::kRequestTooLarge);
    return false;
  }
  admission::Meter::count(object_bytes);
  std::shared_ptr<MemoryBudget> budget = call_->budget();
  if (budget == nullptr) budget = store_->memory();
  const size_t bytes =
      object_bytes + message.size() - std::min(message.size(), kHeldRequestBytesMax);
  request_memory_ = MemoryCharge::take(budget, bytes);
  if (request_memory_ != nullptr) return true;
  store_->context().counters.calls_refused.add();
  fail(bytes + message.size() > budget->total() ? kRequestExceedsMemory
                                                : etcd_api::kTooManyRequests);
  return false;
}

bool Handler::hold(size_t bytes) {
  if (account_.memory()->take(bytes)) {
    held_bytes_ += bytes;
    return true;
  }
  store_->context().counters.calls_refused.add();
  fail(etcd_api::kTooManyRequests);
  return false;
}

void Handler::propose_at_once(mvcc::Kind kind, std::unique_ptr<google::protobuf::Message> request,
                              Proposals::Done done) {
  has_proposed_ = true;
  // The callback keeps the handler alive, because `done` may have to clean up after a call that has
  // ended. For example, a canceled lock request must delete the key that it has just written.
  store_->proposals().propose(
      [kind, request = std::move(request)](mvcc::Origin origin) {
        return mvcc::encode_request(kind, origin, *request);
      },
      needs_local_result() ? Proposals::Terms::kAny : Proposals::Terms::kAnyWithReceipt,
      [self = shared_from_this(), done = std::move(done)](mvcc::Applied& applied) mutable {
        done(applied);
      });
}

void Handler::propose_in_turn(mvcc::Kind kind, std::unique_ptr<google::protobuf::Message> request,
                              Proposals::Done done) {
  const Context& context = store_->context();
  admission::WriteWindows& windows = context.node.admission->windows_of(context.executor);
  const admission::WriteWindows::Write size = measure_write(store_->group(), kind, *request);
  // The windows outlive the stores, so a waiting write must not keep its handler alive.
  auto start = [&windows, handler = weak_from_this(), kind, request = std::move(request),
                done = std::move(done)](const Status& status,
                                        admission::WriteWindows::Slot slot) mutable {
    const std::shared_ptr<Handler> self = handler.lock();
    if (self == nullptr || self->has_ended()) return;
    if (!status) return self->fail(to_error(status));
    self->propose_at_once(
        kind, std::move(request),
        [&windows, slot = std::move(slot), done = std::move(done)](mvcc::Applied& applied) mutable {
          std::optional<admission::WriteWindows::Measured> measured;
          // Only a command that was not applied here has no cost.
          if (applied.cost > 0) measured = admission::WriteWindows::Measured{.cost = applied.cost};
          done(applied);
          windows.finish(std::move(slot), measured);
        });
  };
  windows.run(account_, size, std::move(start));
}

// A linearizable permit arrives once a quorum has confirmed the leader's commit index and this
// replica has applied it. The rows may be read later, on the pool, but they can only be newer by
// then, so the read still includes every write that was acknowledged before the call began.
bool Handler::admits(const host::ReadPermit& permit) {
  if (has_ended()) return false;
  if (!permit.status) fail_read(permit.status);
  return permit.status.is_ok();
}

void Handler::fail_read(const Status& status) {
  // Unlike "too many requests", etcd's clients retry this error.
  if (status.message() == admission::no_memory().message()) return fail(etcd_api::kNoAnswerMemory);
  // "No leader" would be misleading if a leader is known, and wrong if the call has already
  // proposed a write, because it promises that nothing was applied. Both cases report a timeout
  // instead.
  const Error error = to_error(status);
  fail(error == etcd_api::kNoLeader && (store_->leader() || has_proposed_) ? etcd_api::kTimedOut
                                                                           : error);
}

void Handler::park() {
  is_parked_ = true;
  call_->set_reading(false);
}

void Handler::unpark() {
  if (!std::exchange(is_parked_, false) || has_ended()) return;
  if (!store_->is_ready() && !accepts_local_state()) {
    const std::optional<std::string> wait = store_->context().node.version_wait();
    if (!wait) return fail(kCatchingUp);
    const std::string text = "multiraft: " + *wait;
    return fail({etcd_api::Code::kUnavailable, text});
  }
  call_->set_reading(true);
  on_unparked();
}

// It must be possible to inspect a store that has lost its majority.
bool Handler::accepts_local_state() const {
  if (!store_->status().is_current()) return false;
  const std::string_view method = call_->method();
  return method == "/etcdserverpb.Maintenance/Status" ||
         method == "/etcdserverpb.Cluster/MemberList";
}

void Handler::on_cut_off() {
  if (!needs_leader(*call_)) return;
  // A proposed write may still be applied, and "no leader" would promise the opposite.
  fail(has_proposed_ ? etcd_api::kTimedOut : etcd_api::kNoLeader);
}

void Handler::on_tied() {
  if (!is_inspection(*call_)) fail(has_proposed_ ? etcd_api::kTimedOut : kReplicasDiffer);
}

void Handler::on_weak() {
  if (is_parked_ || permits_awaited_ > 0) fail(has_proposed_ ? etcd_api::kTimedOut : kCatchingUp);
}

void UnaryHandler::on_message(std::string_view message) {
  if (has_ended() || std::exchange(has_request_, true)) return;
  if (hold(kCallBytes + std::min(message.size(), kHeldRequestBytesMax))) serve(message);
}

void UnaryHandler::on_half_close() {
  if (!has_request_) fail({etcd_api::Code::kInternal, "etcdserver: the call has no request"});
}

}  // namespace multiraft::etcd
