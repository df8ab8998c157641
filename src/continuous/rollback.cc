#include "continuous/rollback.h"

#include <deque>
#include <utility>

#include "backup/answers.h"
#include "backup/change_reader.h"
#include "backup/cluster_clock.h"
#include "base/limits.h"
#include "continuous/conditional_writer.h"
#include "continuous/times.h"
#include "kv/stored_value.h"
#include "responses/json_fields.h"

namespace multiraft::continuous {
namespace {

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
    const boost::json::value page = responses::parse_json(response->body);
    if (responses::find_field(page, "items") == nullptr) {
      return {StatusCode::kInternal, "the response from " + response->endpoint +
                                         " is no list of keys; check the endpoint and any proxy"};
    }
    for (const boost::json::value& item : responses::list_in(page, "items")) {
      page_.push_back(backup::KeyChange::from(item));
    }
    const std::string token = responses::text_in(page, "next_page_token");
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

Result<std::optional<KeyState>> state_of(const backup::KeyChange* live) {
  if (live == nullptr) return std::optional<KeyState>();
  const Result<uint64_t> expires_ms =
      live->expires_at.empty() ? Result<uint64_t>(0) : typed_time(live->expires_at);
  if (expires_ms) return std::optional(KeyState{live->value, *expires_ms});
  return Status(StatusCode::kInternal,
                "a key has no valid expiry time; check the endpoint and any proxy before it");
}

/// Returns true if a rollback may write the key.
bool add_to_counts(Difference difference, RollbackCounts& counts) {
  counts.missing += difference == Difference::kMissing ? 1 : 0;
  counts.changed += difference == Difference::kChanged ? 1 : 0;
  counts.extra += difference == Difference::kExtra ? 1 : 0;
  counts.equal += difference == Difference::kEqual ? 1 : 0;
  counts.expired += difference == Difference::kExpired ? 1 : 0;
  counts.locks += difference == Difference::kLock ? 1 : 0;
  return difference == Difference::kMissing || difference == Difference::kChanged ||
         difference == Difference::kExtra;
}

}  // namespace

struct Rollback::Found {
  KeyComparison comparison;
  std::string_view key;
  std::string_view etag;   ///< Empty if the cluster lacks the key.
  std::string_view value;  ///< The saved one; not for kExtra.
};

Result<RollbackCounts> Rollback::walk(const char* verb,
                                      const std::function<Status(const Found&)>& on_found) {
  const bool renames = options_.prefix != options_.new_prefix;
  LiveKeys live(client_,
                renames ? backup::KeySpan::of_prefix(options_.new_prefix) : options_.source);
  RollbackCounts counts;
  uint64_t keys = 0;
  env::MonotonicTime report_at = env_.clock().now() + env::kSecond;
  backup::ClusterClock clock(env_.clock());
  clock.synchronize(client_);
  const auto compare_one = [&](std::string_view key, const std::optional<KeyState>& saved,
                               const backup::KeyChange* present) -> Status {
    if (++keys % 1'024 == 0 && options_.progress && env_.clock().now() >= report_at) {
      report_at = env_.clock().now() + env::kSecond;
      options_.progress(std::string(verb) + ": " + std::to_string(keys) + " keys");
    }
    const Result<std::optional<KeyState>> state = state_of(present);
    if (!state) return state.status();
    const KeyComparison comparison =
        compare_key(saved, *state,
                    {source_.archive().snapshot_ms, clock.now_ms(), options_.revived_ttl_seconds});
    if (!add_to_counts(comparison.difference, counts)) return Status::ok();
    Found found{comparison, key, {}, {}};
    if (present != nullptr) found.etag = present->etag;
    if (saved) found.value = saved->value;
    return on_found(found);
  };
  // Returns the first live key at or after `end`. An empty `end` passes all of them.
  const auto pass_extra_keys = [&](std::string_view end) -> Result<const backup::KeyChange*> {
    for (;; live.pop()) {
      Result<const backup::KeyChange*> next = live.front();
      if (!next || *next == nullptr || (!end.empty() && (*next)->key >= end)) return next;
      MR_RETURN_IF_ERROR(compare_one((*next)->key, std::nullopt, *next));
    }
  };
  Status stopped;
  const auto compare_row = [&](std::string_view saved_key, std::string_view row) -> Status {
    const std::optional<kv::StoredValue> saved = kv::decode_stored(row);
    if (!saved) return {StatusCode::kCorruption, "a row of the backup is malformed"};
    ++counts.saved;
    const std::string key =
        options_.new_prefix + std::string(saved_key.substr(options_.prefix.size()));
    if (key.size() > limits::kKeyBytesMax) {
      return {StatusCode::kTooLarge, "a key would exceed 4 KiB: choose a shorter --to-prefix"};
    }
    const Result<const backup::KeyChange*> next = pass_extra_keys(key);
    if (!next) return next.status();
    const bool exists = *next != nullptr && (*next)->key == key;
    MR_RETURN_IF_ERROR(compare_one(key, KeyState{saved->value, saved->expires_at.value},
                                   exists ? *next : nullptr));
    if (exists) live.pop();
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
    if (on_difference) on_difference(found.comparison.difference, found.key);
    return Status::ok();
  });
}

Result<RollbackCounts> Rollback::apply() {
  ConditionalWriter writer(client_);
  Result<RollbackCounts> counts = walk("restoring", [&](const Found& found) {
    const Difference difference = found.comparison.difference;
    if (!options_.replaces && difference != Difference::kMissing) return Status::ok();
    ConditionalWrite write{std::string(found.key), std::string(found.etag), std::nullopt,
                           found.comparison.ttl_seconds};
    write.is_expiring = difference == Difference::kMissing && !found.etag.empty();
    if (difference != Difference::kExtra) write.value = found.value;
    return writer.add(std::move(write));
  });
  if (!counts) return counts;
  MR_RETURN_IF_ERROR(writer.flush());
  counts->raced = writer.raced();
  return counts;
}

}  // namespace multiraft::continuous
