#include "keyspace/router.h"

#include <utility>

#include "keyspace/local_ranges.h"
#include "keyspace/range_caller.h"
#include "keyspace/range_codec.h"
#include "keyspace/several_ranges.h"
#include "keyspace/txn/coordinator.h"
#include "keyspace/txn/cut.h"
#include "keyspace/txn/questions.h"
#include "keyspace/txn/sweeper.h"
#include "keyspace/watch/watches.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

using auth::Interval;
using auth::Role;

/// Answers a request that was refused, and returns true for it.
template <class T>
bool is_refused(service::Refusal refusal, Router::Done<T>& done) {
  if (!refusal) return false;
  done({{std::move(*refusal)}});
  return true;
}

template <class T>
void call_range(RangeCaller& ranges, const Caller& caller, RangeRequest&& request,
                Router::Done<T> done) {
  ranges.call(
      service::authorized(caller), std::move(request), RangeCaller::repeat_for(caller),
      [done = std::move(done)](RangeReply reply) mutable { done(reply_as<T>(std::move(reply))); });
}

/// A transaction that is too large never reaches its commit, which looks up the idempotency key.
/// Yet it may have been applied when its values were smaller, and then its home has the answer.
Router::Done<service::WriteAnswer> recall_if_too_large(RangeCaller& ranges, const Caller& caller,
                                                       RangeRequest request,
                                                       Router::Done<service::WriteAnswer> done) {
  return [&ranges, caller, request = std::move(request),
          done = std::move(done)](Routed<service::WriteAnswer> refusal) mutable {
    if (!refusal.is_ok() || refusal.value().outcome.code != kv::ResultCode::kTooLarge) {
      return done(std::move(refusal));
    }
    call_range<service::WriteAnswer>(
        ranges, caller, std::move(request),
        [refusal = std::move(refusal),
         done = std::move(done)](Routed<service::WriteAnswer> recalled) mutable {
          const bool is_new = !recalled.is_ok() && recalled.error().reason == kCrossRange;
          done(is_new ? std::move(refusal) : std::move(recalled));
        });
  };
}

}  // namespace

Router::Router(service::Service& service, Peers& peers, env::Executor& executor, env::Clock& clock,
               std::shared_ptr<MemoryBudget> budget, const RouterOptions& options)
    : ranges_(std::make_unique<RangeCaller>(service, peers, executor, clock, std::move(budget),
                                            options)),
      watches_(std::make_unique<Watches>(service, peers, executor, clock, ranges_->budget,
                                         options.random)) {}

Router::~Router() = default;

void Router::write(const Caller& caller, std::string key, SharedBytes command,
                   Done<service::WriteAnswer> done) {
  if (is_refused(service::judge(caller, kFirstRangeGroup, Interval::key(Role::kWriter, key)), done))
    return;
  RangeRequest request;
  request.kind = RangeRequest::Kind::kWrite;
  request.key = std::move(key);
  request.command = std::move(command);
  call_range(*ranges_, caller, std::move(request), std::move(done));
}

void Router::read(const Caller& caller, std::string key, const service::ReadOptions& options,
                  Done<service::ReadAnswer> done) {
  if (is_refused(service::judge(caller, kFirstRangeGroup, Interval::key(Role::kReader, key)), done))
    return;
  RangeRequest request;
  request.kind = RangeRequest::Kind::kRead;
  request.key = std::move(key);
  request.options = options;
  call_range(*ranges_, caller, std::move(request), std::move(done));
}

void Router::transact(const Caller& caller, const kv::Transaction& transaction,
                      Done<service::WriteAnswer> done) {
  if (is_refused(service::judge(caller, kFirstRangeGroup, transaction), done)) return;
  SharedBytes command = kv::encode_transaction(transaction);
  RangeRequest request = transaction_request(transaction, command);
  // The call would ask the range for the idempotency key first, which the commit does anyway.
  if (!request.token.empty() && request.lowest_key != request.highest_key) {
    const std::optional<service::KeyRange> range = find_range(service().ranges(), request);
    if (range && crosses(*range, request) && can_coordinate()) {
      return coordinate(*ranges_, std::move(command),
                        recall_if_too_large(*ranges_, caller, std::move(request), std::move(done)));
    }
  }
  ranges_->call(
      service::authorized(caller), std::move(request), RangeCaller::repeat_for(caller),
      [this, command = std::move(command), done = std::move(done)](RangeReply reply) mutable {
        if (!reply.is_ok() && reply.error().reason == kCrossRange && can_coordinate()) {
          return coordinate(*ranges_, std::move(command), std::move(done));
        }
        done(reply_as<service::WriteAnswer>(std::move(reply)));
      });
}

