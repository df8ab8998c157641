#include "backup/agent/last_point.h"

#include "backup/feed_reader.h"

namespace multiraft::agent {
namespace {

/// Ends the stream at its first checkpoint, which is cut after the connection was made.
class FirstCheckpoint final : public backup::FeedConsumer {
 public:
  FirstCheckpoint(ChainWriter& chain, const ChainEnd& end) : chain_(chain), end_(end) {}

  Status reset() override { return {StatusCode::kCorruption, "the chain has no position"}; }
  Status resume(const std::string& /*position*/) override { return chain_.continue_after(end_); }
  Status take(std::span<const backup::KeyChange> changes) override { return chain_.add(changes); }
  Status checkpoint(const backup::Checkpoint& checkpoint) override {
    MR_RETURN_IF_ERROR(chain_.write(checkpoint).status());
    return {StatusCode::kCancelled, "one point is enough"};
  }
  Status note_idle(const backup::Checkpoint& idle) override { return checkpoint(idle); }
  void note_outage(const client_api::Failure& /*failure*/) override {}

 private:
  ChainWriter& chain_;
  const ChainEnd& end_;
};

}  // namespace

Result<Point> save_last_point(Workplace& place, const ChainEnd& end) {
  const auto stream_client = place.clients.make();
  const auto client = place.clients.make();
  ChainWriter chain(place);
  FirstCheckpoint consumer(chain, end);
  const backup::FeedOptions options{.name = place.identity.name,
                                    .checkpoint_ns = 100 * env::kMillisecond,
                                    .acknowledges = false,
                                    .takes_over = true,
                                    .reports_idle = true};
  const client_api::Failure failure =
      backup::FeedReader(*stream_client, *client, place.env, options, consumer).run(end.position);
  if (!chain.has_chain() || chain.end().point.number == 0) return client_api::status_of(failure);
  const Point last = chain.end().point;
  // Without this file, `inspect` only takes the pause before the point for an interruption.
  (void)storage::write_small(place.storage, segment_directory(last.segment) + "/" + kLastFile, "");
  return last;
}

}  // namespace multiraft::agent
