// The verbs for several ranges are in span_walk.cc, batch.cc, split.cc and txn/.

#include "keyspace/router.h"

#include <utility>

#include "keyspace/answer_pacer.h"
#include "keyspace/range_caller.h"
#include "keyspace/range_codec.h"
#include "keyspace/txn/questions.h"
#include "keyspace/txn/sweeper.h"
#include "keyspace/watch/poll_messages.h"
#include "keyspace/watch/watches.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

Status no_room_for_answer() {
  return {StatusCode::kUnknownOutcome,
          "too many bytes of answers are waiting to be sent: try again after a moment"};
}

}  // namespace

Router::Router(service::Service& service, Peers& peers, env::Executor& executor, env::Clock& clock,
               const std::shared_ptr<MemoryBudget>& budget, const RouterOptions& options)
    : context_{service, peers,  executor,
               clock,   budget, std::make_shared<admission::Accounts>(options.tenants, budget)},
      ranges_(std::make_unique<RangeCaller>(context_, options)),
      pacer_(std::make_unique<AnswerPacer>(context_)),
      watches_(std::make_unique<Watches>(context_, options.random)) {}

Router::~Router() = default;

void Router::write(const Caller& caller, std::string key, SharedBytes command,
                   Done<service::WriteAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kWriter, key);
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  call_range(
      *ranges_, caller,
      {.kind = RangeRequest::Kind::kWrite, .key = std::move(key), .command = std::move(command)},
      std::move(done));
}

void Router::read(const Caller& caller, std::string key, const service::ReadOptions& options,
                  Done<service::ReadAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kReader, key);
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  call_range(*ranges_, caller,
             {.kind = RangeRequest::Kind::kRead, .key = std::move(key), .options = options},
             std::move(done));
}

bool Router::can_coordinate() const {
  return ranges_->options.transactions != nullptr && peers().cluster_version() >= kv::kStepsVersion;
}

void Router::start_sweeper(Task on_look) {
  sweeper_ = std::make_unique<Sweeper>(*ranges_, std::move(on_look));
}

void Router::serve(NodeId from, const SharedBytes& request,
                   Callback<void(Result<SharedBytes>)> done) {
  if (request.view().starts_with(static_cast<char>(kPollOperation))) {
    return watches_->serve(from, request, std::move(done));
  }
  if (Transactions* shared = ranges_->options.transactions; shared && is_question(request)) {
    return done(answer_question(*shared, wall_time_of(clock()), request));
  }
  Result<RangeRequest> decoded = decode_request(request);
  if (!decoded) return done(decoded.status());
  const Caller caller{.account = accounts().for_peer({.at = clock().now() + kRemoteTimeoutNs}),
                      .forwarded = true};
  ranges_->call(
      caller, std::move(*decoded), RangeCaller::Repeat::kNothing,
      [this, account = caller.account, from, done = std::move(done)](RangeReply reply) mutable {
        answer(account, from, std::move(reply), std::move(done));
      });
}

void Router::answer(const admission::Account& account, NodeId to, RangeReply reply,
                    Callback<void(Result<SharedBytes>)> done) {
  const size_t bytes = reply.is_ok() ? value_bytes(reply.value()) : 0;
  if (bytes < AnswerPacer::kPacedBytesMin) return done(encode_reply(reply));
  // The values of reads and scans are counted already.
  std::shared_ptr<const MemoryCharge> charge;
  if (std::holds_alternative<service::WriteAnswer>(reply.value())) {
    charge = MemoryCharge::take(account.memory(), bytes);
    if (!charge) return done(no_room_for_answer());
  }
  pacer_->pace(to, bytes,
               [reply = std::move(reply), charge, done = std::move(done)](bool may_send) mutable {
                 if (!may_send) {
                   done(no_room_for_answer());
                   return SharedBytes();
                 }
                 SharedBytes encoded = encode_reply(reply);
                 done(encoded);
                 return encoded;
               });
}

void Router::set_fallback(RemoteRanges* fallback) {
  ranges_->set_fallback(fallback);
  watches_->set_fallback(fallback);
}

void Router::stop() {
  if (sweeper_) sweeper_->stop();
  ranges_->stop();
  pacer_->stop();
  watches_->stop();
}

uint64_t Router::forwards() const { return ranges_->forwards.value(); }
uint64_t Router::retries() const { return ranges_->retries.value(); }

}  // namespace multiraft::keyspace
