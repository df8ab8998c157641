#include "backup/key_loader.h"

#include <absl/strings/numbers.h>

#include <algorithm>

#include "base/assert.h"
#include "base/span.h"
#include "client/api/backups.h"
#include "client/problem.h"

namespace multiraft::backup {
namespace {

/// A node learns of a new group, a split or a merge a moment after it has happened.
constexpr int kLookupsMax = 150;
constexpr int64_t kLookupPauseNs = 200 * env::kMillisecond;
/// A restore works in only a few ranges at a time.
constexpr size_t kRememberedGroupsMax = 1'024;

Status not_found_in_time(GroupId group) {
  return {StatusCode::kUnavailable,
          group ? "the nodes do not know group " + to_string(group)
                : std::string("the ranges change faster than they can be found")};
}

uint64_t number_in_field(const client::Response& response, std::string_view name) {
  uint64_t number = 0;
  return absl::SimpleAtoi(std::string(response.field(name)), &number) ? number : 0;
}

}  // namespace

Result<RangeAnswer> KeyLoader::look_up(std::string_view key) {
  NodeClients::Route any_node(nodes_, NodeId());
  client_api::RetryingClient client(any_node, clients_.environment(),
                                    clients_.patience(kPatienceNs));
  Result<RangeAnswer> range = ask_ranges(client, key);
  if (!range) return range;
  const MutexLock lock(mutex_);
  if (ranges_.size() >= kRememberedGroupsMax) ranges_.clear();
  if (leaders_.size() >= kRememberedGroupsMax) leaders_.clear();
  // These ranges have been merged into this one.
  ranges_.erase(ranges_.lower_bound(range->start),
                range->end <= range->start ? ranges_.end() : ranges_.lower_bound(range->end));
  ranges_[range->start] = *range;
  if (range->leader) leaders_.emplace(range->group, range->leader);
  return range;
}

Result<RangeAnswer> KeyLoader::range_of(std::string_view key) {
  {
    const MutexLock lock(mutex_);
    auto found = ranges_.upper_bound(key);
    if (found != ranges_.begin()) {
      const RangeAnswer& range = (--found)->second;
      if (span_of(range).contains(key)) return range;
    }
  }
  return look_up(key);
}

Status KeyLoader::raise_group(GroupId group, const kv::Load& marks) {
  MR_ASSERT(group != GroupId());
  return send_first(group, marks, {}).status();
}

/// A range passes its revisions on when it splits or merges, so every later range is raised too.
Status KeyLoader::raise_ranges(const registry::RestoreSpan& keys, const kv::Load& marks) {
  std::string key = keys.start;
  for (int lookups = 0; lookups < kLookupsMax;) {
    const auto range = look_up(key);
    if (!range) return range.status();
    const Result<bool> raised = post(range->group, marks);
    if (!raised) return raised.status();
    // If it has split meanwhile, the new range may have begun below the floor.
    const auto again = look_up(key);
    if (!again) return again.status();
    // The end of a range that lacks the key would skip keys, or lead back to earlier ones forever.
    if (!*raised || again->group != range->group || !span_of(*again).contains(key)) {
      ++lookups;
      MR_RETURN_IF_ERROR(clients_.pause(kLookupPauseNs));
      continue;
    }
    lookups = 0;
    key = again->end;
    if (!ends_before(key, keys.end)) return Status::ok();
  }
  return not_found_in_time(GroupId());
}

Status KeyLoader::send(GroupId group, const kv::Load& piece) {
  for (std::span<const kv::LoadedRow> rows = piece.rows; !rows.empty();) {
    const Result<size_t> sent = send_first(group, piece, rows);
    if (!sent) return sent.status();
    rows = rows.subspan(*sent);
  }
  return Status::ok();
}

Result<size_t> KeyLoader::send_first(GroupId group, const kv::Load& piece,
                                     std::span<const kv::LoadedRow> rows) {
  for (int lookups = 0; lookups < kLookupsMax; ++lookups) {
    // The first failure only shows that what we remember is old.
    if (lookups > 1) MR_RETURN_IF_ERROR(clients_.pause(kLookupPauseNs));
    GroupId to = group;
    auto end = rows.end();
    if (!group) {
      const auto range = lookups == 0 ? range_of(rows.front().key) : look_up(rows.front().key);
      if (!range) return range.status();
      to = range->group;
      if (!range->end.empty()) {
        end = std::ranges::lower_bound(rows, std::string_view(range->end), {}, &kv::LoadedRow::key);
      }
      if (end == rows.begin()) continue;  // The range is not the key's any more.
    }
    const Result<bool> loaded =
        post(to, {piece.floor, {rows.begin(), end}, piece.closes, piece.file});
    if (!loaded) return loaded.status();
    if (*loaded) return static_cast<size_t>(end - rows.begin());
  }
  return not_found_in_time(group);
}

/// After a 429 or a 503 this thread waits as long as the node asks, so fewer pieces are in flight.
Result<client::Response> KeyLoader::call(GroupId group, client::Request request) {
  NodeId leader;
  {
    const MutexLock lock(mutex_);
    if (const auto found = leaders_.find(group); found != leaders_.end()) leader = found->second;
  }
  NodeClients::Route route(nodes_, leader);
  Result<client::Response> response =
      client_api::RetryingClient(route, clients_.environment(), clients_.patience(kPatienceNs))
          .call(std::move(request));
  if (const NodeId named(response ? number_in_field(*response, "Multiraft-Leader") : 0); named) {
    const MutexLock lock(mutex_);
    if (leaders_.size() >= kRememberedGroupsMax) leaders_.clear();
    leaders_[group] = named;
  }
  return response;
}

/// A piece that was applied already changes nothing when it comes again.
Result<bool> KeyLoader::post(GroupId group, const kv::Load& piece) {
  const auto send_to = [&](bool is_forwarded) {
    std::string body(piece.needs_stamp() ? kv::with_stamp(kv::encode_load(piece), {}).view()
                                         : kv::encode_load(piece).view());
    return call(group, client_api::load_piece(to_string(group), std::move(body))
                           .with_parameter("forward", is_forwarded ? "1" : "")
                           .request);
  };
  const bool is_forwarded = asks_for_forwarding_;
  auto answer = send_to(is_forwarded);
  // A node with -redirect=false refuses the groups of other nodes, unless it is asked to forward.
  if (answer && answer->status == 421 && !is_forwarded) {
    asks_for_forwarding_ = true;
    answer = send_to(true);
  }
  if (!answer) return answer.status();
  if (answer->status == 204) return true;
  const std::string_view code = client::problem_code(*answer);
  if (code == "range_moved" || code == "no_such_group") return false;
  const uint64_t fence = answer->status == 409 ? number_in_field(*answer, "Multiraft-Index") : 0;
  if (fence != 0) fence_ = fence;
  if (fence != 0 && piece.file != 0) {
    return Status(StatusCode::kConflict, "store " + to_string(group) +
                                             " is being restored from another backup. Continue "
                                             "with that backup, or delete the store first");
  }
  const Status refused = client_api::status_of(answer);
  if (answer->status != 421) return refused;
  return Status(refused.code(),
                refused.message() + ". Name all nodes in --endpoints, and add --continue");
}

}  // namespace multiraft::backup
