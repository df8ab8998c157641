#include "backup/agent/live_keys.h"

#include <utility>

#include "backup/agent/times.h"
#include "base/field_codec.h"
#include "client/api/keys.h"
#include "client/api/streams.h"
#include "kv/snapshot_format.h"

namespace multiraft::agent {

LiveKeys::LiveKeys(client::Client& client, KeySpan span, std::string fence_token)
    : client_(client), span_(std::move(span)), fence_token_(std::move(fence_token)) {}

Result<const LiveKey*> LiveKeys::front() {
  while (page_.empty() && !is_last_page_) MR_RETURN_IF_ERROR(read_page());
  return page_.empty() ? nullptr : &page_.front();
}

Status LiveKeys::for_each(absl::FunctionRef<Status(const LiveKey&)> visit) {
  for (;; pop()) {
    const Result<const LiveKey*> next = front();
    if (!next || *next == nullptr) return next.status();
    MR_RETURN_IF_ERROR(visit(**next));
  }
}

Status LiveKeys::read_page() {
  auto page = send(client_, within(span_, client_api::scan_keys("").with_parameter("limit", "1000"))
                                .with_parameter("fence", fence_token_)
                                .with_parameter("page_token", page_token_));
  if (!page) return page.status();
  const auto malformed = [&] {
    return Status(StatusCode::kInternal,
                  "the response from " + page.response().endpoint +
                      " is not a valid list of keys; check the endpoint and any proxy");
  };
  if (!page->items) return malformed();
  for (responses::Item<responses::Owned>& item : *page->items) {
    const Result<uint64_t> expires_ms =
        item.expires_at ? typed_time(*item.expires_at) : Result<uint64_t>(0);
    if (!expires_ms || item.etag == 0) return malformed();
    page_.push_back({std::move(item.key), std::move(item.value).value_or(""),
                     kv::Revision(item.etag), kv::WallTime(*expires_ms)});
  }
  page_token_ = page->next_page_token.value_or("");
  is_last_page_ = page_token_.empty();
  return Status::ok();
}

uint64_t row_checksum(const kv::StoredValue& row) {
  return kv::crc64(row.value, kv::crc64(kv::ValueHead(row.revision, row.expires_at).view()));
}

void SpanDigest::add(std::string_view key, uint64_t checksum_of_row) {
  ++keys;
  checksum = kv::crc64(encode_fields(key, checksum_of_row), checksum);
}

}  // namespace multiraft::agent
