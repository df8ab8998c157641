#include "keyspace/watch/merged_watch.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "keyspace/range_caller.h"
#include "keyspace/watch/overwritten_changes.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

/// A position is as long as the list of parts. Beyond this many it is not reported after each
/// change, or most of the stream would be positions.
constexpr size_t kPartsReportedAtOnceMax = 32;
constexpr int64_t kReportIntervalNs = 100 * env::kMillisecond;
/// A feed delivers the changes of its other ranges while one cannot be watched. After using up its
/// patience this often it ends, because another node may be able to reach that range.
constexpr int kOutagesMax = 12;
/// A client that needs longer than this to reach a cut is reading a backlog.
constexpr int64_t kBacklogNs = 500 * env::kMillisecond;
/// The interval is longer by that much for each so many parts.
constexpr size_t kPartsPerReportInterval = 1'024;

/// Opening tens of thousands of parts at once would block the worker for an election timeout.
constexpr size_t kStepsAtOnce = 256;
constexpr int64_t kStepsPauseNs = env::kMillisecond;

service::Error watch_unavailable(std::string detail) {
  return {StatusCode::kUnavailable, std::move(detail)};
}

}  // namespace

service::Error MergedWatch::history_is_gone() {
  return {StatusCode::kNotFound, "no member has these changes any more", {}, kCompacted};
}

MergedWatch::MergedWatch(std::shared_ptr<WatchHub> hub, const Caller& caller, Task wake,
                         Watches::Done done)
    : hub_(std::move(hub)),
      number_(hub_->next_number++),
      user_(caller),
      caller_(service::authorized(caller)),
      wake_(std::move(wake)),
      done_(std::move(done)) {
  hub_->watches[number_] = this;
}

MergedWatch::~MergedWatch() {
  if (const SnapshotId* const snapshot = target_snapshot()) release_snapshot(*snapshot);
  hub_->watches.erase(number_);
  for (const auto& [node, source] : sources_) hub_->release(*this, node);
}

void MergedWatch::start(WatchSpec spec) {
  if (hub_->is_stopped) return stop();
  group_ = spec.group;
  ranges_max_ = spec.ranges_max;
  feed_ = spec.feed;
  // A stream opens only after a page has added a revision to the mark.
  is_resumed_ = spec.from != WatchPosition{{spec.start, kv::Revision(kUncopied)}};
  if (spec.checkpoint_ns != 0) make_checkpoints(spec);
  if (spec.from.empty()) add_part(spec.start, spec.end, std::nullopt, false);
  for (auto from = spec.from.begin(); from != spec.from.end() && !error_; ++from) {
    const auto next = std::next(from);
    add_part(from->first, next == spec.from.end() ? spec.end : next->first, from->second, false);
  }
  for (PartAt at = parts_.begin(); at != parts_.end(); ++at) later(0, &MergedWatch::look_up, at);
}

void MergedWatch::stop() {
  fail(watch_unavailable("the node is stopping: watch on another one"));
  for (const auto& [node, source] : sources_) hub_->release(*this, node);
  sources_.clear();
}

void MergedWatch::fail(service::Error error) {
  if (!error_) error_ = std::move(error);
  wake_soon();
}

/// Goes through the executor, so that neither the sources nor the reader are called reentrantly.
void MergedWatch::wake_soon() {
  if (std::exchange(will_wake_, true)) return;
  hub_->executor.post(if_alive(lifetime_, [this] {
    will_wake_ = false;
    stage_.is(Stage::kOpening) ? answer_if_open() : wake_();
  }));
}

void MergedWatch::answer_if_open() {
  ChangeBatch none;
  read_sources(0, none);
  // The caller gets the stream only when every part has a position. A write that it makes
  // afterwards has a later revision, and so cannot be missed.
  if (!error_ && never_open_ > 0) return;
  if (!error_ && is_in<CheckingReach>()) return;
  stage_.advance({Stage::kOpening}, Stage::kOpen);
  auto opening = hub_->opening.extract(number_);
  MR_ASSERT(!opening.empty());
  std::unique_ptr<ChangeStream> self = std::move(opening.mapped());
  Watches::Done done = std::exchange(done_, nullptr);
  if (error_) return done({{*error_}, failed_range_});
  wake_soon();
  done({{std::move(self)}});
}

// -- Finding a member.

