#include "rest/merged_watch.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "api/text.h"
#include "rest/redirect.h"
#include "rest/request_state.h"
#include "rest/watch_stream.h"

namespace multiraft::rest {
namespace {

/// The position grows with the number of parts, and has to fit into a header field.
constexpr size_t kPartsMax = 128;
constexpr size_t kBorderBytesMax = 8 * 1024;
/// The pauses double, and add up to five seconds.
constexpr int kAttemptsMax = 10;
constexpr int64_t kPauseNs = 5 * env::kMillisecond;

/// Owned by the forwarder until it has answered, and then by the body of the answer.
class MergedWatch : public std::enable_shared_from_this<MergedWatch> {
 public:
  using State = http::BodyStream::State;

  MergedWatch(const RangeCallContext& context, http::ExchangePtr exchange)
      : context_(context), exchange_(*exchange), unanswered_(std::move(exchange)) {}

  void start(const std::string& first, const std::string& end, const WatchPosition& from);
  State next(size_t bytes_max, std::vector<http::BodyPiece>& pieces);

 private:
  /// Keys that are in one range, as far as known.
  struct Part {
    std::string start;
    std::string end;
    std::optional<kv::Revision> position;
    std::unique_ptr<http::BodyStream> source = nullptr;
    ConfirmedEvents events = {};
    bool was_open = false;
    int attempts = 0;         ///< Since its last confirmation.
    int without_history = 0;  ///< How many of those attempts were answered with 410.
  };

  template <class F>
  auto guard(F work) {
    return if_alive(weak_from_this(), std::move(work));
  }
  bool is_over() const { return failed_ || exchange_.is_abandoned(); }
  void wake() {
    if (!unanswered_) exchange_.resume();
  }
  void open(Part& part);
  void open_later(Part& part, int64_t pause_ns);
  void open_there(Part& part, const service::Error& error);
  void ask_other_members(Part& part, GroupId range);
  void opened(Part& part);
  void retry(Part& part);
  void fail(const api::Problem& problem);
  /// Appends the part's events to `text`. True if its source has sent anything.
  bool read(Part& part, size_t bytes_max, std::string& text);
  void append_progress(std::string& text) const;

  const RangeCallContext context_;
  http::Exchange& exchange_;
  http::ExchangePtr unanswered_;
  const std::shared_ptr<LastEvent> last_event_ = std::make_shared<LastEvent>();
  std::deque<Part> parts_;  ///< Only grows, so references stay valid.
  size_t turn_ = 0;         ///< Parts take turns, so that a busy one cannot starve the others.
  bool failed_ = false;
};

class MergedStream final : public http::BodyStream {
 public:
  explicit MergedStream(std::shared_ptr<MergedWatch> watch) : watch_(std::move(watch)) {}
  State next(size_t bytes_max, bool closing, std::vector<http::BodyPiece>& pieces) override {
    return closing ? State::kEnd : watch_->next(bytes_max, pieces);
  }

