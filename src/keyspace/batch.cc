// Batches: operations on keys of any ranges, as one transaction per range.

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "admission/write_windows.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "keyspace/local_ranges.h"
#include "keyspace/range_caller.h"

namespace multiraft::keyspace {
namespace {

/// Limits the parts with gets that are in flight, because each response may have 12 MiB and its
/// size is not known until it arrives. Parts without gets all run at once.
constexpr size_t kReadingPartsMax = 8;
/// Pacing accepts writes for the next two seconds, so the disk stays busy during this pause.
constexpr int64_t kPacedPartPauseNs = 500 * env::kMillisecond;

class Batch : public std::enable_shared_from_this<Batch> {
 public:
  Batch(RequestScope scope, std::vector<kv::Operation> operations, Callback<void(BatchAnswer)> done)
      : scope_(std::move(scope)),
        operations_(std::move(operations)),
        done_(std::move(done)),
        open_(operations_.size()),
        paced_time_(scope_.ranges.retry_for(scope_.caller.account)),
        queue_time_(scope_.ranges.options.patience_ns) {
    answer_.results.resize(operations_.size());
  }

  void start() {
    if (operations_.empty()) return done_({});
    Part all{std::vector<size_t>(operations_.size()),
             scope_.ranges.retry_for(scope_.caller.account)};
    for (size_t i = 0; i < all.places.size(); ++i) all.places[i] = i;
    divide(all);
  }

 private:
  struct Part {
    std::vector<size_t> places;  ///< Of its operations in the batch, ascending.
    Retry retry;
  };

  void divide(const Part& whole) {
    // By range, and by the next border that another node has reported.
    std::map<std::pair<GroupId, std::string_view>, Part> parts;
    for (const size_t place : whole.places) {
      const std::string_view key = operations_[place].key;
      const std::optional<service::KeyRange> range = scope_.ranges.service.ranges().find(key);
      const auto border = borders_.upper_bound(key);
      const std::pair where(range ? range->id : GroupId(),
                            border == borders_.end() ? std::string_view() : *border);
      parts.try_emplace(where, Part{{}, whole.retry}).first->second.places.push_back(place);
    }
    for (auto& [where, part] : parts) {
      const bool reads = std::ranges::any_of(part.places, [this](size_t place) {
        return operations_[place].kind == kv::Operation::Kind::kGet;
      });
      if (reads) {
        queued_.push_back(std::move(part));
      } else {
        run(std::move(part), false);
      }
    }
    run_queued();
  }

  void run_queued() {
    // A response may arrive during run(). The loop then continues, so the stack does not grow.
    if (std::exchange(is_starting_, true)) return;
    while (!queued_.empty() && reading_ < limit_of("reading parts", kReadingPartsMax)) {
      Part part = std::move(queued_.front());
      queued_.pop_front();
      if (is_full_) {
        fail(part, too_large());
      } else if (!queue_time_.has_time(scope_.ranges.clock.now())) {
        // Otherwise an outage would cost one timeout for every few ranges.
        fail(part, {StatusCode::kUnavailable, "other ranges of the batch do not respond"});
      } else {
        ++reading_;
        run(std::move(part), true);
      }
    }
    is_starting_ = false;
  }

  void run(Part part, bool reads) {
    MR_ASSERT(!part.places.empty());
    MR_ASSERT(reading_ <= kReadingPartsMax);
    if (scope_.has_ended()) {
      reading_ -= reads ? 1 : 0;
      return fail(part, abandoned_error());
    }
    kv::Transaction transaction;
    for (const size_t place : part.places) transaction.then.push_back(operations_[place]);
    const auto repeat =
        scope_.caller.forwarded ? RangeCaller::Repeat::kNothing : RangeCaller::Repeat::kUnreached;
    SharedBytes command = transaction_command(transaction, scope_.ranges.peers.cluster_version());
    scope_.ranges.call(scope_.caller, transaction_request(transaction, std::move(command)), repeat,
                       [self = shared_from_this(), part = std::move(part), reads,
                        writes = transaction.writes()](RangeReply reply) mutable {
                         MR_ASSERT(!reads || self->reading_ > 0);
                         self->reading_ -= reads ? 1 : 0;
                         if (reply.is_ok()) {
                           self->take(part, writes,
                                      reply_as<service::WriteAnswer>(std::move(reply)));
                         } else if (writes && self->may_wait_for_pacing(reply.error())) {
                           self->postpone(std::move(part));
                         } else {
                           self->refused(std::move(part), reply);
                         }
                         self->run_queued();
                       });
  }

