// Refuses boundaries among the future keys of a log. An append would remove such a boundary, but
// that merge needs all members, and a placement rule forbids it.

#include <memory>
#include <set>
#include <utility>

#include "keyspace/range_caller.h"
#include "kv/append.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

/// A log that these reads do not find still has the remedy of the merge.
class LogSearch : public std::enable_shared_from_this<LogSearch> {
 public:
  LogSearch(Router& router, RequestScope scope, std::vector<std::string> keys,
            Callback<void(service::Refusal)> done)
      : router_(router), scope_(std::move(scope)), keys_(std::move(keys)), done_(std::move(done)) {}

  void look() {
    const kv::WallTime now = wall_time_of(scope_.ranges.clock);
    while (prefixes_.empty() && checked_ < keys_.size()) {
      prefixes_ = kv::prefixes_divided_by(keys_[checked_++], now);
      // A search may cross many empty ranges, and neighbouring keys share their prefixes.
      std::erase_if(prefixes_,
                    [this](std::string_view each) { return !seen_.insert(each).second; });
    }
    if (prefixes_.empty() || scope_.has_ended() || scope_.ranges.is_stopped()) {
      return done_(std::nullopt);
    }
    KeySpan entries = kv::span_of_entries(prefixes_.back(), now);
    service::ScanQuery first{std::move(entries.start), std::move(entries.end), /*items_max=*/1};
    first.keys_only = true;
    router_.scan(scope_.caller, std::move(first), service::Consistency::kLocal,
                 [self = shared_from_this()](const Routed<service::ScanAnswer>& reply) {
                   if (reply.is_ok() && !reply.value().page.items.empty() &&
                       kv::is_log_key(self->prefixes_.back(), reply.value().page.items[0].key)) {
                     return self->done_(service::Error{
                         StatusCode::kInvalidArgument,
                         "one of the keys lies among the future entries of a log, which must stay "
                         "in one range, so nothing was changed: use an existing entry instead"});
                   }
                   self->prefixes_.pop_back();
                   // A scan can fail before it returns, and the stack must not grow with the keys.
                   self->scope_.ranges.later(0, [self] { self->look(); });
                 });
  }

 private:
  Router& router_;
  const RequestScope scope_;
  const std::vector<std::string> keys_;
  Callback<void(service::Refusal)> done_;
  size_t checked_ = 0;
  /// Of the last key that is being checked. They may be the prefixes of logs.
  std::vector<std::string_view> prefixes_;
  std::set<std::string_view> seen_;
};

}  // namespace

void Router::check_boundaries(const Caller& caller, std::vector<std::string> keys,
                              Callback<void(service::Refusal)> done) {
  if (auto refused = service::authorize(caller, auth::Role::kOperator)) return done(refused);
  std::make_shared<LogSearch>(*this, RequestScope{*ranges_, service::authorized(caller)},
                              std::move(keys), std::move(done))
      ->look();
}

}  // namespace multiraft::keyspace
