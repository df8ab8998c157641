#include "log_space_judge.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/prng.h"
#include "base/range_groups.h"
#include "base/small_limits.h"
#include "host/log_retention.h"
#include "kv/command.h"

namespace multiraft::sim {
namespace {

/// Several times as long as any single fault of a disk or an engine.
constexpr int64_t kExcessElectionsMax = 50;
constexpr uint64_t kDrillValueBytes = 16 * limits::kKiB;
constexpr size_t kDrillGroupsMax = 2;
/// How long the drill takes to fill a segment, in heartbeat intervals.
constexpr int64_t kHeartbeatsPerSegment = 16;

}  // namespace

std::optional<uint64_t> log_segments_max() {
  const size_t segments = limit_of("segments per log", SIZE_MAX, host::kLogSegmentsMin);
  return segments == SIZE_MAX ? std::nullopt : std::optional<uint64_t>(segments);
}

std::string LogSpaceJudge::excess_of(uint64_t node) {
  SimNode& machine = machines_.node(node);
  if (!machine.serves()) return "";
  for (uint32_t worker = 0; worker < machine.settings().workers; ++worker) {
    const auto names = machine.disk().list("state/log/" + std::to_string(worker));
    if (!names) continue;
    // Spares and segments in preparation count too.
    auto files = *names | std::views::filter([](auto& name) { return name.contains(".seg"); });
    if (std::cmp_less_equal(std::ranges::distance(files), *log_segments_max())) continue;
    return "log " + std::to_string(worker) + " of node " + std::to_string(node) +
           " exceeds its share of " + std::to_string(*log_segments_max()) +
           " segments: " + (files | std::views::join_with(' ') | std::ranges::to<std::string>());
  }
  return "";
}

std::string LogSpaceJudge::any_excess() {
  for (const uint64_t node : machines_.ids()) {
    if (std::string excess = excess_of(node); !excess.empty()) return excess;
  }
  return "";
}

void LogSpaceJudge::look() {
  if (!log_segments_max()) return;
  const env::MonotonicTime now = machines_.now();
  for (const uint64_t node : machines_.ids()) {
    const std::string excess = excess_of(node);
    if (excess.empty()) {
      exceeds_since_.erase(node);
    } else if (now - exceeds_since_.try_emplace(node, now).first->second >
               kExcessElectionsMax * machines_.settings().election_ns()) {
      machines_.violate("LOG SPACE: for a long time, " + excess);
    }
  }
}

/// The condition fails, so the log grows and the state does not, as it is with overwrites. The
/// other judges see no change.
void LogSpaceJudge::write_in_vain(GroupId group) {
  const uint64_t leader = machines_.leader(group);
  if (leader == 0 || !machines_.node(leader).serves()) return;
  host::NodeHost& host = machines_.node(leader).host();
  const kv::WriteOptions never{.condition = {kv::Condition::Kind::kExists}};
  host.write(group, kv::encode_put("absent", std::string(kDrillValueBytes, 'v'), never),
             host.executor(0), [](const host::WriteResult&) {});
}

void LogSpaceJudge::run_drill(int64_t limit_ns) {
  if (!log_segments_max() || !machines_.violation().empty()) return;
  const std::vector<uint64_t> serving = machines_.serving();
  const uint64_t absent = serving[Prng(machines_.settings().seed ^ 0x1095).below(serving.size())];
  std::vector<GroupId> groups;
  const auto view = operators_.view();
  for (const GroupId id : operators_.groups()) {
    const registry::GroupRecord* const group = view->group(id);
    if (group == nullptr || is_range_group(id) || !group->member_on(NodeId(absent))) continue;
    const auto voters = std::ranges::count_if(group->members, &registry::MemberRecord::voter);
    if (voters >= 3 && groups.size() < kDrillGroupsMax) groups.push_back(id);
  }
  if (groups.empty()) return;
  if (!machines_.wait([this] { return any_excess().empty(); }, limit_ns)) {
    return machines_.violate("LOG SPACE: after the faults, " + any_excess());
  }

  MR_COVERAGE("sim: logs fill while a node is down");
  machines_.say(absent, "is down while the logs of the others fill");
  machines_.crash(absent, env::CrashMode::kKeepAll, /*down_ns=*/-1);
  const auto writes_per_segment =
      static_cast<int64_t>(machines_.node(absent).settings().log_segment_bytes / kDrillValueBytes);
  const int64_t pause_ns =
      kHeartbeatsPerSegment * machines_.settings().heartbeat_ns / writes_per_segment;
  // The groups may have different workers, so each of them writes twice the share.
  for (auto left = 2 * static_cast<int64_t>(*log_segments_max()) * writes_per_segment; left > 0;
       --left) {
    for (const GroupId group : groups) {
      write_in_vain(group);
      if (!machines_.pass(pause_ns)) return;
    }
    if (const std::string excess = any_excess(); !excess.empty()) {
      return machines_.violate("LOG SPACE: while node " + std::to_string(absent) + " is down, " +
                               excess);
    }
  }
  machines_.start(absent);
  std::string missing;
  if (!operators_.await_settled(limit_ns, missing)) {
    machines_.violate("STUCK: a node does not catch up after the logs were full: " + missing);
  }
}

}  // namespace multiraft::sim
