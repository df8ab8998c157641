#include "cli/rows/import_pipeline.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace multiraft::cli {

ImportPipeline::ImportPipeline(Session& session, Progress progress)
    : session_(session), progress_(std::move(progress)) {
  lanes_.push_back({nullptr, session_.environment().start_executor("import")});
}

ImportPipeline::~ImportPipeline() {
  for (const Lane& lane : lanes_) lane.thread->stop();
}

void ImportPipeline::add_lanes() {
  constexpr size_t kLanesMax = 4;
  while (lanes_.size() < kLanesMax) {
    auto session =
        std::make_unique<Session>(session_.options(), session_.environment(), session_.access());
    session->spread_load();
    lanes_.push_back({std::move(session), session_.environment().start_executor("import")});
  }
}

bool ImportPipeline::must_wait(const ImportBatch& batch) const {
  if (flights_.empty()) return false;
  if (flights_.size() == lanes_.size()) return true;
  // A batch that has ended may have failed.
  if (flights_.front().exit.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    return true;
  }
  return std::ranges::any_of(
      flights_, [&](const Flight& flight) { return !batch.may_run_beside(flight.batch); });
}

Exit ImportPipeline::send(ImportBatch batch, uint64_t last_row) {
  while (must_wait(batch)) finish_oldest();
  if (exit_ != Exit::kOk) return exit_;
  // The first batch has run alone, so that an error such as a missing right is reported once.
  if (started_ == 1) add_lanes();
  const Lane& lane = lanes_[started_++ % lanes_.size()];
  Session& session = lane.session ? *lane.session : session_;
  std::promise<Exit> exit;
  flights_.push_back({std::move(batch), last_row, exit.get_future()});
  lane.thread->post([&session, &rows = flights_.back().batch, exit = std::move(exit)]() mutable {
    exit.set_value(rows.send(session));
  });
  return Exit::kOk;
}

void ImportPipeline::finish_oldest() {
  const Exit exit = flights_.front().exit.get();
  if (exit_ == Exit::kOk || exit == Exit::kUnknown) exit_ = exit;
  if (exit_ == Exit::kOk) progress_(flights_.front().last_row);
  flights_.pop_front();
}

Exit ImportPipeline::finish() {
  while (!flights_.empty()) finish_oldest();
  return exit_;
}

}  // namespace multiraft::cli