MergedWatch::PartAt MergedWatch::add_part(const std::string& start, std::string end,
                                          std::optional<kv::Revision> position, bool was_open) {
  auto charge = charge_part(caller_.account, start.size() + end.size());
  if (parts_.size() >= ranges_max_) {
    fail({StatusCode::kConflict, "the keys are in too many ranges", {}, kTooManyRanges});
  } else if (!charge) {
    fail({StatusCode::kOverloaded, "there is no memory to watch so many ranges"});
  }
  if (error_) return parts_.end();
  const auto [at, is_new] = parts_.try_emplace(start);
  MR_ASSERT_MSG(is_new, "two parts begin at the same key");
  at->second.end = std::move(end);
  at->second.position = position ? std::optional(without_mark(*position)) : std::nullopt;
  if (position && is_uncopied(*position)) at->second.scan = Scan::kAllKeys;
  at->second.was_open = was_open;
  at->second.charge = std::move(charge);
  if (!was_open) ++never_open_;
  return at;
}

/// `at` stays valid until the timer fires: only parts with an attempt are ever removed, and a part
/// that waits for a timer has none.
void MergedWatch::later(int64_t pause_ns, void (MergedWatch::*step)(PartAt), PartAt at) {
  at->second.step.advance({Step::kIdle}, Step::kPaused);
  auto enqueue = [this, step, at] {
    due_steps_.emplace_back(step, at);
    if (due_steps_.size() == 1) hub_->after(0, if_alive(lifetime_, [this] { run_due_steps(); }));
  };
  if (pause_ns == 0) return enqueue();
  hub_->after(pause_ns, if_alive(lifetime_, enqueue));
}

void MergedWatch::run_due_steps() {
  // Steps that these add wait for the next call, so that a part cannot keep the worker busy.
  for (size_t left = std::min(due_steps_.size(), limit_of("steps of parts", kStepsAtOnce));
       left > 0; --left) {
    const auto [step, at] = due_steps_.front();
    at->second.step.advance({Step::kPaused}, Step::kIdle);
    if (!error_) (this->*step)(at);
    due_steps_.pop_front();
  }
  if (due_steps_.empty()) return;
  hub_->after(kStepsPauseNs, if_alive(lifetime_, [this] { run_due_steps(); }));
}

void MergedWatch::look_up(PartAt at) {
  at->second.range = group_;
  if (group_) {
    // The group may have been deleted and created again while this part had no member.
    std::string history = hub_->service.history_of(group_);
    if (!history.empty() && !history_.empty() && history != history_)
      return fail(history_is_gone());
    if (history_.empty()) history_ = std::move(history);
    return begin_round(at);
  }
  while (at != parts_.end()) {
    Part& part = at->second;
    const std::optional<service::KeyRange> range = hub_->service.ranges().find(at->first);
    if (!range) return pause(at);
    PartAt rest = parts_.end();
    if (ends_before(range->end, part.end)) {
      // Both halves of a split continue the revisions of the original range, so the position of the
      // part is valid for both.
      rest = add_part(range->end, part.end, part.marked_position(), part.was_open);
      if (error_) return;
      part.end = range->end;
    }
    part.range = range->id;
    begin_round(at);  // It may remove the part.
    at = rest;
  }
}

void MergedWatch::begin_round(PartAt at) {
  Part& part = at->second;
  if (target_snapshot()) return lead_to_snapshot(at);
  // Only its last page ends a scan, and no cut begins until then.
  if (part.is_scanning()) return want_page(at);
  std::vector<service::MemberAddress> members = hub_->service.members_of(part.range);
  part.members = members.size();
  part.without_history = 0;
  const NodeId here = hub_->service.node();
  // The registry does not know a range yet that a replica here has just split off.
  const bool is_here = members.empty() || std::erase_if(members, [here](const auto& member) {
                                            return member.node == here;
                                          }) > 0;
  // Different watches begin at different members, and each stays with the nodes that it has.
  if (!members.empty()) {
    std::rotate(members.begin(), members.begin() + static_cast<ptrdiff_t>(number_ % members.size()),
                members.end());
  }
  std::stable_partition(members.begin(), members.end(), [this](const service::MemberAddress& m) {
    return sources_.contains(m.node);
  });
  part.choice.clear();
  part.choice.add(members);
  is_here ? ask(at, {here, {}}) : ask_next(at);
}

