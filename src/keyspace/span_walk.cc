// Scans, counts and removals: a span of keys, one range after the other.

#include "keyspace/span_walk.h"

#include <memory>
#include <utility>

#include "keyspace/exactly_once.h"
#include "keyspace/history/pin_calls.h"

namespace multiraft::keyspace {
namespace {

/// One range at a time, so that a request for all keys does not occupy all nodes at once. The span
/// shrinks with each range, and a repetition concerns only the range that is next.
class SpanWalk : public std::enable_shared_from_this<SpanWalk> {
 public:
  /// Gets the reply of each range, and either answers the request or calls go_on_at().
  using OnReply = Callback<void(SpanWalk&, RangeReply)>;

  SpanWalk(RequestScope scope, RangeRequest request, OnReply on_reply)
      : scope_(std::move(scope)), request_(std::move(request)), on_reply_(std::move(on_reply)) {}

  void next() {
    const auto call = request_.options.snapshot != 0 ? &read_pinned : &call_once;
    call(scope_.ranges, scope_.caller, request_, [self = shared_from_this()](RangeReply reply) {
      self->on_reply_(*self, std::move(reply));
    });
  }
  void go_on_at(std::string border) {
    has_advanced_ = true;
    (request_.span.reverse ? request_.span.end : request_.span.start) = std::move(border);
    scope_.has_ended() ? on_reply_(*this, failed_reply(abandoned_error())) : next();
  }
  bool has_advanced() const { return has_advanced_; }

 private:
  const RequestScope scope_;
  RangeRequest request_;
  OnReply on_reply_;
  bool has_advanced_ = false;
};

}  // namespace

void Router::scan(const Caller& caller, service::ScanQuery query,
                  const service::ReadOptions& options, Done<service::ScanAnswer> done) {
  const auth::Interval keys{auth::Role::kReader, query.start, query.end};
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  scan_span(*ranges_, caller, std::move(query), options, std::move(done));
}

void scan_span(RangeCaller& ranges, const Caller& caller, service::ScanQuery query,
               const service::ReadOptions& options, Router::Done<service::ScanAnswer> done) {
  if (query.count_only) query.reverse = false;
  auto on_reply = [counts = query.count_only, count = uint64_t{0},
                   last = Routed<service::ScanAnswer>(),
                   done = std::move(done)](SpanWalk& walk, RangeReply reply) mutable {
    if (auto* error = std::get_if<service::Error>(&reply.result)) {
      if (error->code == StatusCode::kWrongNode && walk.has_advanced()) {
        // A redirected client would start again at the first key. An empty page with a cursor keeps
        // the progress instead. A count has no cursor, so it fails without a redirect.
        if (!counts) return done(std::move(last));
        error->members.clear();
      }
      return done(reply_as<service::ScanAnswer>(std::move(reply)));
    }
    std::string border = std::move(reply.border);
    last = reply_as<service::ScanAnswer>(std::move(reply));
    kv::ScanPage& page = std::get<service::ScanAnswer>(last.result).page;
    if (counts) page.count = count += page.count;
    if (!page.next && !border.empty()) page.next = std::move(border);
    if (page.next && page.items.empty()) return walk.go_on_at(*page.next);
    done(std::move(last));
  };
  RequestScope scope{ranges, service::authorized(caller)};
  RangeRequest part{
      .kind = RangeRequest::Kind::kScan, .span = std::move(query), .options = options};
  std::make_shared<SpanWalk>(std::move(scope), std::move(part), std::move(on_reply))->next();
}

void Router::erase(const Caller& caller, std::string start, std::string end, std::string token,
                   Done<EraseAnswer> done) {
  const auth::Interval keys{auth::Role::kWriter, start, end};
  if (auto refused = service::authorize(caller, kFirstRangeGroup, keys)) return done({{*refused}});
  auto on_reply = [end, all_replayed = true, done = std::move(done)](SpanWalk& walk,
                                                                     RangeReply reply) mutable {
    if (reply.is_ok() && walk.has_advanced() &&
        outcome_of(reply).code == kv::ResultCode::kOtherRequest) {
      reply.result =
          service::Error{StatusCode::kConflict,
                         "use a new idempotency key, because this one belongs to another request"};
    }
    if (auto* error = std::get_if<service::Error>(&reply.result)) {
      // Earlier ranges have deleted their keys, so the error must not claim that nothing happened.
      if (walk.has_advanced()) {
        *error = {StatusCode::kUnknownOutcome,
                  "only some of the keys were removed: retry the request to remove the rest (" +
                      error->detail + ")",
                  {},
                  kPartlyErased};
      }
      return done({{std::move(*error), reply.position}, std::move(reply.range)});
    }
    const kv::Outcome& outcome = outcome_of(reply);
    all_replayed = all_replayed && outcome.replayed;
    // A pinned span is deleted in pieces. A retry learns here how far the earlier attempts have
    // come, even if the boundaries have changed since.
    if (!outcome.results.empty()) {
      const std::string_view part_end = outcome.results.front().value;
      reply.border = part_end == end ? std::string_view() : part_end;
    }
    const bool is_other = outcome.code == kv::ResultCode::kOtherRequest;
    if (!is_other && !reply.border.empty()) return walk.go_on_at(std::move(reply.border));
    const EraseAnswer answer{is_other ? outcome.code : kv::ResultCode::kApplied, all_replayed};
    done({{answer, reply.position}, std::move(reply.range)});
  };
  RequestScope scope{*ranges_, service::authorized(caller)};
  RangeRequest part{.kind = RangeRequest::Kind::kErase,
                    .span = {std::move(start), std::move(end)},
                    .token = std::move(token)};
  if (!part.token.empty()) {
    const SharedBytes whole = kv::encode_delete_range(part.span.start, part.span.end, part.token);
    part.stamp = kv::Stamp{{}, kv::fingerprint_of(whole)};
  }
  std::make_shared<SpanWalk>(std::move(scope), std::move(part), std::move(on_reply))->next();
}

}  // namespace multiraft::keyspace
