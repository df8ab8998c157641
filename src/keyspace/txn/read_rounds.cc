// Each range is read, and when all have responded, each confirms that its keys have not changed and
// have no lock that may write. They then had these rows at the moment between the two passes: a
// transaction that had committed by then would still have a lock, or would have changed a key.
//
// The first pass may therefore be stale, and is served by the nearest replica. A range that has
// changed returns its new rows, which serve as its first pass in the next round.

#include "keyspace/txn/read_rounds.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "keyspace/txn/pieces.h"

namespace multiraft::keyspace {
namespace {

using PartAction = service::PartRequest::Action;
using PartState = kv::PartRows::State;

/// After so many rounds in which keys have changed, only locks or a reservation help.
constexpr int kFailedRoundsMax = 3;
/// The parts of a read may return this much together, although less of it is legal. Their sizes are
/// not known until they arrive.
constexpr size_t kAllPartsBytesMax = 8 * kv::kPartBytesMax;
/// With less time left, a reservation does not queue again.
constexpr int64_t kLineWaitNsMin = 500 * env::kMillisecond;

void send_part(RangeCaller& ranges, const admission::Account& account, std::string key,
               service::PartRequest request, RangeCaller::Done done) {
  ranges.call(Caller::unrestricted(account),
              {.kind = RangeRequest::Kind::kPart,
               .key = std::move(key),
               .part = std::make_shared<const service::PartRequest>(std::move(request))},
              RangeCaller::Repeat::kUnreached, std::move(done));
}

/// If this fails, the reservation ends by its timer.
void shorten(RangeCaller& ranges, uint64_t id, uint32_t ms, const Piece& piece) {
  send_part(ranges, ranges.accounts->background(), piece.start,
            {.action = PartAction::kShorten, .reservation = {id, ms}}, [](const RangeReply&) {});
}

class ReadRounds : public std::enable_shared_from_this<ReadRounds> {
 public:
  ReadRounds(RangeCaller& ranges, ReadOrder order, Callback<void(ReadResult)> done)
      : ranges_(ranges),
        order_(std::move(order)),
        claims_(kv::claims_of(order_.selectors)),
        done_(std::move(done)),
        retry_(ranges.retry_for(order_.account)) {}

  void start() {
    end_.reset();
    parts_.clear();
    Division division = divide_claims(ranges_.service.ranges(), borders_, claims_);
    if (division.is_too_wide) return finish(End::kRefused);
    parts_.reserve(division.pieces.size());
    for (Piece& piece : division.pieces) {
      Part& part = parts_.emplace_back(part_of(std::move(piece)));
      Result<admission::Charge> memory = order_.account.charge(memory_of(part));
      if (!memory) {
        return retry_or_fail(failed_reply({memory.status().code(), memory.status().message()}));
      }
      part.memory = std::move(*memory);
    }
    if (order_.reservation) return reserve_next();
    if (order_.goal == Goal::kGuess) return ask(all(), PartAction::kGuess, &ReadRounds::read_rest);
    if (order_.goal == Goal::kRecent || parts_.size() == 1) return read_rest();
    ask(all(), PartAction::kGuess, &ReadRounds::begin_round);
  }

 private:
  using End = ReadResult::End;
  using Goal = ReadOrder::Goal;
  using Then = void (ReadRounds::*)();

  struct Part {
    Piece piece;
    std::vector<size_t> indexes{};  ///< Of the order's selectors that it has, or has a part of.
    std::vector<kv::Selector> selectors{};
    std::optional<service::PartAnswer> answer{};  ///< The latest one that has rows.
    size_t bytes = 0;
    RangeReply source{};
    int changes = 0;  ///< In how many of the latest rounds it has had new rows, or met a lock.
    admission::Charge memory{};
  };

  /// The part, its request, and the bytes that are sent.
  static size_t memory_of(const Part& part) {
    size_t bytes = sizeof part + part.piece.start.size() + part.piece.end.size();
    for (const kv::Selector& keys : part.selectors) {
      bytes += 3 * (sizeof keys + keys.start.size() + keys.span_end.size());
    }
    return bytes;
  }

