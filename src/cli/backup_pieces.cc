#include "cli/backup_pieces.h"

#include <algorithm>
#include <utility>

#include "backup/piece_plan.h"
#include "base/typed_text.h"
#include "cli/input.h"
#include "client/api/failure.h"
#include "client/api/history.h"

namespace multiraft::cli {

Status join_save(Session& session, storage::Storage& files, backup::Saver& saver,
                 const backup::Clients& clients) {
  for (;; (void)clients.pause(500 * env::kMillisecond)) {
    Result<backup::PiecePlan> plan = backup::PieceFiles(files).read_plan();
    if (!plan && plan.status().code() != StatusCode::kNotFound) return plan.status();
    const Result<uint64_t> ranges = plan ? saver.join(std::move(*plan)) : plan.status();
    session.show_progress("");
    if (ranges) {
      session.complain("saved " + std::to_string(*ranges) +
                       " ranges. The backup is complete when the command that has begun it ends");
      return Status::ok();
    }
    if (backup::read_archive(files)) {
      session.complain("the backup is complete");
      return Status::ok();
    }
    if (plan) return ranges.status();
    session.show_progress("waiting for a backup save without --join in " + files.describe(""));
  }
}

Result<backup::Archive> continue_save(Session& session, storage::Storage& files,
                                      backup::Saver& saver, backup::SnapshotHolder& snapshots) {
  Result<backup::PiecePlan> plan = backup::PieceFiles(files).read_plan();
  if (plan.status().code() == StatusCode::kNotFound) return saver.run();
  if (!plan) return plan.status();
  MR_RETURN_IF_ERROR(saver.check_cluster(*plan));
  if (const client_api::MaybeFailure failure = snapshots.adopt(plan->snapshot)) {
    if (!client_api::is_history_gone(*failure)) return client_api::status_of(*failure);
    if (backup::has_draft(files, plan->token)) return saver.resume(std::move(*plan));
    session.complain("the snapshot of the interrupted backup has expired, so it begins again");
    return saver.run();
  }
  snapshots.keep_at_close();
  return saver.resume(std::move(*plan));
}

std::string read_share(const Arguments& arguments, backup::Restorer::Options& options) {
  constexpr uint64_t kSharesMax = 1'024;
  if (!arguments.has("share")) return {};
  const std::string text = arguments.text("share");
  const size_t slash = std::min(text.find('/'), text.size());
  const uint64_t number = parse_number(text.substr(0, slash)).value_or(0);
  const uint64_t count = parse_number(text.substr(std::min(slash + 1, text.size()))).value_or(0);
  if (number == 0 || number > count || count > kSharesMax) {
    return "--share takes the number of this share and of all shares, as in --share 2/8";
  }
  if (options.only_keys || !options.only_groups.empty()) {
    return "only a full restore has shares: leave out --share, or --only, --start and --end";
  }
  options.share = {number, count};
  return {};
}

}  // namespace multiraft::cli
