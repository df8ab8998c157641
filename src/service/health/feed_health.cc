#include "service/health/feed_health.h"

#include <algorithm>
#include <map>

#include "service/health/names.h"

namespace multiraft::service {

std::vector<FeedHealth> assess_feeds(const registry::RegistryView& view,
                                     const nodes::ReportTable& reports) {
  const registry::FeedTable& records = *view.feeds();
  std::vector<FeedHealth> feeds;
  if (records.empty()) return feeds;
  std::map<uint64_t, size_t> index_of;
  for (const registry::FeedRecord& record : records) {
    index_of[record.number] = feeds.size();
    feeds.push_back({.name = record.name, .is_unfinished = record.pinnings == 0});
    feeds.back().is_for_backup =
        record.name.starts_with("backup-") &&
        std::ranges::count(*view.backups(), record.name, &registry::BackupRecord::name) > 0;
  }
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = reports.find(node.id);
    if (!entry) continue;
    for (const nodes::HistoryReport::Feed& part : entry->report.history.feeds) {
      const auto found = index_of.find(part.number);
      if (found == index_of.end()) continue;
      FeedHealth& feed = feeds[found->second];
      feed.history_bytes += part.bytes;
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
  return feeds;
}

void add_feed_problems(const std::vector<FeedHealth>& feeds, std::vector<Problem>& problems) {
  NameList lost;
  NameList unfinished;
  NameList lagging;
  NameList lost_backups;
  NameList lagging_backups;
  for (const FeedHealth& feed : feeds) {
    if (feed.is_lost) {
      (feed.is_for_backup ? lost_backups : feed.is_unfinished ? unfinished : lost).add(feed.name);
    } else if (feed.is_lagging) {
      (feed.is_for_backup ? lagging_backups : lagging)
          .add(feed.name, " (" + std::to_string(feed.lag_seconds) + " s behind)");
    }
  }
  add_problem(problems, lost,
              {"feed_lost", "feeds that have lost changes, so that their consumers get 410",
               "Start each consumer again without its position, so that it begins with a new "
               "copy. `multiraftctl feed show` names the cause. If a feed is no longer "
               "needed, delete it",
               "multiraftctl feed delete " + lost.first()});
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

}  // namespace multiraft::service