  Part part_of(Piece piece) const {
    Part part{std::move(piece)};
    for (size_t i = 0; i < order_.selectors.size(); ++i) {
      const kv::Selector& whole = order_.selectors[i];
      if (!part.piece.has(whole.start, whole.span_end)) continue;
      part.indexes.push_back(i);
      kv::Selector& selector = part.selectors.emplace_back(whole);
      if (!selector.is_span()) continue;
      selector.start = std::max(selector.start, part.piece.start);
      selector.span_end = std::min(selector.span_end, part.piece.end);
      selector.start.shrink_to_fit();
      selector.span_end.shrink_to_fit();
    }
    return part;
  }

  template <class Takes>
  std::vector<Part*> select(Takes takes) {
    std::vector<Part*> taken;
    taken.reserve(parts_.size());
    for (Part& part : parts_) {
      if (takes(part)) taken.push_back(&part);
    }
    return taken;
  }
  std::vector<Part*> all() {
    return select([](const Part&) { return true; });
  }

  // -- Reservations are taken in ascending order, like the locks of an attempt that waits.

  void reserve_next() {
    line_wait_ends_.reset();
    if (next_reserved_ < parts_.size()) {
      line_wait_ends_ = order_.account.wait_until(ranges_.clock.now());
      return ask({&parts_[next_reserved_++]}, PartAction::kReserve, &ReadRounds::reserve_next);
    }
    for (size_t i = 0; i + 1 < parts_.size(); ++i) {
      shorten(ranges_, order_.reservation->id, order_.reservation->hold_ms, parts_[i].piece);
    }
    if (is_refused_) return finish(End::kRefused);
    const bool adds = std::ranges::count(order_.selectors, kv::LockMode::kAdd, &kv::Selector::mode);
    if (order_.goal != Goal::kConsistent || adds) return read_rest();
    begin_round();
  }

  void release() {
    for (size_t i = 0; i < next_reserved_; ++i) {
      shorten(ranges_, order_.reservation->id, 0, parts_[i].piece);
    }
    next_reserved_ = 0;
    is_reserved_ = true;
  }

  // -- Rounds.

  void read_rest() {
    ask(select([](const Part& part) { return !part.answer; }), PartAction::kRead,
        &ReadRounds::rest_read);
  }

  void rest_read() {
    if (!std::ranges::all_of(parts_, [](const Part& part) { return part.answer.has_value(); })) {
      return finish(End::kRefused);
    }
    const bool is_one_read =
        parts_.size() == 1 && order_.goal != Goal::kGuess && !order_.reservation;
    finish(is_one_read ? End::kConsistent : End::kInconsistent);
  }

  /// One range can be read only once, between the two passes over the others. So a single busy
  /// range costs no further round.
  void begin_round() {
    const std::vector<Part*> busy = select([](const Part& part) { return part.changes > 0; });
    const auto busiest = std::ranges::max_element(busy, {}, &Part::changes);
    middle_ = busy.size() == 1 || (!busy.empty() && (*busiest)->changes > 1) ? *busiest : nullptr;
    if (middle_ == nullptr) return confirm_others();
    MR_COVERAGE("a busy range is read between the passes over the others");
    middle_->answer.reset();
    ask({middle_}, PartAction::kRead, &ReadRounds::confirm_others);
  }

  /// A part without rows cannot be confirmed, so it fails the round and gets its first pass.
  void confirm_others() {
    ask(select([this](const Part& part) { return &part != middle_; }), PartAction::kRead,
        &ReadRounds::end_round);
  }

  void end_round() {
    if (middle_ != nullptr && middle_->answer) middle_->changes = 0;
    if (std::ranges::all_of(parts_, [](const Part& part) { return part.changes == 0; })) {
      return finish(End::kConsistent);
    }
    MR_COVERAGE("keys change between the passes of a read");
    ++failed_rounds_ < kFailedRoundsMax ? begin_round() : read_rest();
  }

