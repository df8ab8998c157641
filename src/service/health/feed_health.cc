#include "service/health/feed_health.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/limits.h"
#include "service/health/names.h"

namespace multiraft::service {
namespace {

constexpr uint64_t kCheckpointWaitSecondsMax = 600;

}  // namespace

std::vector<FeedHealth> assess_feeds(const registry::RegistryView& view,
                                     const nodes::ReportTable& reports) {
  const registry::FeedTable& records = *view.feeds();
  std::vector<FeedHealth> feeds;
  if (records.empty()) return feeds;
  std::map<uint64_t, size_t> index_of;
  for (const registry::FeedRecord& record : records) {
    index_of[record.number] = feeds.size();
    feeds.push_back({.name = record.name, .is_unfinished = record.pinnings == 0});
    feeds.back().awaits_copy = record.open_restart != 0;
    feeds.back().is_for_backup =
        record.name.starts_with("backup-") &&
        std::ranges::count(*view.backups(), record.name, &registry::BackupRecord::name) > 0;
  }
  std::map<std::pair<size_t, uint32_t>, uint64_t> checkpoint_ages;  // Of each feed and part.
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = reports.find(node.id);
    if (!entry) continue;
    for (const nodes::CutReport::Feed& sent : entry->report.cuts.feeds) {
      const auto found = index_of.find(sent.number);
      if (found == index_of.end()) continue;
      uint64_t& wait = feeds[found->second].checkpoint_wait_seconds;
      wait = std::max(wait, sent.waiting_seconds);
      if (!sent.age_seconds) continue;
      uint64_t& age =
          checkpoint_ages.try_emplace({found->second, sent.part}, UINT64_MAX).first->second;
      age = std::min(age, *sent.age_seconds);
    }
    for (const nodes::HistoryReport::Feed& part : entry->report.history.feeds) {
      const auto found = index_of.find(part.number);
      if (found == index_of.end()) continue;
      FeedHealth& feed = feeds[found->second];
      feed.history_bytes += part.bytes;
      const auto& slowest = entry->report.history.slowest_parts;
      if (part.lag_seconds > feed.lag_seconds) feed.slowest_part.reset();
      if (const auto named =
              std::ranges::find(slowest, part.number, &nodes::HistoryReport::SlowestPart::number);
          named != slowest.end() && part.lag_seconds >= feed.lag_seconds) {
        feed.slowest_part = named->part;
      }
      feed.lag_seconds = std::max(feed.lag_seconds, part.lag_seconds);
      feed.is_lagging |= part.is_lagging;
      feed.is_lost |= part.lost_after && *part.lost_after >= records[found->second].pinnings;
    }
    for (const nodes::HistoryReport::Loss& loss : entry->report.history.losses) {
      const auto found = index_of.find(loss.number);
      if (found != index_of.end() && loss.pinnings >= records[found->second].pinnings) {
        feeds[found->second].loss = loss.cause;
      }
    }
  }
  for (const auto& [part, age] : checkpoint_ages) {
    std::optional<uint64_t>& longest = feeds[part.first].checkpoint_age_seconds;
    longest = std::max(longest.value_or(0), age);
  }
  return feeds;
}