void MergedWatch::ask_next(PartAt at) {
  Part& part = at->second;
  if (const auto member = part.choice.next(hub_->peers)) return ask(at, *member);
  // A replica that has just moved has no history yet, while other members may have it. So the
  // history counts as gone only when all members have said so.
  if (part.members > 0 && part.without_history == part.members) return fail(history_is_gone());
  pause(at);
}

void MergedWatch::ask(PartAt at, const service::MemberAddress& member) {
  Part& part = at->second;
  part.step.advance({Step::kIdle}, Step::kAsked);
  MR_ASSERT_MSG(!part.progress, "changes that pages have delivered would be repeated");
  MR_ASSERT_MSG(!part.is_scanning(), "the scan would never end");
  if (!sources_.contains(member.node)) {
    sources_[member.node].parts = hub_->connect(*this, member);
  }
  part.attempt = ++last_attempt_;
  part.node = member.node;
  attempts_.emplace(part.attempt, at);
  Source& source = sources_.at(member.node);
  ++source.attempts;
  // Revisions are the same on all members. Starting after the position therefore neither loses nor
  // repeats a change, whichever member has served the part before.
  source.parts->add({part.attempt, part.range, at->first, part.end, part.position});
  wake_soon();
}

/// A member that refuses a part does not say why, and after a split the refusals soon end. A read
/// tells the cases apart, because it fails once the range has had no leader for too long.
void MergedWatch::check_leader(const std::string& key) {
  if (hub_->ranges == nullptr || hub_->is_stopped || std::exchange(is_checking_leader_, true))
    return;
  RangeRequest read{.kind = RangeRequest::Kind::kScan,
                    .span = {.start = key, .end = key + '\0', .items_max = 1, .keys_only = true},
                    .group = group_};
  hub_->ranges->call(
      caller_, std::move(read), RangeCaller::repeat_for(caller_),
      if_alive(lifetime_, [this](RangeReply reply) {
        is_checking_leader_ = false;
        if (!stage_.is(Stage::kOpening) || error_ || reply.is_ok()) return;
        const service::Error& error = reply.error();
        if (error.code != StatusCode::kUnavailable || error.reason == service::kRangeMoved) {
          return;
        }
        failed_range_ = std::move(reply.range);
        fail(error);
      }));
}

void MergedWatch::pause(PartAt at) {
  Part& part = at->second;
  const bool may_go_without = checkpoints_ && part.position && parts_.size() > 1;
  if (stage_.is(Stage::kOpening) && !may_go_without && part.without_history == 0 &&
      caller_.account.leader_wait_ns()) {
    check_leader(at->first);
  }
  if (const std::optional<int64_t> pause_ns = part.retry.next_pause_ns(hub_->clock.now())) {
    return later(*pause_ns, &MergedWatch::look_up, at);
  }
  if (part.members > 0 && part.without_history > 0) return fail(history_is_gone());
  const auto is_served = [](const auto& attempt) { return attempt.second->second.is_open(); };
  if (may_go_without && ++part.outages < kOutagesMax && std::ranges::any_of(attempts_, is_served)) {
    MR_COVERAGE("watch: continues without a range");
    mark_open(part);
    part.retry.progress();
    wake_soon();
    return later(Retry::kLongestPauseNs, &MergedWatch::look_up, at);
  }
  fail(
      watch_unavailable("no member of a group with these keys can be watched now: try again, and "
                        "check that the group's nodes are up"));
}

void MergedWatch::end_attempt(Part& part) {
  part.step.advance({Step::kAsked, Step::kOpen, Step::kCaughtUp}, Step::kIdle);
  const size_t ended = attempts_.erase(std::exchange(part.attempt, 0));
  MR_ASSERT(ended == 1);
  Source& source = sources_.at(part.node);
  MR_ASSERT(source.attempts > 0);
  --source.attempts;
}

void MergedWatch::interrupted(PartAt at) {
  Part& part = at->second;
  const bool was_served = part.is_open();
  end_attempt(part);
  if (part.is_mid_entry) {
    // Another member would send the entry from its beginning, and a stream must not repeat a
    // change. The stream ends, and the client resumes at the last position that it was given.
    MR_COVERAGE("watch: interrupted within an entry");
    return fail(watch_unavailable("a node was lost in the middle of a large change"));
  }
  if (!was_served) return later(0, &MergedWatch::ask_next, at);
  part.without_history = 0;
  pause(at);
}

// -- Reading.

