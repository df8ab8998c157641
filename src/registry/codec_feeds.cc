// The last sections of a snapshot, which have the feeds, the records of backups, the epoch and the
// fences.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/feature.h"
#include "base/field_codec.h"
#include "registry/codec.h"

namespace multiraft::registry {

bool RegistryReader::read_feeds(ByteReader& in, RegistryView& view) {
  FeedTable feeds;
  FieldDecoder{in}(feeds);
  // An empty section is written only to precede the backups.
  if (in.failed() || (feeds.empty() && in.remaining() == 0) || !are_valid(feeds)) return false;
  view.feeds_ = std::make_shared<const FeedTable>(std::move(feeds));
  return true;
}

bool RegistryReader::read_backups(ByteReader& in, RegistryView& view) {
  BackupTable backups;
  FieldDecoder{in}(backups);
  // An empty section is written only to precede the consumers.
  if (in.failed() || (backups.empty() && in.remaining() == 0) || !are_valid(backups)) return false;
  view.backups_ = std::make_shared<const BackupTable>(std::move(backups));
  return true;
}

bool RegistryReader::read_consumers(ByteReader& in, RegistryView& view) {
  FeedTable feeds = *view.feeds();
  for (FeedRecord& feed : feeds) FieldDecoder{in}(feed.is_compact, feed.consumer);
  // A section without news is written only to precede the details of the backups.
  const bool is_needed =
      in.remaining() > 0 || std::ranges::any_of(feeds, &FeedRecord::has_later_fields);
  if (in.failed() || !is_needed) return false;
  view.feeds_ = std::make_shared<const FeedTable>(std::move(feeds));
  return has_feature(view.cluster_version(), Feature::kFeedConsumers);
}

bool RegistryReader::read_backup_details(ByteReader& in, RegistryView& view) {
  BackupTable backups = *view.backups();
  for (BackupRecord& backup : backups) FieldDecoder{in}(backup.details);
  const bool is_needed =
      in.remaining() > 0 || std::ranges::any_of(backups, &BackupRecord::has_details);
  if (in.failed() || !is_needed) return false;
  view.backups_ = std::make_shared<const BackupTable>(std::move(backups));
  return are_valid(*view.backups()) && has_feature(view.cluster_version(), Feature::kBackupDetails);
}

bool RegistryReader::read_feed_parts(ByteReader& in, RegistryView& view) {
  FeedTable feeds = *view.feeds();
  for (FeedRecord& feed : feeds) FieldDecoder{in}(feed.parts, feed.is_created_by_user);
  if (in.failed() || std::ranges::none_of(feeds, &FeedRecord::has_sharing_fields)) return false;
  view.feeds_ = std::make_shared<const FeedTable>(std::move(feeds));
  return are_valid(*view.feeds()) && has_feature(view.cluster_version(), Feature::kSharedFeeds);
}

bool has_history_section(const RegistryView& view) {
  const auto has_checks = [](const BackupRecord& each) { return each.checks != BackupChecks(); };
  return view.epoch() != Epoch() || view.is_written_ || view.fences() != FenceTable() ||
         std::ranges::any_of(*view.backups(), has_checks) ||
         std::ranges::any_of(*view.feeds(), &FeedRecord::open_restart);
}

bool RegistryReader::read_history(ByteReader& in, RegistryView& view) {
  FenceTable fences;
  BackupTable backups = *view.backups();
  FieldDecoder io{in};
  io(view.epoch_, view.is_written_, fences);
  for (BackupRecord& backup : backups) io(backup.checks);
  FeedTable feeds = *view.feeds();
  for (FeedRecord& feed : feeds) io(feed.open_restart);
  view.feeds_ = std::make_shared<const FeedTable>(std::move(feeds));
  if (in.failed() || !view.epoch_.is_valid() || !fences.is_valid() || !are_valid(backups)) {
    return false;
  }
  view.fences_ = std::make_shared<const FenceTable>(std::move(fences));
  view.backups_ = std::make_shared<const BackupTable>(std::move(backups));
  return (has_history_section(view) || in.remaining() > 0) &&
         has_feature(view.cluster_version(), Feature::kEpochs);
}

}  // namespace multiraft::registry