void add_feed_problems(const std::vector<FeedHealth>& feeds, std::vector<Problem>& problems) {
  NameList lost;
  NameList uncopied;
  NameList unfinished;
  NameList lagging;
  NameList lost_backups;
  NameList lagging_backups;
  NameList waiting;
  for (const FeedHealth& feed : feeds) {
    if (feed.checkpoint_wait_seconds >= kCheckpointWaitSecondsMax) {
      waiting.add(feed.name, " (" + std::to_string(feed.checkpoint_wait_seconds) + " s)");
    }
    if (feed.is_lost) {
      (feed.is_for_backup ? lost_backups : feed.is_unfinished ? unfinished : lost).add(feed.name);
    } else if (feed.awaits_copy) {
      (feed.is_for_backup ? lost_backups : uncopied).add(feed.name);
    }
    if (feed.is_lagging && !feed.is_lost) {
      const std::string part =
          feed.slowest_part ? " in part " + std::to_string(*feed.slowest_part) : "";
      (feed.is_for_backup ? lagging_backups : lagging)
          .add(feed.name, " (" + std::to_string(feed.lag_seconds) + " s behind" + part + ")");
    }
  }
  add_problem(
      problems, lost,
      {"feed_lost", "feeds that have lost changes, so that their consumers get 410",
       "Start each consumer again without its position, so that it begins with a new "
       "copy; for `multiraftctl feed read`, keep the position file and add --reset-if-lost. "
       "`multiraftctl feed show` names the cause. If a feed is no longer "
       "needed, delete it",
       "multiraftctl feed delete " + lost.first()});
  add_problem(
      problems, uncopied,
      {"feed_lost", "feeds that have lost changes, and whose consumers have no new copy yet",
       "Start each consumer again without its position, and wait until it has acknowledged "
       "its first checkpoint; for `multiraftctl feed read`, keep the position file and add "
       "--reset-if-lost. If a feed is no longer needed, delete it",
       "multiraftctl feed delete " + uncopied.first()});
  add_problem(problems, unfinished,
              {"feed_lost", "feeds whose creation was interrupted",
               "Run the same multiraftctl feed create command again, or delete the feed",
               "multiraftctl feed delete " + unfinished.first()});
  add_problem(problems, lagging,
              {"feed_lagging",
               "feeds whose unacknowledged changes take more than half of the space that they may",
               "Start or repair their consumers before the feeds are lost, raise -history_max_mb, "
               "or delete feeds that are no longer needed. For details",
               "multiraftctl feed show " + lagging.first()});
  add_problem(problems, waiting,
              {.code = "checkpoints_stalled",
               .summary = "feeds whose consumers have been reading for long without a checkpoint",
               .advice = "This is normal during a large first copy. Otherwise make the consumer or "
                         "its connection faster, or divide the feed into parts. For details",
               .command = "multiraftctl feed show " + waiting.first(),
               .is_notice = true});
  add_problem(problems, lost_backups,
              {"feed_lost", "feeds of continuous backups that have lost changes",
               "Start or repair `multiraftctl backup follow`, which then saves a new base. If "
               "health also reports backup_other_history, follow that advice first. Earlier "
               "restore points remain valid. If you have given up the backup, run `multiraftctl "
               "backup forget`. To see the newest restore points",
               "multiraftctl backup status"});
  add_problem(problems, lagging_backups,
              {"feed_lagging",
               "feeds of continuous backups whose unsaved changes take more than half of the space "
               "that they may",
               "Start or repair `multiraftctl backup follow` before it needs a new base, or raise "
               "-history_max_mb. To see the newest restore points",
               "multiraftctl backup status"});
}

void add_short_disks(const registry::RegistryView& view, const nodes::ReportTable& reports,
                     const std::vector<FeedHealth>& feeds, std::vector<Problem>& problems) {
  std::map<NodeId, uint64_t> room_bytes;
  std::map<NodeId, uint64_t> saved_bytes;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = reports.find(node.id);
    if (!entry) continue;
    const nodes::HistoryReport& history = entry->report.history;
    // A disk that is low has a problem of its own.
    if (history.short_bytes_max != 0 && !entry->report.disk_low) {
      room_bytes[node.id] = history.short_bytes_max;
    }
    for (const auto& share : history.shares) saved_bytes[share.node] += share.bytes;
  }
  NameList short_nodes;
  bool is_urgent = false;
  for (const auto& [node, room] : room_bytes) {
    const bool is_filled = saved_bytes[node] > room / 2;
    if (!is_filled && std::ranges::all_of(feeds, &FeedHealth::is_lost)) continue;
    is_urgent |= is_filled;
    short_nodes.add("node " + to_string(node),
                    " (" + std::to_string(saved_bytes[node] / limits::kMiB) + " of " +
                        std::to_string(room / limits::kMiB) + " MiB used)");
  }
  if (short_nodes.count() == 0) return;
  // The list may be shortened, so it begins with the feeds that are most at risk.
  std::vector<FeedHealth> by_size = feeds;
  std::ranges::stable_sort(by_size, std::greater<>(), &FeedHealth::history_bytes);
  NameList names;
  for (const FeedHealth& feed : by_size) {
    if (!feed.is_lost) names.add(feed.name);
  }
  problems.push_back(
      {"disk_short",
       "disk space is short, or soon will be, which leaves little room for saved values on " +
           short_nodes.text() + ". Beyond that room, the cluster drops snapshots" +
           (names.count() > 0 ? " and these feeds: " + names.text() : ""),
       "Free or enlarge the disks, keep the consumers running, and release snapshots that are no "
       "longer needed. To see what takes the space",
       names.count() > 0 ? "multiraftctl feed list" : "multiraftctl snapshot list",
       /*is_outage=*/false, /*is_notice=*/!is_urgent});
}

}  // namespace multiraft::service
