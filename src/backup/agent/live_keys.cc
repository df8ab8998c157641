#include "backup/agent/live_keys.h"

#include <absl/strings/numbers.h>

#include <utility>

#include "backup/agent/times.h"
#include "backup/answers.h"
#include "backup/change_reader.h"
#include "backup/key_span.h"
#include "base/field_codec.h"
#include "kv/snapshot_format.h"
#include "responses/json_fields.h"

namespace multiraft::agent {

LiveKeys::LiveKeys(client::Client& client, const KeySpan& span, const std::string& fence_token)
    : client_(client),
      target_("/v1/kv?limit=1000" + backup::span_query(span) +
              (fence_token.empty() ? "" : "&fence=" + fence_token)) {}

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
  const Result<client::Response> response =
      client_.call({"GET", target_ + page_parameter_, {}, {}, {}});
  if (!response) return response.status();
  if (response->status != 200) return backup::problem_of(*response);
  const auto malformed = [&] {
    return Status(StatusCode::kInternal,
                  "the response from " + response->endpoint +
                      " is not a valid list of keys; check the endpoint and any proxy");
  };
  const boost::json::value page = responses::parse_json(response->body);
  if (responses::find_field(page, "items") == nullptr) return malformed();
  for (const boost::json::value& item : responses::list_in(page, "items")) {
    backup::KeyChange listed = backup::KeyChange::from(item);
    kv::Revision revision;
    const Result<uint64_t> expires_ms =
        listed.expires_at.empty() ? Result<uint64_t>(0) : typed_time(listed.expires_at);
    if (!expires_ms || !absl::SimpleAtoi(listed.etag, &revision.value)) return malformed();
    page_.push_back(
        {std::move(listed.key), std::move(listed.value), revision, kv::WallTime(*expires_ms)});
  }
  const std::string token = responses::text_in(page, "next_page_token");
  is_last_page_ = token.empty();
  page_parameter_ = "&page_token=" + client::percent_encode(token);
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