  // -- Requests.

  void ask(const std::vector<Part*>& parts, PartAction action, Then then) {
    // The extra count keeps `then` from running before all are sent.
    under_way_ = parts.size() + 1;
    for (Part* const part : parts) {
      send_part(ranges_, order_.account, part->piece.start, request_for(*part, action),
                [self = shared_from_this(), part, action, then](RangeReply reply) {
                  self->take(*part, action, std::move(reply));
                  self->count_down(then);
                });
    }
    count_down(then);
  }

  service::PartRequest request_for(const Part& part, PartAction action) const {
    const size_t bytes_max = std::min(kv::kPartBytesMax, kAllPartsBytesMax / parts_.size());
    service::PartRequest request{action, part.selectors, static_cast<uint32_t>(bytes_max)};
    if (action == PartAction::kRead && part.answer) {
      const kv::PartRows& rows = part.answer->part;
      request.earlier = {part.source.range.id, rows.version, rows.revision,
                         service::marks_of(part.selectors, rows), part.bytes};
    } else if (action == PartAction::kReserve) {
      request.reservation = *order_.reservation;
      const int64_t waited_ms = (ranges_.clock.now() - began_) / env::kMillisecond;
      request.reservation.age_ms += static_cast<uint32_t>(waited_ms);
      if (&part != &parts_.back()) {
        request.reservation.hold_ms = service::Reservation::kHoldMsMax;
        request.reservation.coordinator = ranges_.service.node();
      }
    }
    return request;
  }

  void take(Part& part, PartAction action, RangeReply reply) {
    if (!reply.is_ok()) {
      if (reply.error().reason == service::kRangeMoved) {
        borders_.insert({reply.range.start, reply.range.end});
      }
      return end_with(End::kError, std::move(reply));
    }
    service::PartAnswer answer =
        std::get<service::PartAnswer>(std::get<0>(std::move(reply.result)));
    const PartState state = answer.part.state;
    if (action == PartAction::kReserve) is_reserved_ = is_reserved_ && answer.is_reserved;
    if (state == PartState::kRead ? answer.part.rows.size() != part.selectors.size()
                                  : state == PartState::kUnchanged && !part.answer) {
      return end_with(End::kError, failed_reply({StatusCode::kInternal,
                                                 "a range has returned unexpected rows"}));
    }
    const bool has_failed =
        state == PartState::kLocked || (action == PartAction::kRead && state == PartState::kRead);
    part.changes = has_failed ? part.changes + 1 : 0;
    if (state == PartState::kRead) {
      part.bytes = answer.part.bytes();
      part.answer = std::move(answer);
      part.source = {{{service::Done(), reply.position}, std::move(reply.range)}, {}};
      part.source.position.index = LogIndex(part.answer->part.revision.value);
    } else if (state != PartState::kUnchanged) {
      part.answer.reset();
    }
    is_refused_ = is_refused_ || state == PartState::kRefused || has_too_much();
    if (is_refused_) {
      for (Part& each : parts_) each.answer.reset();
      // The client gets its turn although it has to read the keys itself.
      if (action != PartAction::kReserve) end_with(End::kRefused);
    } else if (part.answer && is_refuted(part, action == PartAction::kRead)) {
      end_with(End::kRefuted);
    }
  }

  bool has_too_much() const {
    size_t bytes = 0;
    for (const Part& part : parts_) bytes += part.answer ? part.bytes : 0;
    return bytes > kv::kPartBytesMax;
  }

  bool is_refuted(const Part& part, bool is_current) const {
    for (size_t i = 0; order_.refutes && i < part.indexes.size(); ++i) {
      if (!part.selectors[i].is_span() &&
          order_.refutes(part.indexes[i], part.answer->part.rows[i], is_current)) {
        return true;
      }
    }
    return false;
  }