  // Each part takes a turn of its own, so a single batch can ask for more turns than pacing gives
  // out in advance. A part that is refused as overload was not applied. It is sent again for as
  // long as other parts succeed, so that the batch proceeds at the rate of the disk.
  bool may_wait_for_pacing(const service::Error& error) {
    const RangeCaller& ranges = scope_.ranges;
    return error.code == StatusCode::kOverloaded && error.reason.empty() && !ranges.is_stopped() &&
           ranges.options.windows != nullptr && ranges.options.windows->is_pacing() &&
           paced_time_.has_time(ranges.clock.now() + kPacedPartPauseNs);
  }

  void postpone(Part part) {
    // This wait must not use up the time for following a split.
    part.retry.progress();
    scope_.ranges.later(kPacedPartPauseNs, [self = shared_from_this(), part = std::move(part)] {
      self->divide(part);
    });
  }

  void refused(Part part, const RangeReply& reply) {
    const std::string_view reason = reply.error().reason;
    // Only these two refusals are retried. They guarantee that nothing of the part was applied, and
    // dividing it again at the new boundaries can succeed.
    if (reason != service::kRangeMoved && reason != kCrossRange) return fail(part, reply.error());
    // The index on this node is not updated while group 0 has no leader, so the boundaries in the
    // response are used as well.
    borders_.insert({reply.range.start, reply.range.end});
    const auto missed = std::make_shared<Part>(std::move(part));
    Task again = [self = shared_from_this(), missed] { self->divide(*missed); };
    if (scope_.caller.forwarded || !scope_.ranges.pause(missed->retry, std::move(again))) {
      return fail(*missed, reason == kCrossRange ? service::range_moved() : reply.error());
    }
    MR_COVERAGE("part of a batch is tried again: its range has moved");
  }

  void take(const Part& part, bool writes, Routed<service::WriteAnswer> reply) {
    queue_time_.progress();
    paced_time_.progress();
    kv::Outcome& outcome = std::get<service::WriteAnswer>(reply.result).outcome;
    if (std::optional<kv::OperationFailure> failure = kv::operation_failure_of(outcome)) {
      if (failure->position < part.places.size())
        failure->position = part.places[failure->position];
      return fail(part, operation_error(*failure));
    }
    auto& results = outcome.results;
    if (results.size() != part.places.size()) return fail(part, too_large());
    size_t bytes = 0;
    for (const kv::OperationResult& result : results) bytes += result.value.size();
    // A part that has written must be reported whatever its size. There are only a few of those
    // after the limit is reached, because no further part with gets begins.
    if (answer_bytes_ + bytes > scope_.ranges.options.batch_answer_bytes_max) {
      is_full_ = true;
      if (!writes) return fail(part, too_large());
    }
    if (bytes >= kChargedBytesMin) {
      std::shared_ptr<const MemoryCharge> charge =
          MemoryCharge::take(scope_.caller.account.memory(), bytes);
      if (!charge) {
        return fail(part, {writes ? StatusCode::kUnknownOutcome : StatusCode::kOverloaded,
                           "too many bytes of responses are waiting for their clients"});
      }
      answer_.charges.push_back(std::move(charge));
    }
    answer_bytes_ += bytes;
    for (size_t i = 0; i < results.size(); ++i) {
      answer_.results[part.places[i]] = std::move(results[i]);
    }
    close(part);
  }

  static service::Error too_large() {
    return {StatusCode::kTooLarge,
            "the responses of the batch, or those of one of its ranges, are too large: ask for "
            "fewer values at a time"};
  }

  void fail(const Part& part, const service::Error& error) {
    for (const size_t place : part.places) answer_.results[place] = error;
    close(part);
  }

  void close(const Part& part) {
    MR_ASSERT_MSG(open_ >= part.places.size(), "an operation has two results");
    open_ -= part.places.size();
    if (open_ == 0) done_(std::move(answer_));
  }

  const RequestScope scope_;
  const std::vector<kv::Operation> operations_;
  Callback<void(BatchAnswer)> done_;
  BatchAnswer answer_;
  size_t open_;  ///< Operations without a result.
  std::set<std::string, std::less<>> borders_;
  Retry paced_time_;
  // -- Parts with gets.
  std::deque<Part> queued_;
  Retry queue_time_;
  size_t reading_ = 0;
  size_t answer_bytes_ = 0;
  bool is_full_ = false;
  bool is_starting_ = false;
};

}  // namespace

void Router::batch(const Caller& caller, std::vector<kv::Operation> operations,
                   Callback<void(BatchAnswer)> done) {
  if (auto refused = service::authorize(caller, kFirstRangeGroup, operations)) {
    return done({std::move(refused), {}, {}});
  }
  RequestScope scope{*ranges_, service::authorized(caller)};
  std::make_shared<Batch>(std::move(scope), std::move(operations), std::move(done))->start();
}

}  // namespace multiraft::keyspace