bool Router::can_coordinate() const {
  return ranges_->options.transactions != nullptr && peers().cluster_version() >= kv::kStepsVersion;
}

void Router::cut(const Caller& caller, Done<std::vector<kv::RangeCut>> done) {
  if (is_refused(service::judge(caller, Role::kAdmin), done)) return;
  if (can_coordinate()) return cut_ranges(*ranges_, std::move(done));
  done({{service::Error{StatusCode::kUnsupported,
                        "a cut needs cluster version 3: upgrade all nodes first"}}});
}

void Router::locks(const Caller& caller, GroupId range, NodeId node,
                   Callback<void(Result<LockReport>)> done) {
  if (!can_coordinate()) return done(LockReport());
  const auto hide = [caller](std::string& key) {
    if (service::judge(caller, kFirstRangeGroup, Interval::key(Role::kReader, key))) key.clear();
  };
  ask_for_locks(*ranges_, range, node,
                [hide, done = std::move(done)](Result<LockReport> report) mutable {
                  if (!report) return done(std::move(report));
                  for (LockReport::Held& held : report->oldest) {
                    hide(held.key);
                    hide(held.home);
                  }
                  done(std::move(report));
                });
}

void Router::start_sweeper(Task on_look) {
  sweeper_ = std::make_unique<Sweeper>(*ranges_, std::move(on_look));
}

void Router::scan(const Caller& caller, service::ScanQuery query,
                  const service::ReadOptions& options, Done<service::ScanAnswer> done,
                  IsAbandoned is_abandoned) {
  if (is_refused(
          service::judge(caller, kFirstRangeGroup, Interval{Role::kReader, query.start, query.end}),
          done))
    return;
  scan_ranges({*ranges_, service::authorized(caller), std::move(is_abandoned)}, std::move(query),
              options, std::move(done));
}

void Router::erase(const Caller& caller, std::string start, std::string end, std::string token,
                   Done<EraseAnswer> done, IsAbandoned is_abandoned) {
  if (is_refused(service::judge(caller, kFirstRangeGroup, Interval{Role::kWriter, start, end}),
                 done))
    return;
  erase_ranges({*ranges_, service::authorized(caller), std::move(is_abandoned)}, std::move(start),
               std::move(end), std::move(token), std::move(done));
}

void Router::batch(const Caller& caller, std::vector<kv::Operation> operations,
                   Callback<void(BatchAnswer)> done, IsAbandoned is_abandoned) {
  if (service::Refusal refusal = service::judge(caller, kFirstRangeGroup, operations)) {
    return done({std::move(refusal), {}, {}});
  }
  run_batch({*ranges_, service::authorized(caller), std::move(is_abandoned)}, std::move(operations),
            std::move(done));
}

void Router::split(const Caller& caller, std::vector<std::string> keys, uint32_t sticky_seconds,
                   Done<std::vector<service::KeyRange>> done, IsAbandoned is_abandoned) {
  if (is_refused(service::judge(caller, Role::kOperator), done)) return;
  split_ranges({*ranges_, service::authorized(caller), std::move(is_abandoned)}, std::move(keys),
               sticky_seconds, std::move(done));
}

void Router::serve(const SharedBytes& request, Callback<void(Result<SharedBytes>)> done) {
  if (Watches::is_for_watches(request)) return watches_->serve(request, std::move(done));
  if (Transactions* shared = ranges_->options.transactions; shared && is_question(request)) {
    return done(answer_question(*shared, wall_time_of(clock()), request));
  }
  Result<RangeRequest> decoded = decode_request(request);
  if (!decoded) return done(decoded.status());
  ranges_->call(
      Caller{.forwarded = true}, std::move(*decoded), RangeCaller::Repeat::kNothing,
      [done = std::move(done)](const RangeReply& reply) mutable { done(encode_reply(reply)); });
}

void Router::set_fallback(RemoteRanges* fallback) { ranges_->set_fallback(fallback); }
void Router::stop() {
  if (sweeper_) sweeper_->stop();
  ranges_->stop();
  watches_->stop();
}

service::Service& Router::service() const { return ranges_->service; }
Peers& Router::peers() const { return ranges_->peers; }
env::Executor& Router::executor() const { return ranges_->executor; }
env::Clock& Router::clock() const { return ranges_->clock; }
const std::shared_ptr<MemoryBudget>& Router::budget() const { return ranges_->budget; }
Retry Router::new_retry() const { return Retry(ranges_->options.patience_ns); }
uint64_t Router::forwards() const { return ranges_->forwards.value(); }
uint64_t Router::retries() const { return ranges_->retries.value(); }

}  // namespace multiraft::keyspace
