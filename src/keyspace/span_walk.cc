// Scans, counts and removals: a span of keys, one range after the other.

#include <memory>
#include <utility>

#include "keyspace/several_ranges.h"

namespace multiraft::keyspace {
namespace {

/// One range at a time, so that a request for all keys does not occupy all nodes at once. The span
/// shrinks with each range, and a repetition concerns only the range that is next.
class SpanWalk : public std::enable_shared_from_this<SpanWalk> {
 public:
  SpanWalk(RequestScope scope, RangeRequest request)
      : scope_(std::move(scope)), request_(std::move(request)) {}
  virtual ~SpanWalk() = default;

  void next() {
    scope_.ranges.call(scope_.caller, request_, RangeCaller::repeat_for(scope_.caller),
                       [self = shared_from_this()](RangeReply reply) {
                         if (!reply.is_ok()) return self->failed(std::move(reply));
                         self->part_done(std::move(reply));
                       });
  }

 protected:
  virtual void part_done(RangeReply reply) = 0;
  virtual void failed(RangeReply reply) = 0;

  void go_on_at(std::string border) {
    has_advanced_ = true;
    (request_.span.reverse ? request_.span.end : request_.span.start) = std::move(border);
    if (!scope_.has_ended()) return next();
    RangeReply reply;
    reply.result = abandoned_error();
    failed(std::move(reply));
  }
  const service::ScanQuery& span() const { return request_.span; }
  bool has_advanced() const { return has_advanced_; }

 private:
  const RequestScope scope_;
  RangeRequest request_;
  bool has_advanced_ = false;
};

class ScanWalk final : public SpanWalk {
 public:
  ScanWalk(RequestScope scope, RangeRequest request, Router::Done<service::ScanAnswer> done)
      : SpanWalk(std::move(scope), std::move(request)), done_(std::move(done)) {}

 private:
  void part_done(RangeReply reply) override {
    std::string border = std::move(reply.border);
    last_ = reply_as<service::ScanAnswer>(std::move(reply));
    kv::ScanPage& page = std::get<service::ScanAnswer>(last_.result).page;
    if (span().count_only) page.count = count_ += page.count;
    if (!page.next && !border.empty()) page.next = std::move(border);
    if (page.next && page.items.empty()) return go_on_at(*page.next);
    done_(std::move(last_));
  }

  void failed(RangeReply reply) override {
    auto& error = std::get<service::Error>(reply.result);
    if (error.code == StatusCode::kWrongNode && has_advanced()) {
      // A redirect would begin again at the first key. The empty page keeps the progress.
      if (!span().count_only) return done_(std::move(last_));
      error.members.clear();
    }
    done_(reply_as<service::ScanAnswer>(std::move(reply)));
  }

  Router::Done<service::ScanAnswer> done_;
  Routed<service::ScanAnswer> last_;
  uint64_t count_ = 0;
};

class EraseWalk final : public SpanWalk {
 public:
  EraseWalk(RequestScope scope, RangeRequest request, Router::Done<EraseAnswer> done)
      : SpanWalk(std::move(scope), std::move(request)), done_(std::move(done)) {}

 private:
  void part_done(RangeReply reply) override {
    const kv::Outcome& outcome = std::get<service::WriteAnswer>(reply.value()).outcome;
    all_replayed_ = all_replayed_ && outcome.replayed;
    const bool is_other = outcome.code == kv::ResultCode::kOtherRequest;
    if (!is_other && !reply.border.empty()) return go_on_at(std::move(reply.border));
    const EraseAnswer answer{is_other ? outcome.code : kv::ResultCode::kApplied, all_replayed_};
    done_({{answer, reply.position}, std::move(reply.range)});
  }

  void failed(RangeReply reply) override {
    service::Error error = std::get<service::Error>(std::move(reply.result));
    if (has_advanced()) {
      error = {StatusCode::kUnknownOutcome,
               "only some of the keys were removed: repeat the request to remove the rest (" +
                   error.detail + ")",
               {},
               kPartlyErased};
    }
    done_({{std::move(error), reply.position}, std::move(reply.range)});
  }

  Router::Done<EraseAnswer> done_;
  bool all_replayed_ = true;
};

}  // namespace

void scan_ranges(RequestScope scope, service::ScanQuery query, const service::ReadOptions& options,
                 Router::Done<service::ScanAnswer> done) {
  RangeRequest request;
  request.kind = RangeRequest::Kind::kScan;
  request.span = std::move(query);
  if (request.span.count_only) request.span.reverse = false;
  request.options = options;
  std::make_shared<ScanWalk>(std::move(scope), std::move(request), std::move(done))->next();
}

void erase_ranges(RequestScope scope, std::string start, std::string end, std::string token,
                  Router::Done<EraseAnswer> done) {
  RangeRequest request;
  request.kind = RangeRequest::Kind::kErase;
  request.span.start = std::move(start);
  request.span.end = std::move(end);
  request.token = std::move(token);
  std::make_shared<EraseWalk>(std::move(scope), std::move(request), std::move(done))->next();
}

}  // namespace multiraft::keyspace
