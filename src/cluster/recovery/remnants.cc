#include "cluster/recovery/remnants.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/feature.h"
#include "base/limits.h"
#include "base/span.h"
#include "cluster/common/ask.h"
#include "kv/command.h"
#include "kv/refill.h"
#include "kv/snapshot_format.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kRemnantsReportedMax = 2'000;
/// Attempts per piece, a heartbeat apart.
constexpr int kRefillAttemptsMax = 300;

ReplicaReport report_of_copy(const SetAsideCopy& copy) {
  const CopyLabel& label = copy.label;
  return {copy.group, copy.replica,  {},          {},       {}, copy.term,
          copy.index, label.version, label.start, label.end};
}

/// True if a newer range has the first key of the replica, and no range has one of its other keys.
bool is_outdated_but_needed(const registry::RangeMap& ranges, const ReplicaReport& replica) {
  const registry::RangeEntry* owner = ranges.find(replica.start);
  if (!owner || owner->version <= replica.version) return false;
  while (owner && !owner->end.empty() && replica.has_key(owner->end))
    owner = ranges.find(owner->end);
  return owner == nullptr;
}

}  // namespace

/// Belongs to the pool during read(), and otherwise to the controller's executor.
struct Remnants::Refill {
  enum class Step : uint8_t { kNew, kReading, kWriting, kDone };

  CheckedState<Step> step{Step::kNew};
  GroupId range;
  std::string start;
  std::string end;
  std::optional<SetAsideStore::Opened> source;
  std::optional<kv::SnapshotDecoder> decoder;
  std::deque<SharedBytes> pieces;
  bool is_rising = false;  ///< The lost range may have given these keys higher ETags.
  int attempts = 0;
  Callback<void(Status)> done;

  Status choose_source(const SetAsideStore& store) {
    for (const std::string& id : store.remnant_ids()) {
      auto opened = store.open(id);
      if (!opened && opened.status().code() != StatusCode::kNotFound) return opened.status();
      if (!opened || !report_of_copy(opened->copy).has_key(start)) continue;
      if (source && source->copy.label.version >= opened->copy.label.version) continue;
      source = std::move(*opened);
      decoder.emplace(source->copy.index, source->copy.term);
    }
    return Status::ok();
  }

  /// Turns the next chunk into pieces. Returns false at the end.
  Result<bool> read(const SetAsideStore& store) {
    if (!source) MR_RETURN_IF_ERROR(choose_source(store));
    if (!source) return false;
    MR_ASSERT(decoder.has_value());
    std::string chunk;
    MR_RETURN_IF_ERROR(source->state->next(limits::kSnapshotChunkBytes, chunk));
    if (chunk.empty()) return false;
    std::vector<std::pair<std::string, std::string>> rows;
    MR_RETURN_IF_ERROR(decoder->append(chunk, [&](const kv::Record& row) {
      if (row.space == kv::Space::kData && Span(start, end).contains(row.key)) {
        rows.emplace_back(row.key, row.stored);
      }
      return Status::ok();
    }));
    kv::Load load{decoder->descriptor().revision_at(source->copy.index)};
    for (const auto& row : rows) {
      load.rows.push_back({row.first, row.second});
      if (load.rows.size() < limits::kTransactionItemsMax && &row != &rows.back()) continue;
      pieces.push_back(kv::encode_refill(load, is_rising));
      load.rows.clear();
    }
    return true;
  }
};

void Remnants::save_and_report(Reported done) {
  // The caller may just have corrected the boundaries in the registry.
  context_.read_barrier([this, done = std::move(done)](const Status& fresh) mutable {
    if (!fresh) return done(fresh);
    collect_reports(context_, {context_.self},
                    [this, done = std::move(done)](const auto&, auto replicas) mutable {
                      save_needed(std::move(replicas), std::move(done));
                    });
  });
}

void Remnants::save_needed(std::vector<ReplicaReport> replicas, Reported done) {
  if (saving_.is(Saving::kBusy))
    return done(Status(StatusCode::kUnavailable, "a remnant is being saved"));
  const auto view = context_.view();
  std::erase_if(replicas, [&](const ReplicaReport& each) {
    SetAsideCopy copy{each.group, each.replica, {}, {}, {/*is_remnant=*/true}};
    copy.label.version = each.version;
    return !is_outdated_but_needed(view->ranges(), each) ||
           std::ranges::count(store_.remnant_ids(), copy.id()) > 0;
  });
  if (replicas.empty()) return report(std::move(done));
  const ReplicaReport next = std::move(replicas.back());
  replicas.pop_back();
  saving_.advance({Saving::kIdle}, Saving::kBusy);
  auto saved = [this, rest = std::move(replicas),
                done = std::move(done)](const Status& status) mutable {
    saving_.advance({Saving::kBusy}, Saving::kIdle);
    if (!status) return done(status);
    save_needed(std::move(rest), std::move(done));
  };
  saver_.save_remnant(next.group, next.replica, std::move(saved));
}