  void count_down(Then then) {
    if (--under_way_ > 0) return;
    if (order_.account.has_ended()) end_with(End::kError, failed_reply(abandoned_error()));
    if (!end_) return (this->*then)();
    *end_ == End::kError ? retry_or_fail(std::move(failure_)) : finish(*end_);
  }

  // -- The end.

  void end_with(End end, RangeReply failure = {}) {
    if (end_) return;
    end_ = end;
    failure_ = std::move(failure);
  }

  /// A line of slow functions can be longer than one wait may be. A client that got the error would
  /// take the range for unavailable, and lose its place to newer calls.
  bool may_queue_again(const RangeReply& failure) const {
    const env::MonotonicTime now = ranges_.clock.now();
    return failure.error().code == StatusCode::kUnavailable && line_wait_ends_ &&
           *line_wait_ends_ <= now && order_.account.due() &&
           !order_.account.is_due(now + kLineWaitNsMin);
  }

  void retry_or_fail(RangeReply failure) {
    if (may_queue_again(failure)) {
      // The reservations of the lower ranges have ended by their timers.
      next_reserved_ = 0;
      is_reserved_ = true;
      return start();
    }
    release();
    if (failure.error().reason == service::kRangeMoved &&
        ranges_.pause(retry_, [self = shared_from_this()] { self->start(); })) {
      return;
    }
    done_({.reply = std::move(failure)});
  }

  void finish(End end) {
    ReadResult result{.end = end, .is_reserved = next_reserved_ > 0 && is_reserved_};
    if (!result.is_reserved) release();
    if (end == End::kConsistent || end == End::kInconsistent) {
      result.rows.resize(order_.selectors.size());
    }
    for (Part& part : parts_) {
      if (!part.answer) continue;
      if (part.piece.has(order_.selectors.front().start)) result.reply = std::move(part.source);
      for (size_t i = 0; !result.rows.empty() && i < part.indexes.size(); ++i) {
        std::ranges::move(part.answer->part.rows[i],
                          std::back_inserter(result.rows[part.indexes[i]]));
      }
      result.charges.push_back(std::move(part.answer->charge));
    }
    done_(std::move(result));
  }

  RangeCaller& ranges_;
  const ReadOrder order_;
  const std::vector<kv::Claim> claims_;
  const env::MonotonicTime began_ = ranges_.clock.now();
  Callback<void(ReadResult)> done_;
  Retry retry_;
  Borders borders_;
  std::vector<Part> parts_;
  Part* middle_ = nullptr;  ///< The one that this round reads between the passes.
  size_t under_way_ = 0;
  size_t next_reserved_ = 0;  ///< The parts before this one may have a reservation.
  std::optional<env::MonotonicTime> line_wait_ends_;  ///< While a part waits for its reservation.
  int failed_rounds_ = 0;
  bool is_reserved_ = true;  ///< No range has denied the reservation.
  bool is_refused_ = false;
  std::optional<End> end_;  ///< It takes effect when all responses have arrived.
  RangeReply failure_;
};

}  // namespace

bool can_read_parts(const RangeCaller& ranges) { return ranges.service.part_reader() != nullptr; }

void read_ranges(RangeCaller& ranges, ReadOrder order, Callback<void(ReadResult)> done) {
  MR_ASSERT(!order.selectors.empty());
  std::make_shared<ReadRounds>(ranges, std::move(order), std::move(done))->start();
}

void end_reservation(RangeCaller& ranges, uint64_t id, std::span<const kv::Claim> claims) {
  for (const Piece& piece : divide_claims(ranges.service.ranges(), {}, claims).pieces) {
    shorten(ranges, id, 0, piece);
  }
}

void probe_range(RangeCaller& ranges, const admission::Account& account, std::string key,
                 Callback<void(bool)> done) {
  send_part(ranges, account, std::move(key), {},
            [done = std::move(done)](const RangeReply& reply) mutable { done(reply.is_ok()); });
}

}  // namespace multiraft::keyspace