std::optional<service::Error> MergedWatch::next(size_t bytes_max, ChangeBatch& batch) {
  stage_.expect({Stage::kOpen, Stage::kDrained});
  MR_ASSERT_MSG(never_open_ == 0, "a part of an open watch has no position");
  if (!error_ && feed_) follow_feed();
  if (!error_ && is_in<LastRound>()) {
    batch.progress = has_long_last_round();
    return std::nullopt;
  }
  read_sources(std::max<size_t>(bytes_max, 1), batch);
  if (error_) take_last_positions();
  if (checkpoints_ && !error_) advance_checkpoint(batch);
  batch.progress = is_progress_due() || batch.checkpoint;
  return error_;
}

/// Parts without changes report their positions only every few seconds. Those on this node can be
/// asked without waiting.
void MergedWatch::take_last_positions() {
  const auto here = sources_.find(hub_->service.node());
  if (here == sources_.end() || stage_.is(Stage::kDrained)) return;
  stage_.advance({Stage::kOpen}, Stage::kDrained);
  WatchUpdates updates;
  here->second.parts->report_positions();
  here->second.parts->next(SIZE_MAX, updates);
  std::set<PartId> behind;  // Their changes are not delivered any more.
  for (const PartUpdate& update : updates.parts) {
    if (!update.changes.empty()) behind.insert(update.id);
    const auto found = attempts_.find(update.id);
    if (found == attempts_.end() || behind.contains(update.id)) continue;
    Part& part = found->second->second;
    if (!part.is_open() || part.is_mid_entry || update.through <= part.position) continue;
    part.position = update.through;
    has_unreported_updates_ = true;
  }
}

WatchPosition MergedWatch::position() const {
  WatchPosition position;
  for (const auto& [start, part] : parts_) add_position(start, part, position);
  return position;
}

void MergedWatch::report_position() {
  for (const auto& [node, source] : sources_) source.parts->report_positions();
  next_report_ = hub_->clock.now();
}

void MergedWatch::read_sources(size_t bytes_max, ChangeBatch& batch) {
  MR_ASSERT_MSG(error_ || !is_in<LastRound>(), "a part could pass the position of the cut");
  const bool is_compact = feed_ && feed_->is_compact;
  size_t bytes = 0;
  const auto is_full = [&] { return error_ || (bytes_max > 0 && bytes >= bytes_max); };
  // At most one page per call, so that the parts that have caught up are not starved.
  if (!pages_.empty() && !error_) {
    bytes = std::min(take_page(batch), bytes_max / 2);
    if (!pages_.empty()) wake_soon();
  }
  OverwrittenChanges overwritten(batch.changes);
  for (size_t turns = sources_.size(); turns > 0 && !is_full(); --turns) {
    auto turn = sources_.upper_bound(last_read_);
    if (turn == sources_.end()) turn = sources_.begin();
    const NodeId node = last_read_ = turn->first;
    Source& source = turn->second;
    bool works = node == hub_->service.node() || !hub_->peers.is_silent(node);
    while (works && source.attempts > 0 && !is_full()) {
      WatchUpdates updates;
      works = source.parts->next(bytes_max - std::min(bytes, bytes_max), updates);
      if (updates.parts.empty()) break;
      for (PartUpdate& part : updates.parts) bytes += take(part, batch);
      batch.owners.insert(batch.owners.end(), updates.owners.begin(), updates.owners.end());
      // Otherwise a few busy keys would keep a slow consumer from ever catching up.
      if (is_compact) bytes -= overwritten.note_new();
    }
    if (!works) leave(node);
    if (source.attempts > 0) continue;
    hub_->release(*this, node);
    sources_.erase(turn);
  }
  overwritten.drop();
  ask_for_pages(bytes_max > 0);
}

void MergedWatch::mark_open(Part& part) {
  if (std::exchange(part.was_open, true)) return;
  MR_ASSERT(never_open_ > 0);
  --never_open_;
}

