#include "etcd/store/store.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "etcd/mvcc/reads.h"
#include "etcd/store/failures.h"
#include "etcd/store/handler.h"
#include "etcd/store/methods.h"

namespace multiraft::etcd {

Store::Store(Context& context, GroupId group, ReplicaId replica,
             const registry::StoreRecord& record, std::shared_ptr<const kv::KvReader> reader)
    : context_(context),
      group_(group),
      replica_(replica),
      memory_(std::make_shared<admission::Share>(
          context.shared_state->memory, admission::ShareRule{.tenant_divisor = 4},
          context.node.admission->tenants()->of_store(group))),
      proposals_(context, group),
      renewals_(context, proposals_, memory_),
      rows_(context, memory_, std::move(reader)),
      watchers_(context, rows_, *memory_),
      leader_tasks_(context, group_, proposals_, status_),
      load_timer_(context.executor, [this] { load(); }),
      contact_timer_(context.executor, [this] { end_calls_that_need_a_leader(); }),
      parking_timer_(context.executor, [this] { unpark(); }),
      catch_up_timer_(context.executor, [this] { catch_up(); }),
      version_timer_(context.executor, [this] { look_at_version(); }) {
  context_.counters.stores.add();
  status_.awaits_version = context_.node.version_wait().has_value();
  if (status_.awaits_version) version_timer_.run_by(context_.now());
  set_record(record);
  catch_up_timer_.run_by(context_.now());
  MutexLock lock(context_.shared_state->mutex);
  context_.shared_state->gauges[group] = gauges_;
}

/// `visit` may end calls. Their handlers leave the list later, in on_end().
template <class Visit>
void Store::for_each_handler(Visit visit) {
  std::vector<std::shared_ptr<Handler>> all;
  all.reserve(handlers_.size());
  for (Handler* handler : handlers_) all.push_back(handler->shared_from_this());
  for (const std::shared_ptr<Handler>& handler : all) visit(*handler);
}

void Store::close() {
  if (is_closed()) return;
  lifetime_.end();
  // These parts close first, so that none of their callbacks runs while the calls are being ended.
  proposals_.close();
  renewals_.close();
  rows_.close();
  for_each_handler([](Handler& handler) {
    handler.fail(etcd_api::kStopped);
    handler.on_end();
  });
  MR_ASSERT(handlers_.empty());
  watchers_.close();
  leader_tasks_.close();
  for (Timer* timer :
       {&load_timer_, &contact_timer_, &parking_timer_, &catch_up_timer_, &version_timer_}) {
    timer->stop();
  }
  count_leases(0);
  count_down(context_.counters.stores);
  MutexLock lock(context_.shared_state->mutex);
  // A newer replica of the same group may already have registered its own gauges.
  const auto own = context_.shared_state->gauges.find(group_);
  if (own != context_.shared_state->gauges.end() && own->second == gauges_) {
    context_.shared_state->gauges.erase(own);
  }
}

// -- Calls.

std::shared_ptr<grpc::CallHandler> Store::start(std::shared_ptr<grpc::Call> call) {
  if (is_closed()) {
    finish(*call, etcd_api::kStopped);
    return nullptr;
  }
  context_.counters.calls.add();
  gauges_->calls.add();
  if (status_.is_tied && !is_inspection(*call)) {
    finish(*call, kReplicasDiffer);
    return nullptr;
  }
  if (is_cut_off_ && needs_leader(*call)) {
    finish(*call, etcd_api::kNoLeader);
    return nullptr;
  }
  std::shared_ptr<Handler> handler = start_method(shared_from_this(), std::move(call));
  if (handler && !is_ready() && !(is_cut_off_ && handler->accepts_local_state())) park(*handler);
  return handler;
}

etcd_api::Limits Store::limits() const {
  static_assert(registry::RequestLimits::kTxnOpsMax == etcd_api::kTxnOperationsMax);
  static_assert(registry::RequestLimits::kRequestBytesMax == etcd_api::kRequestBytesMax);
  const registry::RequestLimits chosen = status_.record.settings.limits();
  return {static_cast<int>(chosen.max_txn_ops), chosen.max_request_bytes};
}

grpc::RequestBounds Store::request_bounds() const {
  // As in etcd, a request that is slightly too large gets etcd's error instead of gRPC's.
  constexpr size_t kMarginBytes = size_t{512} << 10;
  // In JSON, bytes grow by a third, and the names of fields take space in each operation.
  constexpr size_t kJsonOperationBytes = 128;
  const registry::RequestLimits chosen = status_.record.settings.limits();
  const size_t message_bytes = chosen.max_request_bytes + kMarginBytes;
  return {message_bytes, message_bytes / 2 * 3 + kJsonOperationBytes * chosen.max_txn_ops};
}

void Store::on_rate_limited() {
  gauges_->calls.add();
  count(Refusal::kRate);
}

void Store::park(Handler& handler) {
  handler.park();
  has_parked_ = true;
  parking_timer_.run_by(context_.now() + context_.node.request_timeout_ns);
}

void Store::unpark() {
  has_parked_ = false;
  parking_timer_.stop();
  for_each_handler([](Handler& handler) { handler.unpark(); });
}

void Store::fill(etcdserverpb::ResponseHeader& header) const {
  signature().sign(header);
  header.set_revision(status_.meta.revision);
}

// -- The leader.

void Store::on_leadership(ReplicaId leader, Term term) {
  // Clients could not renew their leases while there was no leader. The deadlines are extended
  // before the leader's tasks run below, so that a new leader does not expire those leases at once.
  if (leader && (leader != leader_ || term != term_)) status_.leases.give_grace(context_.now());
  leader_ = leader;
  term_ = term;
  status_.leads = leader == replica_;
  proposals_.on_leadership(leader, term);
  look_at_contact();
  leader_tasks_.look();
}

void Store::set_stalled(bool is_stalled) {
  if (std::exchange(status_.is_stalled, is_stalled) == is_stalled) return;
  // An only voter leads throughout a stall, so no change of the leader extends the leases that
  // clients could not renew.
  if (!is_stalled) status_.leases.give_grace(context_.now());
  look_at_contact();
  leader_tasks_.look();
}

void Store::set_weak(bool is_weak) {
  // Each change moves all connections and restarts their watches, so it must not happen often.
  constexpr uint8_t kStrongLooks = 3;
  const bool handed_over = hands_over();
  if (is_weak) {
    strong_looks_missing_ = kStrongLooks;
  } else if (strong_looks_missing_ > 0) {
    --strong_looks_missing_;
  }
  if (hands_over() != handed_over) tell_port();
  proposals_.set_weak(is_weak);
  if (!is_weak) return;
  // The port has begun to relay, so a client that retries reaches another member.
  for_each_handler([](Handler& handler) { handler.on_weak(); });
}

void Store::tell_port() {
  if (context_.options.on_service && !is_closed()) context_.options.on_service(group_, this);
}

void Store::look_at_contact() {
  if (leader_ && !status_.is_stalled) {
    is_cut_off_ = false;
    gauges_->is_serving.set(is_serving() ? 1 : 0);
    contact_timer_.stop();
  } else if (!is_cut_off_) {
    // An ordinary election finishes within this time, so it does not end any call.
    contact_timer_.run_by(context_.now() + 2 * context_.node.election_ns);
  }
}

void Store::end_calls_that_need_a_leader() {
  is_cut_off_ = true;
  gauges_->is_serving.set(0);
  for_each_handler([](Handler& handler) { handler.on_cut_off(); });
  check_local_log();
}

// -- The state.

void Store::set_record(const registry::StoreRecord& record) {
  status_.record = record;
  watchers_.set_notification_interval(record.settings.progress_s * env::kSecond);
  after_change();
}

void Store::set_tied(bool is_tied) {
  if (std::exchange(status_.is_tied, is_tied) == is_tied) return;
  if (is_tied) {
    for_each_handler([](Handler& handler) { handler.on_tied(); });
  } else {
    status_.leases.give_grace(context_.now());
  }
  after_change();
}

void Store::look_at_version() {
  if (context_.node.version_wait()) {
    return version_timer_.run_by(context_.now() + context_.node.election_ns / 10);
  }
  status_.awaits_version = false;
  status_.leases.give_grace(context_.now());
  after_change();
}

// After a crash the engine starts from its last flush, and a new replica starts from a snapshot
// that may be older than what this node has relayed. A read index covers everything that clients
// can have seen. The stored commit index does not, because it is not synced.
void Store::catch_up() {
  if (has_caught_up_) return;
  auto done = [this](const host::ReadPermit& permit) {
    if (permit.status) return on_caught_up();
    check_local_log();
    catch_up_timer_.run_by(context_.now() + context_.node.election_ns / 4);
  };
  context_.host.read(group_, host::ReadMode::kLinearizable, if_alive(lifetime_, done));
}

// Without a leader there is no read index. But a replica applies only entries that are durable in
// its own log, so once it has applied that whole log, it has everything that it has ever served.
void Store::check_local_log() {
  if (has_caught_up_ || !is_cut_off_) return;
  auto inspect = [this](const Result<host::ReplicaStatus>& status) {
    if (!status) return;
    // A new replica begins as a learner, and its log may end before what this node has relayed.
    if (std::ranges::count(status->raft.conf_state.learners, replica_) > 0) return;
    auto compare = [this, last = status->last_index](const host::ReadPermit& permit) {
      if (permit.status && permit.applied_index >= last) on_caught_up();
    };
    context_.host.inspect(group_, if_alive(lifetime_, compare));
  };
  context_.host.status(group_, context_.executor, if_alive(lifetime_, inspect));
}

void Store::on_caught_up() {
  has_caught_up_ = true;
  after_change();
  tell_port();
}

void Store::on_replaced() {
  MR_COVERAGE("store: state replaced by a snapshot");
  // Commands that were applied before the snapshot have a known result, so they complete first.
  on_applied();
  proposals_.on_replaced();
  load();
}

// The read may run on the pool while the worker applies further commands. It sees a state at least
// as new as the one at this call, and every later command passes through on_applied(). So what
// on_applied() records in the meantime takes precedence over what the read returns.
void Store::load() {
  status_.is_loaded = false;
  status_.leases.begin_load();
  has_applied_since_load_ = false;
  rows_.read(
      rows_.own_account(), RowReader::Effort::kOneKey,
      [](kv::StoreRows& rows) -> Result<Loaded> {
        auto meta = mvcc::read_meta(rows);
        if (!meta) return meta.status();
        auto leases = mvcc::read_leases(rows);
        if (!leases) return leases.status();
        return Loaded{*meta, std::move(*leases)};
      },
      [this, load = ++loads_](Result<Loaded> loaded) {
        if (load == loads_) on_loaded(std::move(loaded));
      });
}

void Store::on_loaded(Result<Loaded> loaded) {
  // If a command that is still queued has made the revision jump, on_applied() starts another load,
  // which supersedes this one.
  const uint64_t this_load = loads_;
  on_applied();
  if (loads_ != this_load) return;
  MR_ASSERT(!status_.is_loaded);
  if (!loaded) {
    const bool is_damaged = loaded.status().code() == StatusCode::kCorruption;
    if (is_damaged) {
      context_.env.event_log().error(
          "store cannot be read: restore it from a backup",
          {{"group", to_string(group_)}, {"error", loaded.status().message()}});
    }
    return load_timer_.run_by(context_.now() + (is_damaged ? 60 : 1) * context_.node.election_ns);
  }
  if (!has_applied_since_load_) status_.meta = loaded->meta;
  status_.leases.finish_load(loaded->leases, context_.now());
  status_.is_loaded = true;
  // A snapshot brings no events, so watchers read the revisions that they missed from the history.
  watchers_.skip_to(status_.meta.revision);
  after_change();
}

kv::StoreInterest Store::interest() const {
  return {context_.asker, watchers_.wants_events(), watchers_.wants_previous(), status_.leads};
}

void Store::on_committed(std::span<const std::unique_ptr<kv::StoreEffect>> effects) {
  for (const std::unique_ptr<kv::StoreEffect>& effect : effects) {
    committed_.push_back(std::move(mvcc::Machine::applied(*effect)));
  }
}

void Store::on_applied() {
  if (committed_.empty() || is_closed()) return;
  std::vector<mvcc::Applied> commit = std::exchange(committed_, {});
  const env::MonotonicTime now = context_.now();
  bool has_jumped = false;
  for (const mvcc::Applied& applied : commit) {
    has_jumped |=
        applied.kind == mvcc::Kind::kConfigure && applied.meta.revision != applied.revision_before;
    for (const mvcc::Lease& lease : applied.leases) status_.leases.note(lease, now);
  }
  // The status is updated before any callback runs, so that a response is never ahead of the
  // revision or the lease deadlines that this replica reports.
  status_.meta = commit.back().meta;
  has_applied_since_load_ = true;
  tell_watchers(commit);
  for (mvcc::Applied& applied : commit) proposals_.on_applied(applied);
  // The rows of a restored backup become readable only with the configure command that makes the
  // revision jump. No command has reported the leases among them, so we load them from the state.
  has_jumped ? load() : after_change();
}

// The events of a commit may be delivered directly only if they continue the watchers' revision
// without a gap. There is a gap after a snapshot, after a jump, and if a command ran without
// collecting its events. The watchers then read the history, or learn that it is compacted.
void Store::tell_watchers(std::span<mvcc::Applied> commit) {
  int64_t revision = watchers_.revision();
  bool has_previous = true;
  std::vector<mvccpb::Event> events;
  for (mvcc::Applied& applied : commit) {
    if (applied.meta.revision == revision) continue;
    if (applied.revision_before != revision || !applied.interest.events ||
        applied.kind == mvcc::Kind::kConfigure) {
      return watchers_.skip_to(commit.back().meta.revision);
    }
    revision = applied.meta.revision;
    has_previous &= applied.interest.previous;
    std::move(applied.events.begin(), applied.events.end(), std::back_inserter(events));
  }
  EventPage page(std::move(events));
  watchers_.advance(revision, page, has_previous);
}

void Store::after_change() {
  const mvcc::Meta& meta = status_.meta;
  gauges_->revision.set(static_cast<uint64_t>(meta.revision));
  gauges_->compacted.set(static_cast<uint64_t>(meta.compacted));
  gauges_->bytes.set(meta.bytes_used);
  gauges_->is_full.set(status_.is_current() && meta.no_space() ? 1 : 0);
  gauges_->quota_bytes.set(status_.record.settings.quota_bytes);
  gauges_->is_serving.set(is_serving() ? 1 : 0);
  count_leases(status_.leases.size());
  if (has_parked_ && is_ready()) unpark();
  if (std::exchange(released_, meta.released) != meta.released) {
    for_each_handler([](Handler& handler) { handler.on_swept(); });
  }
  leader_tasks_.look();
}

void Store::count_leases(size_t leases) {
  if (leases == leases_counted_) return;
  context_.shared_state->leases +=
      static_cast<int64_t>(leases) - static_cast<int64_t>(std::exchange(leases_counted_, leases));
}

}  // namespace multiraft::etcd
