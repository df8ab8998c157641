// Splits at keys that a caller has chosen.

#include <algorithm>
#include <memory>
#include <utility>

#include "keyspace/local_ranges.h"
#include "keyspace/range_caller.h"
#include "service/administration.h"

namespace multiraft::keyspace {
namespace {

/// Creates one border after the other, each at the leader of the range with the key.
class Splitter : public std::enable_shared_from_this<Splitter> {
 public:
  using Ranges = std::vector<service::KeyRange>;

  Splitter(RequestScope scope, std::vector<std::string> keys, uint32_t sticky_seconds,
           Router::Done<Ranges> done)
      : scope_(std::move(scope)),
        keys_(std::move(keys)),
        sticky_seconds_(sticky_seconds),
        done_(std::move(done)),
        retry_(scope_.ranges.options.patience_ns) {}

  void begin(Router& router, const Caller& caller) {
    std::vector<std::string> missing = keys_;
    std::erase_if(missing, [this](const std::string& key) { return range_from(key).has_value(); });
    router.check_boundaries(caller, std::move(missing),
                            [self = shared_from_this()](const service::Refusal& refused) {
                              refused ? self->fail(*refused) : self->split_next();
                            });
  }

 private:
  void split_next() {
    while (next_ < keys_.size() && range_from(keys_[next_])) ++next_;
    if (next_ == keys_.size()) return await_index();
    if (scope_.has_ended()) return fail(abandoned_error());
    RangeRequest request{.kind = RangeRequest::Kind::kSplit, .key = keys_[next_++]};
    // Even a forwarded split is retried here, because it may have to wait for the range that the
    // previous key has created. That is safe: splitting at an existing boundary does nothing.
    scope_.ranges.call(scope_.caller, std::move(request), RangeCaller::Repeat::kAll,
                       [self = shared_from_this()](const RangeReply& reply) {
                         if (!reply.is_ok()) return self->fail(reply.error());
                         self->split_next();
                       });
  }

  /// Without hints, because lists of ranges must agree with the answer.
  std::optional<service::KeyRange> range_from(const std::string& key) const {
    std::optional<service::KeyRange> range = indexed_range(scope_.ranges.service.ranges(), key);
    return range && range->start == key ? range : std::nullopt;
  }

  void await_index() {
    Ranges ranges;
    for (const std::string& key : keys_) {
      if (std::optional<service::KeyRange> range = range_from(key)) {
        ranges.push_back(std::move(*range));
        continue;
      }
      if (scope_.ranges.pause(retry_, [self = shared_from_this()] { self->await_index(); })) return;
      return fail({StatusCode::kUnknownOutcome,
                   "the ranges were split, but this node does not know the new ones yet; the "
                   "request can be retried at any node"});
    }
    if (std::ranges::any_of(ranges, &service::KeyRange::has_automatic_start)) return pin();
    if (sticky_seconds_ > 0) return keep_borders();
    done_({{std::move(ranges)}});
  }

  /// The cluster had already split at one of the keys, and would remove that boundary again. It may
  /// be doing so now, and therefore all keys are checked again afterwards.
  void pin() {
    scope_.ranges.service.administration().change(
        scope_.caller, service::KeepBorders{keys_, 0, 0, service::KeepBorders::Action::kPin}, {},
        [self = shared_from_this()](const service::Reply<service::ChangeAnswer>& reply) {
          const bool may_retry = reply.is_ok() || reply.error().code == StatusCode::kConflict;
          self->next_ = 0;
          if (may_retry &&
              self->scope_.ranges.pause(self->retry_, [self] { self->split_next(); })) {
            return;
          }
          self->fail({StatusCode::kUnknownOutcome,
                      "the ranges were split, but an automatic merge may remove one of the "
                      "boundaries; retry the request" +
                          (reply.is_ok() ? "" : ": " + reply.error().detail)});
        });
  }

  void keep_borders() {
    scope_.ranges.service.administration().change(
        scope_.caller, service::KeepBorders{keys_, std::exchange(sticky_seconds_, 0)}, {},
        [self = shared_from_this()](const service::Reply<service::ChangeAnswer>& reply) {
          if (reply.is_ok()) return self->await_index();
          self->fail({StatusCode::kUnknownOutcome,
                      "the ranges were split, but their boundaries may not be sticky; the request "
                      "can be retried: " +
                          reply.error().detail});
        });
  }

  void fail(service::Error error) { done_({{std::move(error)}}); }

  const RequestScope scope_;
  const std::vector<std::string> keys_;
  uint32_t sticky_seconds_;  ///< 0 once that is done.
  Router::Done<Ranges> done_;
  Retry retry_;
  size_t next_ = 0;
};

}  // namespace

void Router::split(const Caller& caller, std::vector<std::string> keys, uint32_t sticky_seconds,
                   Done<std::vector<service::KeyRange>> done) {
  RequestScope scope{*ranges_, service::authorized(caller)};
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  std::make_shared<Splitter>(std::move(scope), std::move(keys), sticky_seconds, std::move(done))
      ->begin(*this, caller);
}

}  // namespace multiraft::keyspace
