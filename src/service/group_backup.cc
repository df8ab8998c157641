#include "service/group_backup.h"

#include "base/limits.h"

namespace multiraft::service {

GroupBackup::GroupBackup(std::unique_ptr<SnapshotReader> reader, env::BlockingPool& pool,
                         env::Executor& executor, Task wake, std::shared_ptr<const void> place)
    : pool_(pool), executor_(executor), wake_(std::move(wake)), place_(std::move(place)) {
  reading_->reader = std::move(reader);
  read_ahead();
}

GroupBackup::State GroupBackup::next(std::string& piece) {
  if (!is_read_) return State::kWaiting;
  if (!reading_->status) return State::kFailed;
  if (reading_->piece.empty()) return State::kEnd;
  piece.swap(reading_->piece);
  read_ahead();
  return State::kPiece;
}

void GroupBackup::read_ahead() {
  is_read_ = false;
  pool_.post(env::BlockingPool::Lane::kBulk,
             [reading = reading_, &executor = executor_, done = if_alive(lifetime_, [this] {
                                                           is_read_ = true;
                                                           wake_();
                                                         })]() mutable {
               reading->status = reading->reader->next(limits::kSnapshotChunkBytes, reading->piece);
               executor.post(std::move(done));
             });
}

}  // namespace multiraft::service
