#include "library/key_reads.h"

#include <string>
#include <utility>

#include "library/key_calls.h"

namespace multiraft::library {
namespace {

constexpr size_t kScanItemsMax = 10'000;

Result<service::ScanAnswer> route_scan(const Gate& gate, ReadSource source,
                                       const service::ScanQuery& query, TtlClock& clock) {
  return route<service::ScanAnswer>(gate, kReads, [&](keyspace::Router& router, auto done) {
    keyspace::Router::Done<service::ScanAnswer> timed = clock.before(router, std::move(done));
    if (source.snapshot != nullptr) {
      router.snapshots().scan(router.local_caller(), *source.snapshot, query, std::move(timed));
    } else {
      router.scan(router.local_caller(), query, read_mode(source.consistency), std::move(timed));
    }
  });
}

}  // namespace

Result<std::optional<KeyValue>> get_key(const Gate& gate, ReadSource source, std::string_view key) {
  MR_RETURN_IF_ERROR(check_key(key));
  const auto answer =
      route<service::ReadAnswer>(gate, kReads, [&](keyspace::Router& router, auto done) {
        const Caller caller = router.local_caller();
        if (source.snapshot != nullptr) {
          router.snapshots().read(caller, *source.snapshot, std::string(key), std::move(done));
        } else {
          router.read(caller, std::string(key), read_mode(source.consistency), std::move(done));
        }
      });
  if (!answer) return answer.status();
  if (!answer->value) return std::optional<KeyValue>();
  KeyValue item{std::string(key), std::string(answer->value->view()), answer->revision.value};
  if (answer->expires_at) item.ttl_seconds = static_cast<uint32_t>(answer->expires_in_s);
  return std::optional(std::move(item));
}

Result<KeyPage> scan_keys(const Gate& gate, ReadSource source, const KeySpan& span,
                          const KeyScanOptions& options) {
  MR_RETURN_IF_ERROR(check_span(span));
  if (options.limit == 0 || options.limit > kScanItemsMax) {
    return invalid("the limit of a scan must be from 1 to 10,000");
  }
  TtlClock clock;
  auto answer =
      route_scan(gate, source,
                 {span.start, span.end, options.limit, options.reverse, options.keys_only}, clock);
  if (!answer) return answer.status();
  KeyPage page;
  for (kv::KvItem& item : answer->page.items) {
    page.items.push_back({std::move(item.key), std::string(item.value.view()), item.revision.value,
                          clock.left(item.expires_at)});
  }
  if (const std::optional<std::string>& next = answer->page.next) {
    page.rest = options.reverse ? KeySpan{span.start, *next} : KeySpan{*next, span.end};
  }
  return page;
}

Result<uint64_t> count_keys(const Gate& gate, ReadSource source, const KeySpan& span) {
  MR_RETURN_IF_ERROR(check_span(span));
  TtlClock clock;
  const auto answer =
      route_scan(gate, source,
                 {.start = span.start, .end = span.end, .items_max = 1, .count_only = true}, clock);
  if (!answer) return answer.status();
  return answer->page.count;
}

}  // namespace multiraft::library