size_t MergedWatch::take(PartUpdate& update, ChangeBatch& batch) {
  const auto found = attempts_.find(update.id);
  // Updates of an attempt that has ended, for example by a join, can be dropped. They have not
  // moved the position, so the next attempt gets the same changes.
  if (found == attempts_.end()) return 0;
  const PartAt at = found->second;
  Part& part = at->second;
  MR_ASSERT(part.attempt == update.id);
  // The update may come from another node, so nothing is asserted about the order of the kinds.
  switch (update.kind) {
    case PartUpdate::Kind::kOpened:
      if (!part.is_open()) part.step.advance({Step::kAsked}, Step::kOpen);
      part.outages = 0;
      if (!part.position) part.position = update.through;
      mark_open(part);
      return 0;
    case PartUpdate::Kind::kNoHistory:
      if (++part.without_history == 1 && checkpoints_ && part.position) {
        end_attempt(part);
        want_page(at);
        return 0;
      }
      [[fallthrough]];
    case PartUpdate::Kind::kRefused:
      interrupted(at);
      return 0;
    case PartUpdate::Kind::kChanges:
    case PartUpdate::Kind::kCaughtUp:
    case PartUpdate::Kind::kEnded:
      break;
  }
  const bool has_stopped = stop_at_target(at, update);
  size_t bytes = 0;
  for (const kv::Change& change : update.changes) bytes += change.key.size() + change.value.size();
  batch.changes.insert(batch.changes.end(), update.changes.begin(), update.changes.end());
  if (is_in<Delivering>() && hub_->clock.now() - checkpoints_->cut_began_at > kBacklogNs) {
    note_backlog(at, bytes);
  }
  // A member that lags may report an older revision, and the position must not move back.
  const bool advances = update.through > part.position;
  if (advances) part.position = update.through;
  MR_ASSERT(!part.is_mid_entry || mid_entry_ > 0);
  mid_entry_ -= part.is_mid_entry ? 1 : 0;
  part.is_mid_entry = update.changes.empty() ? part.is_mid_entry && !advances
                                             : update.changes.back().revision > part.position;
  mid_entry_ += part.is_mid_entry ? 1 : 0;
  has_unreported_updates_ = true;
  if (advances || update.kind != PartUpdate::Kind::kEnded) part.retry.progress();
  if (part.is_open()) {
    const bool is_level =
        update.kind == PartUpdate::Kind::kCaughtUp && update.through == part.position;
    part.step.advance({Step::kOpen, Step::kCaughtUp}, is_level ? Step::kCaughtUp : Step::kOpen);
  }
  if (has_stopped) {
    sources_.at(part.node).parts->remove(part.attempt);
    end_attempt(part);
    close_at_target(at);
  } else if (update.kind == PartUpdate::Kind::kEnded) {
    interrupted(at);
  } else if (part.is_caught_up()) {
    join_with_next(at);
    if (at != parts_.begin()) join_with_next(std::prev(at));
  }
  return bytes;
}

void MergedWatch::leave(NodeId node) {
  MR_COVERAGE("watch: a node is left");
  std::vector<PartAt> there;
  for (const auto& [attempt, at] : attempts_) {
    if (at->second.node == node) there.push_back(at);
  }
  for (const PartAt at : there) interrupted(at);
}

/// Equal positions are not enough to join two parts. Before a merge the two ranges count their
/// revisions independently, and the earlier changes of the right range are not in the history of
/// the left one. Once both parts have caught up with the same range at the same revision, all of
/// those changes have been delivered, and one position describes both.
void MergedWatch::join_with_next(PartAt left) {
  const PartAt right = std::next(left);
  if (right == parts_.end()) return;
  MR_ASSERT_MSG(left->second.end == right->first, "the parts have a gap or overlap");
  const bool are_level = left->second.is_caught_up() && right->second.is_caught_up() &&
                         left->second.position == right->second.position;
  if (!are_level || left->second.range != right->second.range) return;
  MR_COVERAGE("watch: neighbours are joined");
  for (Part* part : {&left->second, &right->second}) {
    sources_.at(part->node).parts->remove(part->attempt);
    end_attempt(*part);
  }
  left->second.end = std::move(right->second.end);
  parts_.erase(right);
  later(0, &MergedWatch::look_up, left);
}

bool MergedWatch::is_progress_due() {
  // A position cannot describe half of an entry, so none is reported until the rest is delivered.
  if (!has_unreported_updates_ || mid_entry_ > 0) return false;
  if (parts_.size() > kPartsReportedAtOnceMax && !error_) {
    const env::MonotonicTime now = hub_->clock.now();
    if (now < next_report_) {
      if (std::exchange(will_report_, true)) return false;
      hub_->after(next_report_ - now, if_alive(lifetime_, [this] {
                    will_report_ = false;
                    wake_soon();
                  }));
      return false;
    }
    next_report_ =
        now + kReportIntervalNs * static_cast<int64_t>(1 + parts_.size() / kPartsPerReportInterval);
  }
  has_unreported_updates_ = false;
  return true;
}

}  // namespace multiraft::keyspace
