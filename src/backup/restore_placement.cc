// The part of a restore that prepares the keyspace: rules, boundaries and balance.

#include <algorithm>
#include <bit>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <map>
#include <ranges>

#include "backup/answers.h"
#include "backup/balance_wait.h"
#include "backup/restore.h"
#include "backup/workers.h"
#include "base/base64.h"
#include "base/limits.h"
#include "base/typed_text.h"
#include "client/api/groups.h"
#include "client/api/placement.h"
#include "registry/types.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

constexpr int64_t kPlacementPollNs = 200 * env::kMillisecond;
constexpr size_t kBordersAtOnce = 10;  ///< The longest ones, in base64, fit into a body of 64 KiB.

/// Older versions have stored rules with labels that no node can have. A node would refuse them.
class LabelFilter {
 public:
  bool keeps(std::string_view word) {
    if (is_label_word(trim_blanks(word))) return true;
    dropped_ += " \"" + std::string(word) + "\"";
    return false;
  }
  json::array kept(const std::vector<placement::Constraint>& constraints) {
    json::array list;
    for (const placement::Constraint& each : constraints) {
      if (keeps(each.label) && keeps(each.value)) list.emplace_back(each.to_string());
    }
    return list;
  }
  json::array kept(const std::vector<std::string>& labels) {
    json::array list;
    for (const std::string& label : labels) {
      const json::value trimmed(std::string(trim_blanks(label)));
      if (keeps(label) && std::find(list.begin(), list.end(), trimmed) == list.end()) {
        list.push_back(trimmed);
      }
    }
    return list;
  }
  const std::string& dropped() const { return dropped_; }

 private:
  std::string dropped_;
};

}  // namespace

Status Restorer::prepare_ranges(const registry::RegistryView& former) {
  // The rules say where ranges may be cut and where their keys may be, so they come first.
  MR_RETURN_IF_ERROR(set_rules(former.rules()));
  MR_RETURN_IF_ERROR(divide_ranges(former));
  return former.ranges().size() > 0 ? await_balance() : Status::ok();
}

/// Lets the empty ranges go to the nodes that their rules allow, so that no key is ever on another,
/// and lets them spread, because placement is paused while they fill. Rules or a balance that this
/// cluster cannot meet do not stop the restore.
Status Restorer::await_balance() {
  for (BalanceWait wait(env_.clock().now());; (void)clients_.pause(kPlacementPollNs)) {
    const auto placement = ask_placement(client_);
    if (!placement) return placement.status();
    const BalanceWait::Verdict verdict = wait.observe(*placement, env_.clock().now());
    if (verdict == BalanceWait::Verdict::kGivenUp) {
      options_.warn("the keys are loaded although placement has not finished (" + wait.describe() +
                    "). It continues after the restore; until then, watch the free disk space");
    }
    if (verdict != BalanceWait::Verdict::kWait) return Status::ok();
    options_.progress("waiting for placement to spread the empty ranges: " + wait.describe());
  }
}

/// Beforehand, so that each range gets its part at once. A range makes one split at a time, so the
/// ranges are halved again and again, and many of them split together.
Status Restorer::divide_ranges(const registry::RegistryView& former) {
  const uint64_t now = now_ms();
  std::vector<std::string> borders;
  std::map<uint64_t, std::vector<std::string>> sticky;  // By their seconds.
  // Splits by size may have exceeded the limit for manual ones. They make the rest again.
  const double part_that_fits = static_cast<double>(limits::kBoundariesBytesMax) /
                                static_cast<double>(former.ranges().boundary_bytes() + 1);
  double room = 0;
  former.ranges().for_each([&](const registry::RangeEntry& range) {
    if (range.start.empty()) return;
    room += std::min(part_that_fits, 1.0) * static_cast<double>(range.start.size());
    if (room < static_cast<double>(range.start.size())) return;
    room -= static_cast<double>(range.start.size());
    borders.push_back(range.start);
    const registry::GroupRecord* group = former.group(range.group);
    const uint64_t until = group != nullptr && group->range ? group->range->sticky_until_ms : 0;
    if (until <= now) return;
    sticky[std::min<uint64_t>((until - now) / 1000 + 1, UINT32_MAX)].push_back(range.start);
  });
  size_t done = 0;
  for (size_t step = std::bit_floor(borders.size()); step > 0; step /= 2) {
    std::vector<std::string> level;
    for (size_t i = step; i <= borders.size(); i += 2 * step) level.push_back(borders[i - 1]);
    options_.progress("splitting the keyspace: " + std::to_string(done += level.size()) + " of " +
                      std::to_string(borders.size()) + " boundaries");
    MR_RETURN_IF_ERROR(split_at(level, 0));
  }
  for (const auto& [seconds, keys] : sticky) MR_RETURN_IF_ERROR(split_at(keys, seconds));
  return Status::ok();
}

