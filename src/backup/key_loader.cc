#include "backup/key_loader.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <utility>

#include "backup/answers.h"
#include "backup/retrying_client.h"
#include "base/assert.h"
#include "base/limits.h"
#include "client/problem.h"
#include "kv/kv_engine.h"

namespace multiraft::backup {
namespace {

constexpr size_t kPieceBytes = 1 * limits::kMiB;
/// A node learns of a new group, a split or a merge a moment after it has happened.
constexpr int kLookupsMax = 150;
constexpr int64_t kLookupPauseNs = 200 * env::kMillisecond;

Status not_found_in_time(GroupId group) {
  return {StatusCode::kUnavailable,
          group ? "the nodes do not know group " + to_string(group)
                : std::string("the ranges change faster than they can be found")};
}

}  // namespace

Status KeyLoader::raise_group(GroupId group) {
  MR_ASSERT(group != GroupId());
  return send_piece(group, rows_.size()).status();
}

/// A range passes its revisions on when it splits or merges, so every later range is raised too.
Status KeyLoader::raise_ranges(const registry::RestoreSpan& keys) {
  std::string key = keys.start;
  for (int lookups = 0; lookups < kLookupsMax;) {
    const auto range = ask_ranges(client_, key);
    if (!range) return range.status();
    const Result<bool> raised = post(range->group, kv::Load{floor_});
    if (!raised) return raised.status();
    // If it has split meanwhile, the new range may have begun below the floor.
    const auto again = ask_ranges(client_, key);
    if (!again) return again.status();
    if (!*raised || again->group != range->group) {
      ++lookups;
      wait_for(env_, kLookupPauseNs);
      continue;
    }
    lookups = 0;
    key = again->end;
    if (key.empty() || (!keys.end.empty() && key >= keys.end)) return Status::ok();
  }
  return not_found_in_time(GroupId());
}

bool KeyLoader::add(const kv::Record& record) {
  rows_.emplace_back(record.key, record.stored);
  row_bytes_ += record.key.size() + record.stored.size();
  return row_bytes_ >= kPieceBytes || rows_.size() == limits::kTransactionItemsMax;
}

Status KeyLoader::drop_existing(GroupId group) {
  if (rows_.empty()) return Status::ok();
  const std::string& last = rows_.back().first;
  const std::string end = last.size() < limits::kKeyBytesMax ? last + '\0' : kv::prefix_end(last);
  const std::string start = rows_.front().first;
  return ask_keys(client_, group ? "/v1/groups/" + to_string(group) : "/v1", start, end,
                  [this](const std::vector<std::string>& page) {
                    std::erase_if(rows_, [&page](const auto& row) {
                      return std::ranges::binary_search(page, row.first);
                    });
                  });
}

Status KeyLoader::send(GroupId group) {
  for (size_t first = 0; first < rows_.size();) {
    const Result<size_t> end = send_piece(group, first);
    if (!end) return end.status();
    first = *end;
  }
  row_bytes_ = 0;
  rows_.clear();
  return Status::ok();
}

Result<size_t> KeyLoader::send_piece(GroupId group, size_t first) {
  for (int lookups = 0; lookups < kLookupsMax; ++lookups) {
    if (lookups > 0) wait_for(env_, kLookupPauseNs);
    GroupId to = group;
    size_t end = rows_.size();
    if (!group) {
      const auto range = ask_ranges(client_, rows_[first].first);
      if (!range) return range.status();
      to = range->group;
      if (!range->end.empty()) {
        const auto behind = std::lower_bound(
            rows_.begin() + static_cast<std::ptrdiff_t>(first), rows_.end(), range->end,
            [](const auto& row, const std::string& border) { return row.first < border; });
        end = static_cast<size_t>(behind - rows_.begin());
      }
      if (end == first) continue;  // The range is not the key's any more.
    }
    kv::Load piece{floor_};
    for (size_t i = first; i < end; ++i) piece.rows.push_back({rows_[i].first, rows_[i].second});
    const Result<bool> loaded = post(to, std::move(piece));
    if (!loaded) return loaded.status();
    if (*loaded) return end;
  }
  return not_found_in_time(group);
}

/// A piece that was applied already changes nothing when it comes again.
Result<bool> KeyLoader::post(GroupId group, kv::Load piece) {
  piece.file = file_;
  for (const auto& span : closed_keys_) piece.closes.emplace_back(span.start, span.end);
  SharedBytes command = kv::encode_load(piece);
  if (piece.needs_stamp()) command = kv::with_stamp(command, {});
  const std::string target = "/v1/groups/" + to_string(group) + "/load";
  const auto send_to = [&](std::string route) {
    return client_.call(
        {"POST", std::move(route), {}, std::string(command.view()), "application/octet-stream"});
  };
  auto answer = send_to(asks_for_forwarding_ ? target + "?forward=1" : target);
  // A node with -redirect=false refuses the groups of other nodes, unless it is asked to forward.
  if (answer && answer->status == 421 && !std::exchange(asks_for_forwarding_, true)) {
    answer = send_to(target + "?forward=1");
  }
  if (!answer) return answer.status();
  if (answer->status == 204) return true;
  const std::string_view code = client::problem_code(*answer);
  if (code == "range_moved" || code == "no_such_group") return false;
  const bool is_fenced =
      answer->status == 409 &&
      absl::SimpleAtoi(std::string(answer->field("Multiraft-Index")), &fence_.value);
  if (is_fenced && file_ != 0) {
    return Status(StatusCode::kConflict, "store " + to_string(group) +
                                             " is being restored from another backup. Continue "
                                             "with that backup, or delete the store first");
  }
  const Status refused = problem_of(*answer);
  if (answer->status != 421) return refused;
  return Status(refused.code(),
                refused.message() + ". Name all nodes in --endpoints, and add --continue");
}

}  // namespace multiraft::backup
