#include "keyspace/txn/log_joiner.h"

#include <memory>
#include <optional>
#include <utility>

#include "base/coverage.h"
#include "kv/append.h"
#include "service/administration.h"
#include "service/log_errors.h"

namespace multiraft::keyspace {
namespace {

/// A merge of ranges that have just been split takes far less.
constexpr int64_t kMergeWaitNs = 500 * env::kMillisecond;

class LogJoiner : public std::enable_shared_from_this<LogJoiner> {
 public:
  LogJoiner(Router& router, RangeCaller& ranges, admission::Account account, std::string prefix,
            std::function<void(RangeCaller::Done)> send, RangeCaller::Done done)
      : router_(router),
        ranges_(ranges),
        retry_(ranges.retry_for(account)),
        caller_(Caller::unrestricted(std::move(account))),
        prefix_(std::move(prefix)),
        send_(std::move(send)),
        done_(std::move(done)) {}

  void send() {
    send_([self = shared_from_this()](RangeReply reply) {
      if (reply.is_ok() || reply.error().reason != service::kLogDivided) {
        return self->done_(std::move(reply));
      }
      self->tail_range_ = std::move(reply.range);
      self->look_below_boundary();
    });
  }

 private:
  /// The range of the tail has no keys of this prefix below the tail. If the other side has none
  /// but entries either, the boundary separates no data that anybody could have wanted apart.
  void look_below_boundary() {
    if (tail_range_.start <= prefix_) return again("the boundaries are changing");
    service::ScanQuery last{kv::log_key(prefix_, 0, 0), tail_range_.start};
    last.items_max = 1;
    last.reverse = last.keys_only = true;
    router_.scan(caller_, std::move(last), service::Consistency::kLinearizable,
                 [self = shared_from_this()](const Routed<service::ScanAnswer>& reply) {
                   if (!reply.is_ok()) return self->again(reply.error().detail);
                   const auto& items = reply.value().page.items;
                   if (items.empty() || kv::is_log_key(self->prefix_, items.front().key)) {
                     return self->merge();
                   }
                   self->done_(failed_reply(service::log_blocked_error()));
                 });
  }

  /// The versions keep a late request from removing another boundary.
  void merge() {
    const std::optional<service::KeyRange> left =
        ranges_.service.ranges().find_below(tail_range_.start);
    if (!left || left->end != tail_range_.start) return again("the boundaries are changing");
    MR_COVERAGE("an append removes a boundary");
    ranges_.service.administration().change(
        caller_, service::MergeRanges{left->id, tail_range_.id, left->version, tail_range_.version},
        {.wait_ns = kMergeWaitNs},
        [self = shared_from_this()](const service::Reply<service::ChangeAnswer>& reply) {
          self->again(
              reply.is_ok()
                  ? "it needs all members of both ranges, and /v1/operations says what it waits for"
                  : reply.error().detail);
        });
  }

  void again(const std::string& why) {
    if (ranges_.pause(retry_, [self = shared_from_this()] { self->send(); })) return;
    done_(failed_reply({StatusCode::kUnavailable,
                        "range " + to_string(tail_range_.id) +
                            " begins in the middle of this log's future keys, and must be merged "
                            "into the range before it; try again. The merge is delayed: " +
                            why}));
  }

  Router& router_;
  RangeCaller& ranges_;
  Retry retry_;
  const Caller caller_;
  const std::string prefix_;
  const std::function<void(RangeCaller::Done)> send_;
  RangeCaller::Done done_;
  service::KeyRange tail_range_;
};

}  // namespace

void append_across_boundaries(Router& router, RangeCaller& ranges, admission::Account account,
                              std::string prefix, std::function<void(RangeCaller::Done)> send,
                              RangeCaller::Done done) {
  std::make_shared<LogJoiner>(router, ranges, std::move(account), std::move(prefix),
                              std::move(send), std::move(done))
      ->send();
}

}  // namespace multiraft::keyspace
