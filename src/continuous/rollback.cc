#include "continuous/rollback.h"

#include <deque>
#include <utility>

#include "backup/answers.h"
#include "backup/change_reader.h"
#include "backup/json_fields.h"
#include "base/limits.h"
#include "continuous/conditional_writer.h"
#include "continuous/times.h"
#include "kv/stored_value.h"

namespace multiraft::continuous {
namespace {

/// A write gives its time to live in whole seconds, and counts it from the leader's clock.
constexpr uint64_t kExpiryToleranceMs = 10'000;

/// The present keys of a span, in order. It reads a page only when the one before it is used up, so
/// it does not meet the writes of the rollback.
class LiveKeys {
 public:
  LiveKeys(client::Client& client, const backup::KeySpan& span)
      : client_(client), target_("/v1/kv?limit=1000" + span.query()) {}

  /// Null at the end. Valid until pop().
  Result<const backup::KeyChange*> front() {
    while (page_.empty() && !is_last_page_) MR_RETURN_IF_ERROR(read_page());
    return page_.empty() ? nullptr : &page_.front();
  }
  void pop() { page_.pop_front(); }

 private:
  Status read_page() {
    const Result<client::Response> response = client_.call({"GET", target_ + token_, {}, {}, {}});
    if (!response) return response.status();
    if (response->status != 200) return backup::problem_of(*response);
    const boost::json::value page = backup::parse_document(response->body);
    if (backup::field_of(page, "items") == nullptr) {
      return {StatusCode::kInternal, "the response from " + response->endpoint +
                                         " is no list of keys; check the endpoint and any proxy"};
    }
    for (const boost::json::value& item : backup::items_of(page, "items")) {
      page_.push_back(backup::KeyChange::from(item));
    }
    const std::string token = backup::text_of(page, "next_page_token");
    is_last_page_ = token.empty();
    token_ = "&page_token=" + client::percent_encode(token);
    return Status::ok();
  }

  client::Client& client_;
  const std::string target_;
  std::string token_;
  bool is_last_page_ = false;
  std::deque<backup::KeyChange> page_;
};

bool is_same_row(const backup::KeyChange& live, const kv::StoredValue& saved) {
  if (live.value != saved.value || live.expires_at.empty() != !saved.expires_at) return false;
  if (!saved.expires_at) return true;
  const Result<uint64_t> live_ms = typed_time(live.expires_at);
  return live_ms && *live_ms + kExpiryToleranceMs >= saved.expires_at.value &&
         saved.expires_at.value + kExpiryToleranceMs >= *live_ms;
}

}  // namespace

struct Rollback::Found {
  Difference difference;
  std::string_view key;
  std::string_view etag;         ///< Empty for kMissing.
  const kv::StoredValue* saved;  ///< Null for kExtra.
};

Result<RollbackCounts> Rollback::walk(const char* verb,
                                      const std::function<Status(const Found&)>& on_found) {
  const bool renames = options_.prefix != options_.new_prefix;
  LiveKeys live(client_,
                renames ? backup::KeySpan::of_prefix(options_.new_prefix) : options_.source);
  RollbackCounts counts;
  uint64_t keys = 0;
  env::MonotonicTime report_at = env_.clock().now() + env::kSecond;
  const auto count = [&](uint64_t& counter) {
    ++counter;
    if (++keys % 1'024 != 0 || !options_.progress || env_.clock().now() < report_at) return;
    report_at = env_.clock().now() + env::kSecond;
    options_.progress(std::string(verb) + ": " + std::to_string(keys) + " keys");
  };
  // Returns the first live key at or after `end`. An empty `end` passes all of them.
  const auto pass_extra_keys = [&](std::string_view end) -> Result<const backup::KeyChange*> {
    for (;; live.pop()) {
      Result<const backup::KeyChange*> next = live.front();
      if (!next || *next == nullptr || (!end.empty() && (*next)->key >= end)) return next;
      count(counts.extra);
      MR_RETURN_IF_ERROR(on_found({Difference::kExtra, (*next)->key, (*next)->etag, nullptr}));
    }
  };
  Status stopped;
  const auto compare_row = [&](std::string_view saved_key, std::string_view row) -> Status {
    const std::optional<kv::StoredValue> saved = kv::decode_stored(row);
    if (!saved) return {StatusCode::kCorruption, "a row of the backup is malformed"};
    if (saved->expires_at && saved->expires_at.value <= wall_ms(env_.clock())) {
      count(counts.expired);
      return Status::ok();
    }
    const std::string key =
        options_.new_prefix + std::string(saved_key.substr(options_.prefix.size()));
    if (key.size() > limits::kKeyBytesMax) {
      return {StatusCode::kTooLarge, "a key would exceed 4 KiB: choose a shorter --to-prefix"};
    }
    const Result<const backup::KeyChange*> next = pass_extra_keys(key);
    if (!next) return next.status();
    if (*next == nullptr || (*next)->key != key) {
      count(counts.missing);
      return on_found({Difference::kMissing, key, "", &*saved});
    }
    const bool is_same = is_same_row(**next, *saved);
    count(is_same ? counts.equal : counts.changed);
    if (!is_same) MR_RETURN_IF_ERROR(on_found({Difference::kChanged, key, (*next)->etag, &*saved}));
    live.pop();
    return Status::ok();
  };
  // The source would put the name of its file before an error of the cluster.
  const Status read = source_.read_keys(
      options_.source,
      [&](std::string_view key, std::string_view row) { return stopped = compare_row(key, row); });
  MR_RETURN_IF_ERROR(stopped);
  MR_RETURN_IF_ERROR(read);
  MR_RETURN_IF_ERROR(pass_extra_keys("").status());
  return counts;
}

Result<RollbackCounts> Rollback::compare(const OnDifference& on_difference) {
  return walk("comparing", [&](const Found& found) {
    if (on_difference) on_difference(found.difference, found.key);
    return Status::ok();
  });
}

Result<RollbackCounts> Rollback::apply() {
  ConditionalWriter writer(client_);
  Result<RollbackCounts> counts = walk("restoring", [&](const Found& found) {
    if (!options_.replaces && found.difference != Difference::kMissing) return Status::ok();
    ConditionalWrite write{std::string(found.key), std::string(found.etag), std::nullopt};
    if (found.saved != nullptr) write.value = found.saved->value;
    if (found.saved != nullptr && found.saved->expires_at) {
      const uint64_t expiry_ms = found.saved->expires_at.value;
      const uint64_t left_ms = expiry_ms - std::min(expiry_ms, wall_ms(env_.clock()));
      write.ttl_seconds = std::max<uint64_t>((left_ms + 999) / 1'000, 1);
    }
    return writer.add(std::move(write));
  });
  if (!counts) return counts;
  MR_RETURN_IF_ERROR(writer.flush());
  counts->raced = writer.raced();
  return counts;
}

}  // namespace multiraft::continuous
