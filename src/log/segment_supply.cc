#include "log/segment_supply.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"

namespace multiraft::log {
namespace {

constexpr int64_t kRetryNs = env::kSecond;
/// For a log that once had to wait for a segment.
constexpr uint64_t kAheadMax = 2;

/// True for errors that pass: the disk is full, or there are no file descriptors for a moment.
bool is_shortage(StatusCode code) {
  return code == StatusCode::kNoSpace || code == StatusCode::kOverloaded;
}

}  // namespace

SegmentSupply::SegmentSupply(env::Environment& env, env::Executor& owner,
                             const std::string& thread_name, std::unique_ptr<SegmentMaker> maker,
                             SegmentTable& segments, Callbacks callbacks)
    : clock_(env.clock()),
      owner_(owner),
      maker_(std::move(maker)),
      thread_(env.start_blocking_executor(thread_name)),
      segments_(segments),
      callbacks_(std::move(callbacks)) {}

void SegmentSupply::request() {
  // A second segment in advance only saves time, so it must leave the log room to grow.
  const uint64_t ahead = segments_.size() + kAheadMax < segments_.size_max() ? ahead_ : 1;
  while (segments_.last_id() < segments_.active_id() + ahead) {
    segments_.push_back(segments_.last_id() + 1);
  }
  prepare_next();
}

void SegmentSupply::hurry() {
  MR_COVERAGE("log.waits_for_segment");
  ahead_ = kAheadMax;
  request();
}

void SegmentSupply::prepare_next() {
  if (preparing_ || lifetime_.ended()) return;
  // Several may be missing if much was staged at once. The oldest is needed first.
  uint64_t id = segments_.last_id();
  if (segments_.at(id).file) return;
  while (id > segments_.first_id() && !segments_.at(id - 1).file) --id;
  const auto need =
      id <= segments_.active_id() ? SegmentMaker::Need::kNow : SegmentMaker::Need::kInAdvance;
  if (failed_ == need) return;
  preparing_ = std::make_shared<Preparation>();
  preparing_->id = id;
  preparing_->need = need;
  thread_->post([maker = maker_.get(), made = preparing_, owner = &owner_,
                 done = if_alive(lifetime_, [this] { on_prepared(); })]() mutable {
    made->result.emplace(maker->prepare(made->id, made->need));
    owner->post(std::move(done));
  });
}

void SegmentSupply::on_prepared() {
  const std::shared_ptr<Preparation> made = std::exchange(preparing_, nullptr);
  if (!*made->result) {
    const Status& why = made->result->status();
    if (!is_shortage(why.code())) return callbacks_.failed(why);
    // Nothing is lost: staged records wait in memory, and nothing is acknowledged meanwhile.
    MR_COVERAGE("log.no_space_for_segment");
    // If the segment was only created in advance, nothing waits for it yet.
    no_space_ = why.code() == StatusCode::kNoSpace && made->id <= segments_.active_id() + 1;
    failed_ = made->need;
    if (!std::exchange(retry_scheduled_, true)) {
      owner_.run_at(clock_.now() + kRetryNs, if_alive(lifetime_, [this] {
                      retry_scheduled_ = false;
                      try_again();
                    }));
    }
    return prepare_next();  // A write may have begun to wait for it meanwhile.
  }
  failed_.reset();
  no_space_ = false;
  segments_.at(made->id).file = std::move(**made->result);
  prepare_next();
  callbacks_.ready();
}

void SegmentSupply::try_again() {
  failed_.reset();
  prepare_next();
}

void SegmentSupply::retire(uint64_t id) {
  const uint64_t next = segments_.active_id() + 1;
  const uint64_t room =
      segments_.size_max() - std::min<uint64_t>(segments_.size_max(), segments_.size());
  // The segment that is being prepared uses another file, so a spare would exceed the log's share.
  const bool is_too_late = preparing_ && room == 0 && !failed_;
  const bool wanted = (!segments_.contains(next) || !segments_.at(next).file) && !is_too_late;
  thread_->post(
      [this, maker = maker_.get(), id, wanted, room, owner = &owner_, watch = lifetime_.watch()] {
        const Status retired = maker->retire(id, wanted, room);
        owner->post(if_alive(
            watch, [this, id, retired] { retired ? try_again() : on_not_retired(id, retired); }));
      });
}

void SegmentSupply::on_not_retired(uint64_t id, const Status& why) {
  // The file cannot be renamed or deleted now, because descriptors or space are lacking. It keeps
  // its name; the next start sees an old segment that nothing needs.
  if (!is_shortage(why.code())) return callbacks_.failed(why);
  MR_COVERAGE("log.segment_retired_later");
  owner_.run_at(clock_.now() + kRetryNs, if_alive(lifetime_, [this, id] { retire(id); }));
}

void SegmentSupply::retire_leftover(uint64_t id) {
  thread_->post([maker = maker_.get(), id] {
    Status retired = maker->retire(id);
    (void)retired;
  });
}

void SegmentSupply::stop() {
  lifetime_.end();
  thread_->stop();
  if (preparing_ && preparing_->result && *preparing_->result) {
    segments_.at(preparing_->id).file = std::move(**preparing_->result);
  }
  preparing_.reset();
}

Status SegmentSupply::make_now(uint64_t id) {
  auto made = maker_->prepare(id);
  if (!made) return made.status();
  segments_.at(id).file = std::move(*made);
  return Status::ok();
}

}  // namespace multiraft::log