Status Restorer::split_at(std::span<const std::string> keys, uint64_t sticky_seconds) {
  const size_t at_once =
      std::min(kBordersAtOnce, (keys.size() + parallel_steps_ - 1) / parallel_steps_);
  const auto chunks = keys | std::views::chunk(at_once);
  return run_parallel(env_, parallel_steps_, chunks.size(), [&](size_t index) -> Status {
    NodeClients::Route any_node(*nodes_, NodeId());
    client_api::RetryingClient client(any_node, env_, clients_.patience(kPatienceNs));
    // As in apply(), a run that has been replaced must change nothing.
    RestoreJournal journal(client);
    journal.join(floor_.value);
    MR_RETURN_IF_ERROR(journal.advance({}));
    json::array encoded;
    for (const std::string& key : chunks[static_cast<ptrdiff_t>(index)]) {
      encoded.emplace_back(encode_base64(key));
    }
    json::object body{{"keys_base64", std::move(encoded)}};
    if (sticky_seconds > 0) body["sticky_seconds"] = sticky_seconds;
    const client_api::Failure response = client.call(client_api::split_ranges(body).request);
    if (!response) return response.status();
    return response->status / 100 == 2 ? Status::ok() : client_api::status_of(response);
  });
}

/// Until the keys are loaded, these boundaries count as an operator's, and so they stay.
void Restorer::release_boundaries(const registry::RegistryView& former) {
  std::vector<json::array> batches;
  former.ranges().for_each([&](const registry::RangeEntry& range) {
    if (range.start.empty() || !former.group(range.group)->range->has_automatic_start()) return;
    if (batches.empty() || batches.back().size() == kBordersAtOnce) batches.emplace_back();
    batches.back().emplace_back(encode_base64(range.start));
  });
  for (json::array& keys : batches) {
    const Status released = apply(
        client_api::release_boundaries(json::object{{"keys_base64", std::move(keys)}}).request);
    if (released) continue;
    // The keys are complete, so this is no reason to fail the restore.
    return options_.warn(
        "the restored ranges will not be merged when they become empty (" + released.message() +
        "). To allow that, run `multiraftctl range release KEY` for each boundary that may go");
  }
}

Status Restorer::set_rules(const std::vector<placement::Rule>& rules) {
  for (const placement::Rule& rule : rules) {
    LabelFilter labels;
    const bool is_isolated = !rule.isolation.empty() && labels.keeps(rule.isolation);
    const json::object body{{"priority", rule.priority},
                            {"start_base64", encode_base64(rule.start)},
                            {"end_base64", encode_base64(rule.end)},
                            {"voters", rule.voters},
                            {"learners", rule.learners},
                            {"constraints", labels.kept(rule.constraints)},
                            {"spread", labels.kept(rule.spread)},
                            {"isolation", is_isolated ? rule.isolation : std::string()},
                            {"leaders", labels.kept(rule.leaders)},
                            {"delimiter", rule.delimiter},
                            {"depth", rule.depth}};
    if (!labels.dropped().empty()) {
      options_.warn(
          "rule " + rule.id +
          " is restored without these labels, which no node can have:" + labels.dropped());
    }
    MR_RETURN_IF_ERROR(apply(client_api::put_rule(rule.id, body).request));
  }
  return Status::ok();
}

}  // namespace multiraft::backup
