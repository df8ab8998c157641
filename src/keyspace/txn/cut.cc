// Makes the ranges keep states that hold all of each transaction, or nothing of it (README.md).

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/assert.h"
#include "base/small_limits.h"
#include "keyspace/txn/ending.h"
#include "keyspace/txn/sweeper.h"

namespace multiraft::keyspace {
namespace {

/// Steps under way, well below what may wait for one node.
constexpr size_t kCutStepsMax = 2'048;

/// One attempt: fences all ranges, waits until none has a lock, and lifts the fences.
///
/// The view of a range is taken while it is fenced and has no locks, and no fence is lifted before
/// all views are taken. If every fence has held until it is lifted, then no range had a lock when
/// the last view was taken, and none has had one since its own view. A transaction holds all of its
/// locks when it commits, so each one is either in all views or in none.
class CutRound : public std::enable_shared_from_this<CutRound> {
 public:
  /// `retry` limits the rounds that follow if this one is spoiled.
  CutRound(RangeCaller& ranges, Retry retry, Router::Done<std::vector<kv::RangeCut>> done)
      : ranges_(ranges), number_(ranges.new_number()), retry_(retry), done_(std::move(done)) {}

  void start() {
    ask_for("");
    for (const service::KeyRange& range : ranges_.service.ranges().list("", limits::kGroupsMax)) {
      ask_for(range.start);
    }
    send_open();
  }

 private:
  struct Fenced {
    kv::RangeCut cut;
    kv::Revision fence;
  };

  void ask_for(const std::string& key) {
    MR_ASSERT_MSG(!is_lifting_, "a fence is set after others were lifted");
    if (!asked_.insert(key).second) return;
    open_.push_back({.kind = kv::Step::Kind::kCut,
                     .id = {key, {}},
                     .coordinator = {ranges_.service.node(), number_}});
  }

  void send_open() {
    if (std::exchange(is_sending_, true)) return;
    while (!open_.empty() && under_way_ < limit_of("cut steps", kCutStepsMax)) {
      const kv::Step step = std::move(open_.back());
      open_.pop_back();
      // After a failure no more ranges are fenced, but the known fences are still lifted.
      if (error_ && !is_lifting_) continue;
      ++under_way_;
      send(step, std::make_shared<Retry>(Sweeper::kFenceNs));
    }
    is_sending_ = false;
    if (under_way_ == 0) is_lifting_ ? finish() : lift();
  }

  void send(const kv::Step& step, const std::shared_ptr<Retry>& retry) {
    deliver_step(ranges_, step, [self = shared_from_this(), step, retry](const RangeReply& reply) {
      const bool has_locks = reply.is_ok() && outcome_of(reply).code == kv::ResultCode::kLocked;
      if (has_locks &&
          self->ranges_.pause(*retry, [self, step, retry] { self->send(step, retry); })) {
        return;
      }
      self->take(reply);
      MR_ASSERT(self->under_way_ > 0);
      --self->under_way_;
      self->send_open();
    });
  }

  void take(const RangeReply& reply) {
    const std::string range = "group " + to_string(reply.range.id) + " cannot be saved: ";
    if (!reply.is_ok()) {
      // deliver_step() has retried until its deadline, so another round would not help.
      error_ = {StatusCode::kUnavailable, range + reply.error().detail};
      is_spoiled_ = false;
      return;
    }
    const kv::Outcome& outcome = outcome_of(reply);
    if (is_lifting_) {
      if (outcome.code != kv::ResultCode::kApplied)
        spoil("the ranges change too fast, or respond too slowly");
      return;
    }
    std::optional<kv::RangeCut> cut = kv::cut_of(outcome);
    if (!cut) return spoil(range + "transactions keep its keys locked");
    // The index on this node may be out of date, so the boundary that the range reports is used.
    if (!cut->end.empty()) ask_for(cut->end);
    const std::string start = cut->start;
    fenced_[start] = {std::move(*cut), outcome.revision};
  }

  void lift() {
    MR_ASSERT(!is_lifting_);
    MR_ASSERT_MSG(under_way_ == 0, "a fence is lifted before all views are taken");
    MR_ASSERT(open_.empty());
    is_lifting_ = true;
    for (const auto& [start, each] : fenced_) {
      open_.push_back({.kind = kv::Step::Kind::kUncut, .id = {start, each.fence}});
    }
    send_open();
  }

  void finish() {
    MR_ASSERT(open_.empty());
    // The views must cover the keyspace without a gap. Splits and merges during the round can break
    // this.
    std::vector<kv::RangeCut> cuts;
    std::optional<std::string> next = "";
    for (auto& [start, each] : fenced_) {
      if (next != start) break;
      next = each.cut.end.empty() ? std::nullopt : std::optional(each.cut.end);
      cuts.push_back(std::move(each.cut));
    }
    if (next) spoil("the ranges change faster than they can be found");
    if (!error_) return done_({{std::move(cuts)}});
    Task again = [self = shared_from_this()] {
      std::make_shared<CutRound>(self->ranges_, self->retry_, std::move(self->done_))->start();
    };
    if (!is_spoiled_ || !ranges_.pause(retry_, std::move(again))) done_({{std::move(*error_)}});
  }

  /// Another round may succeed.
  void spoil(std::string why) {
    if (error_) return;
    error_ = {StatusCode::kUnavailable, std::move(why)};
    is_spoiled_ = true;
  }

  RangeCaller& ranges_;
  const uint64_t number_;
  Retry retry_;
  Router::Done<std::vector<kv::RangeCut>> done_;
  std::set<std::string> asked_;
  std::vector<kv::Step> open_;
  size_t under_way_ = 0;
  bool is_sending_ = false;
  bool is_lifting_ = false;
  std::map<std::string, Fenced> fenced_;  ///< By the first key of each range.
  std::optional<service::Error> error_;
  bool is_spoiled_ = false;
};

}  // namespace

void Router::cut(const Caller& caller, Done<std::vector<kv::RangeCut>> done) {
  if (auto refused = service::authorize(caller, auth::Role::kBackup)) return done({{*refused}});
  Retry retry(ranges_->options.patience_ns);
  (void)retry.has_time(clock().now());
  std::make_shared<CutRound>(*ranges_, retry, std::move(done))->start();
}

}  // namespace multiraft::keyspace
