// The verbs for several ranges are in span_walk.cc, batch.cc, split.cc and txn/.

#include "keyspace/router.h"

#include <utility>

#include "keyspace/range_caller.h"
#include "keyspace/range_codec.h"
#include "keyspace/txn/questions.h"
#include "keyspace/txn/sweeper.h"
#include "keyspace/watch/poll_messages.h"
#include "keyspace/watch/watches.h"
#include "service/authorization.h"

namespace multiraft::keyspace {

Router::Router(service::Service& service, Peers& peers, env::Executor& executor, env::Clock& clock,
               std::shared_ptr<MemoryBudget> budget, const RouterOptions& options)
    : context_{service, peers, executor, clock, std::move(budget)},
      ranges_(std::make_unique<RangeCaller>(context_, options)),
      watches_(std::make_unique<Watches>(context_, options.random)) {}

Router::~Router() = default;

void Router::write(const Caller& caller, std::string key, SharedBytes command,
                   Done<service::WriteAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kWriter, key);
  if (auto refused = service::judge(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  call_range(
      *ranges_, caller,
      {.kind = RangeRequest::Kind::kWrite, .key = std::move(key), .command = std::move(command)},
      std::move(done));
}

void Router::read(const Caller& caller, std::string key, const service::ReadOptions& options,
                  Done<service::ReadAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kReader, key);
  if (auto refused = service::judge(caller, kFirstRangeGroup, keys)) return done({{*refused}});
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

void Router::serve(const SharedBytes& request, Callback<void(Result<SharedBytes>)> done) {
  if (request.view().starts_with(static_cast<char>(kPollOperation))) {
    return watches_->serve(request, std::move(done));
  }
  if (Transactions* shared = ranges_->options.transactions; shared && is_question(request)) {
    return done(answer_question(*shared, wall_time_of(clock()), request));
  }
  Result<RangeRequest> decoded = decode_request(request);
  if (!decoded) return done(decoded.status());
  ranges_->call(
      Caller{.forwarded = true}, std::move(*decoded), RangeCaller::Repeat::kNothing,
      [done = std::move(done)](const RangeReply& reply) mutable { done(encode_reply(reply)); });
}

void Router::set_fallback(RemoteRanges* fallback) {
  ranges_->set_fallback(fallback);
  watches_->set_fallback(fallback);
}

void Router::stop() {
  if (sweeper_) sweeper_->stop();
  ranges_->stop();
  watches_->stop();
}

uint64_t Router::forwards() const { return ranges_->forwards.value(); }
uint64_t Router::retries() const { return ranges_->retries.value(); }

}  // namespace multiraft::keyspace
