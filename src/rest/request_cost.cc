#include "rest/request_cost.h"

#include <utility>

namespace multiraft::rest {
namespace {

constexpr admission::Cost kCostPerJsonByte = 32;
constexpr admission::Cost kCostPerBackupByte = 4;
/// A management response may describe the whole cluster, and is often built in later turns.
constexpr admission::Cost kManagementCost = admission::Scheduler::kCostPerTurn / 4;
/// A short description of a group becomes a record, a command and a result.
constexpr size_t kParsedBytesPerJsonByte = 24;
/// Reaching many ranges costs more, but the number of ranges is not known yet.
constexpr admission::Cost kHistoryCost = admission::Scheduler::kCostPerTurn / 16;

}  // namespace

RequestCost cost_of_request(const Route& route, size_t body_bytes) {
  using admission::Size;
  if (route.takes == Body::kBackup) return {kCostPerBackupByte * body_bytes, Size::kLarge};
  switch (route.family.counted_as) {
    case RouteClass::kKeyValue:
    case RouteClass::kKeyValueV1:
      if (route.takes != Body::kJsonValues || body_bytes < kChargedBytesMin) return {};
      return {kCostPerJsonByte * body_bytes, Size::kLarge};
    case RouteClass::kHistory:
      return {kHistoryCost + kCostPerJsonByte * body_bytes,
              body_bytes < kChargedBytesMin ? Size::kSmall : Size::kLarge, body_bytes};
    case RouteClass::kWatch:
      if (body_bytes < kChargedBytesMin) return {};
      return {kCostPerJsonByte * body_bytes, Size::kLarge, body_bytes};
    case RouteClass::kBundle:  // Each of its requests has its own cost.
    case RouteClass::kProbe:
      return {};
    default:
      return {kManagementCost + kCostPerJsonByte * body_bytes, Size::kManagement,
              kParsedBytesPerJsonByte * body_bytes};
  }
}

WaitingRequest::WaitingRequest(const RouteMatch& path, http::RequestHead head,
                               std::string_view body)
    : path_(path), head_(std::move(head)), body_(body) {
  static_assert(sizeof(void*) != 8 || sizeof(http::RequestHead) == 456,
                "a new field that points into the request must be copied here");
  for (std::string_view* text :
       {&body_, &path_.name, &path_.item, &path_.query, &head_.target, &head_.host,
        &head_.request_id, &head_.accept, &head_.last_event_id, &head_.origin,
        &head_.sec_fetch_site, &head_.authorization, &head_.on_behalf_of, &head_.forwarded_for,
        &head_.cluster, &head_.history}) {
    own(*text);
  }
  for (std::string_view& line : head_.if_match) own(line);
  for (std::string_view& line : head_.if_none_match) own(line);
  for (std::string_view& host : head_.proxied_hosts) own(host);
  for (auto* field : {&head_.idempotency_key, &head_.idempotency_time, &head_.idempotency_retry,
                      &head_.timeout, &head_.leader_wait, &head_.reservation}) {
    if (*field) own(**field);
  }
}

void WaitingRequest::own(std::string_view& text) {
  bytes_ += text.size();
  text = text.empty() ? std::string_view() : std::string_view(texts_.emplace_front(text));
}

}  // namespace multiraft::rest