 private:
  const std::shared_ptr<MergedWatch> watch_;
};

api::Problem unreachable() {
  return api::status_problem(
      {StatusCode::kUnavailable, "one of the ranges cannot be watched now", {}}, NodeId(), true);
}

void MergedWatch::start(const std::string& first, const std::string& end,
                        const WatchPosition& from) {
  context_.forwarder.hold(shared_from_this());
  if (from.empty()) parts_.push_back({first, end, std::nullopt});
  for (const auto& [border, revision] : from) {
    if (!parts_.empty()) parts_.back().end = border;
    parts_.push_back({border, end, revision});
  }
  for (Part& part : parts_) open_later(part, 0);
}

void MergedWatch::open_later(Part& part, int64_t pause_ns) {
  context_.forwarder.after(pause_ns, guard([this, &part] { open(part); }));
}

void MergedWatch::open(Part& part) {
  if (is_over()) return fail(unreachable());
  const std::optional<service::KeyRange> range = context_.service.ranges().find(part.start);
  if (!range) return retry(part);
  if (!range->end.empty() && (part.end.empty() || range->end < part.end)) {
    parts_.push_back({range->end, std::exchange(part.end, range->end), part.position});
    open_later(parts_.back(), 0);
  }
  size_t border_bytes = 0;
  for (const Part& each : parts_) border_bytes += each.start.size();
  if (parts_.size() > kPartsMax || border_bytes > kBorderBytesMax) {
    return fail(api::cross_range("a watch may cover " + std::to_string(kPartsMax) +
                                 " ranges, whose borders have at most 8 KiB together: divide the "
                                 "keys with \"start\" and \"end\""));
  }
  service::WatchRequest request;
  request.key = part.start;
  request.end = part.end;
  request.from = part.position;
  request.confirm = true;
  context_.service.watch(
      context_.caller, range->id, std::move(request), guard([this] { wake(); }),
      guard([this, &part, id = range->id](service::Reply<service::WatchAnswer> reply) {
        if (is_over()) return fail(unreachable());
        if (!reply.is_ok()) return open_there(part, reply.error());
        auto& watch = std::get<service::WatchAnswer>(reply.result).watch;
        if (!watch) return ask_other_members(part, id);
        part.source =
            std::make_unique<WatchStream>(std::move(watch), exchange_.budget(), last_event_);
        opened(part);
      }));
}

/// A replica that has just moved to this node has no history yet, but the other members have.
void MergedWatch::ask_other_members(Part& part, GroupId range) {
  context_.service.group_info(
      range, guard([this, &part](const service::Reply<service::GroupInfo>& reply) {
        if (is_over()) return fail(unreachable());
        if (!reply.is_ok()) return retry(part);
        service::Error elsewhere{StatusCode::kWrongNode, "", {}};
        for (const service::MemberInfo& member : reply.value().members) {
          if (member.id != context_.service.node())
            elsewhere.members.push_back({member.id, member.api_address});
        }
        elsewhere.members.empty() ? fail(api::history_compacted()) : open_there(part, elsewhere);
      }));
}

void MergedWatch::open_there(Part& part, const service::Error& error) {
  std::string target = "/v1/watch?confirm=true&start_base64=";
  api::append_base64(target, part.start, api::Base64::kUrl);
  if (!part.end.empty()) api::append_base64(target += "&end_base64=", part.end, api::Base64::kUrl);
  if (part.position) target += "&from_index=" + to_string(*part.position);
  const std::vector<std::string> urls =
      redirect_locations(error.members, target, exchange_.host, exchange_.local_address());
  if (urls.empty()) return retry(part);
  RemoteStream::Options options;
  options.url = urls[static_cast<size_t>(part.attempts) % urls.size()];
  options.budget = exchange_.budget();
  options.wake = guard([this] { wake(); });
  options.opened = guard([this, &part, members = static_cast<int>(urls.size())](int status) {
    // Later, because an answer to the client may destroy the stream that is calling.
    if (status == 200) return context_.forwarder.after(0, guard([this, &part] { opened(part); }));
    // Another member may have a longer history.
    if (status == 410 && ++part.without_history >= members) return fail(api::history_compacted());
    retry(part);
  });
  part.source = context_.forwarder.open_stream(std::move(options));
  if (!part.source) fail(api::overloaded("too many watches of ranges on other nodes are open"));
}

void MergedWatch::opened(Part& part) {
  if (is_over()) return fail(unreachable());
  part.was_open = true;
  if (!unanswered_) return wake();
  if (!std::all_of(parts_.begin(), parts_.end(), [](const Part& p) { return p.was_open; })) return;
  send_events(exchange_.response, std::make_unique<MergedStream>(shared_from_this()));
  context_.forwarder.release(shared_from_this());
  std::exchange(unanswered_, {})->finish();
}

void MergedWatch::retry(Part& part) {
  part.source.reset();
  part.events = {};
  // Without a position the part would start again later than the client was promised.
  if (part.attempts >= kAttemptsMax || (part.was_open && !part.position)) {
    return context_.forwarder.after(
        0, guard([this, &part] {
          fail(part.without_history > 0 ? api::history_compacted() : unreachable());
        }));
  }
  open_later(part, kPauseNs << part.attempts++);
}

/// After the answer has begun, the client learns the reason when it connects again.
void MergedWatch::fail(const api::Problem& problem) {
  if (std::exchange(failed_, true)) return;
  if (!unanswered_) return wake();
  context_.forwarder.release(shared_from_this());
  if (exchange_.is_abandoned()) return;
  fill_problem(exchange_, problem);
  exchange_.finish();
}

bool MergedWatch::read(Part& part, size_t bytes_max, std::string& text) {
  if (!part.source) return false;
  std::vector<http::BodyPiece> pieces;
  const State state = part.source->next(bytes_max, false, pieces);
  for (http::BodyPiece& piece : pieces) {
    if (const std::optional<kv::Revision> through = part.events.feed(std::move(piece), text)) {
      part.position = through;
      part.attempts = part.without_history = 0;
    }
  }
  if (state != State::kOpen) retry(part);
  return !pieces.empty();
}

void MergedWatch::append_progress(std::string& text) const {
  WatchPosition position;
  for (const Part& part : parts_) {
    if (part.position) position.emplace(part.start, *part.position);
  }
  if (position.size() == parts_.size())
    text.append("id: ").append(position_text(position)).append("\n");
  text += kProgressEvent;
}

MergedWatch::State MergedWatch::next(size_t bytes_max, std::vector<http::BodyPiece>& pieces) {
  std::string text;
  bool heard = false;
  for (size_t i = 0; i < parts_.size() && text.size() < bytes_max && !failed_; ++i) {
    heard |= read(parts_[turn_++ % parts_.size()], bytes_max, text);
  }
  if (heard) append_progress(text);
  std::shared_ptr<const MemoryCharge> charge;
  if (text.size() >= kChargedBytesMin) {
    charge = MemoryCharge::take(exchange_.budget(), text.size());
    if (!charge) failed_ = true;
  }
  if (failed_) text = kLaggingEvent;
  if (!text.empty()) pieces.push_back({SharedBytes::copy_of(text), std::move(charge)});
  return failed_ ? State::kEnd : State::kOpen;
}

}  // namespace

void watch_ranges(const RangeCallContext& context, http::ExchangePtr exchange,
                  const std::string& start, const std::string& end, const WatchPosition& from) {
  std::make_shared<MergedWatch>(context, std::move(exchange))->start(start, end, from);
}

}  // namespace multiraft::rest