void Remnants::report(Reported done) {
  if (!refilling_.empty()) return done(Status(StatusCode::kUnavailable, "a range is being filled"));
  if (store_.count() == 0) return done(ReplicaReports());
  context_.host.pool().post(
      env::BlockingPool::Lane::kBulk,
      [&store = store_, done = context_.guard_posted(std::move(done))]() mutable {
        ReplicaReports found;
        for (const std::string& id : store.remnant_ids()) {
          if (found.replicas.size() == kRemnantsReportedMax) break;
          if (const auto opened = store.open(id))
            found.replicas.push_back(report_of_copy(opened->copy));
        }
        done(std::move(found));
      });
}

void Remnants::collect(const std::vector<NodeId>& nodes, bool is_dry_run, Reported done) {
  if (!has_feature(context_.view()->cluster_version(), Feature::kRecoveryMarks)) {
    return done(ReplicaReports());
  }
  const bool saves = !is_dry_run && context_.view()->restorations() > 0 &&
                     has_feature(context_.view()->cluster_version(), Feature::kRecoveryCleanup);
  const auto ask_one = [this, saves](NodeId node, Reported answer) {
    if (node == context_.self)
      return saves ? save_and_report(std::move(answer)) : report(std::move(answer));
    const int64_t timeout_ns = 4 * context_.timing.election_ns;
    if (saves) return ask_node(context_, node, RemnantsOrder{}, timeout_ns, std::move(answer));
    ask_node(context_, node, RemnantsQuery{}, timeout_ns, std::move(answer));
  };
  auto join = [done = std::move(done)](const Answers<Result<ReplicaReports>>& answers) mutable {
    ReplicaReports all;
    for (const auto& [node, found] : answers) {
      if (!found) return done(found.status());
      all.replicas.insert(all.replicas.end(), found->replicas.begin(), found->replicas.end());
    }
    done(std::move(all));
  };
  ask_all<Result<ReplicaReports>>(nodes, ask_one, std::move(join));
}

void Remnants::refill(GroupId range, Callback<void(Status)> done) {
  const auto view = context_.view();
  const registry::GroupRecord* record = view->group(range);
  if (refilling_.contains(range)) return;
  if (!record) return done(Status(StatusCode::kNotFound, "the registry lacks the range"));
  // A recovery that has chosen a remnant makes its node the only founder.
  if (record->founders.size() != 1 || store_.count() == 0 ||
      !has_feature(view->cluster_version(), Feature::kRefills)) {
    return done(Status::ok());
  }
  refilling_.insert(range);
  const auto job = std::make_shared<Refill>();
  job->range = range;
  job->is_rising = has_feature(view->cluster_version(), Feature::kRisingLoads);
  job->done = std::move(done);
  job->start = record->range->start;
  job->end = record->range->end;
  read_chunk(job);
}

void Remnants::read_chunk(const std::shared_ptr<Refill>& job) {
  job->step.advance({Refill::Step::kNew, Refill::Step::kWriting}, Refill::Step::kReading);
  MR_ASSERT_MSG(job->pieces.empty(), "more than one chunk is in memory");
  auto done = context_.guard_posted<Result<bool>>([this, job](const Result<bool>& has_more) {
    if (!has_more || !*has_more) return end(*job, has_more.status());
    job->step.advance({Refill::Step::kReading}, Refill::Step::kWriting);
    write_piece(job);
  });
  context_.host.pool().post(
      env::BlockingPool::Lane::kBulk,
      [&store = store_, job, done = std::move(done)]() mutable { done(job->read(store)); });
}

void Remnants::write_piece(const std::shared_ptr<Refill>& job) {
  job->step.expect({Refill::Step::kWriting});
  if (job->pieces.empty()) return read_chunk(job);
  auto written = [this, job](const host::WriteResult& write) {
    if (write.status && write.result.code == static_cast<uint64_t>(kv::ResultCode::kApplied)) {
      job->pieces.pop_front();
      job->attempts = 0;
      return write_piece(job);
    }
    // An earlier refill was complete, and the range has claimed its keys since.
    if (write.status && write.result.code == static_cast<uint64_t>(kv::ResultCode::kNotInRange)) {
      return end(*job, Status::ok());
    }
    // Retrying is safe, because a load keeps the keys that the range already has.
    if (++job->attempts < kRefillAttemptsMax) {
      return context_.after(context_.timing.heartbeat_ns, [this, job] { write_piece(job); });
    }
    end(*job, write.status ? Status(StatusCode::kConflict, "it refuses the keys") : write.status);
  };
  context_.host.write(job->range, job->pieces.front(), context_.executor,
                      context_.guard_posted<host::WriteResult>(written));
}

void Remnants::end(Refill& job, const Status& status) {
  job.step.finish(Refill::Step::kDone);
  const size_t ended = refilling_.erase(job.range);
  MR_ASSERT(ended == 1);
  const std::string range = "range " + to_string(job.range);
  const std::string copy =
      job.source ? "the set-aside copy " + job.source->copy.id() : "a set-aside copy";
  if (!status) {
    context_.log(raft::LogLevel::kError,
                 range + " is unavailable until it can be filled from " + copy + ": " +
                     status.message() +
                     ". If the copy is damaged, move its file out of the directory set-aside, and "
                     "the range opens with the keys that it has");
  } else if (job.source) {
    context_.log(raft::LogLevel::kWarn, range + " was filled from " + copy);
  }
  std::exchange(job.done, nullptr)(status);
}

}  // namespace multiraft::cluster
