// The verbs for several ranges are in span_walk.cc, batch.cc, split.cc and txn/.

#include "keyspace/router.h"

#include <utility>

#include "admission/scheduler.h"
#include "admission/write_windows.h"
#include "keyspace/exactly_once.h"
#include "keyspace/fences.h"
#include "keyspace/history/cut_messages.h"
#include "keyspace/history/cut_round.h"
#include "keyspace/history/cuts.h"
#include "keyspace/history/feeds.h"
#include "keyspace/history/snapshot_census.h"
#include "keyspace/history/snapshots.h"
#include "keyspace/peer_server.h"
#include "keyspace/txn/questions.h"
#include "keyspace/txn/sweeper.h"
#include "keyspace/watch/poll_messages.h"
#include "keyspace/watch/watches.h"
#include "service/authorization.h"

namespace multiraft::keyspace {

Router::Router(service::Service& service, Peers& peers, env::Executor& executor, env::Clock& clock,
               const std::shared_ptr<MemoryBudget>& budget, const RouterOptions& options)
    : context_{service, peers,  executor,
               clock,   budget, std::make_shared<admission::Accounts>(options.tenants, budget)},
      ranges_(std::make_unique<RangeCaller>(context_, options)),
      groups_(*ranges_),
      server_(std::make_unique<PeerServer>(*ranges_)),
      cuts_(std::make_unique<Cuts>(*ranges_)),
      snapshots_(std::make_unique<Snapshots>(*ranges_, *cuts_)),
      watches_(std::make_unique<Watches>(context_, options.random, ranges_.get(), cuts_.get(),
                                         snapshots_.get())),
      feeds_(std::make_unique<Feeds>(*ranges_, *watches_)),
      own_scheduler_(options.scheduler == nullptr
                         ? std::make_unique<admission::Scheduler>(executor, clock)
                         : nullptr) {}

Router::~Router() = default;

void Router::write(const Caller& caller, std::string key, SharedBytes command,
                   Done<service::WriteAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kWriter, key);
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  call_range<service::WriteAnswer>(
      *ranges_, caller,
      {.kind = RangeRequest::Kind::kWrite, .key = std::move(key), .command = std::move(command)},
      std::move(done));
}

void Router::read(const Caller& caller, std::string key, const service::ReadOptions& options,
                  Done<service::ReadAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kReader, key);
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  call_range<service::ReadAnswer>(
      *ranges_, caller,
      {.kind = RangeRequest::Kind::kRead, .key = std::move(key), .options = options},
      std::move(done));
}

Fences Router::fences() const { return Fences(*ranges_); }

Status Router::check_backlog(const admission::Account& account,
                             std::optional<GroupId> group) const {
  const admission::WriteWindows* windows = ranges_->options.windows;
  return windows == nullptr ? Status::ok() : windows->check_backlog(account, group);
}

admission::ParentBudget* Router::parent_budget() const { return ranges_->options.parent; }

uint64_t Router::peer_response_bytes() const { return server_->response_bytes(); }

admission::Scheduler& Router::scheduler() const {
  return own_scheduler_ ? *own_scheduler_ : *ranges_->options.scheduler;
}

uint64_t Router::time_for_retries_ms() const { return wall_time_of(clock()).value; }

void Router::start_sweeper() { sweeper_ = std::make_unique<Sweeper>(*ranges_); }

void Router::serve(NodeId from, const CallPayload& request,
                   Callback<void(Result<CallPayload>)> done, host::PeerPatience patience) {
  if (is_poll(request.body.view())) return watches_->serve(from, request, std::move(done));
  if (is_cut_request(request.body.view()))
    return serve_cut_round(*ranges_, request, std::move(done));
  if (is_pin_batch(request.body.view())) {
    return serve_pin_batch(*server_, from, request, patience, std::move(done));
  }
  if (is_census_query(request.body.view())) return serve_census(*ranges_, request, std::move(done));
  if (Transactions* shared = ranges_->options.transactions; shared && is_question(request.body)) {
    return done(answer_question(*shared, wall_time_of(clock()), request.body));
  }
  server_->serve(from, request, patience, std::move(done));
}

void Router::stop() {
  if (sweeper_) sweeper_->stop();
  ranges_->stop();
  server_->stop();
  watches_->stop();
}

uint64_t Router::forwards() const { return ranges_->forwards.value(); }
uint64_t Router::retries() const { return ranges_->retries.value(); }
uint64_t Router::cuts() const { return cuts_->successes.value(); }
uint64_t Router::failed_cuts() const { return cuts_->failures.value(); }
void Router::report_stalls(nodes::CutReport& report) const {
  cuts_->stalls.report(context_.clock.now(), report);
  cuts_->ages.report(context_.clock.now(), report);
}

}  // namespace multiraft::keyspace
