#include "cluster/ranges/pin_check.h"

#include <utility>
#include <vector>

#include "base/coverage.h"
#include "kv/pins/merge_limits.h"
#include "kv/reader_of.h"

namespace multiraft::cluster {
namespace {

Status refusal_for_history(const std::string& why) {
  return {StatusCode::kConflict,
          why +
              "; try again when their snapshots have expired or been released, and their feeds "
              "have caught up (see `multiraftctl feed list`)"};
}

}  // namespace

struct PinCheck::Sighting {
  Status status;
  kv::Pins pins = {};
  kv::Revision saved_through = {};
};

void PinCheck::run(env::MonotonicTime deadline, Callback<void(Status)> done) {
  deadline_ = deadline;
  done_ = std::move(done);
  look_at(0);
}

void PinCheck::look_at(size_t index) {
  auto then = context_.guard_posted<Sighting>(
      [self = shared_from_this(), index](const Sighting& seen) { self->count(index, seen); });
  context_.host.inspect(
      sides_[index].range, [then = std::move(then)](const host::ReadPermit& permit) mutable {
        if (!permit.status) return then(Sighting{permit.status});
        const auto reader = kv::reader_of(*permit.state_machine);
        then(Sighting{Status::ok(), reader->descriptor().pins, reader->saved_through()});
      });
}

void PinCheck::count(size_t index, const Sighting& seen) {
  if (!seen.status) return finish({StatusCode::kUnavailable, seen.status.message()});
  Side& side = sides_[index];
  if (side.is_counted && side.pins == seen.pins && side.saved_through == seen.saved_through) {
    return end_side(index);
  }
  side = {side.range, false, seen.pins, seen.saved_through};
  // Rows that no pin needs are about to be trimmed, and count for no limit.
  if (side.pins.empty() || !side.saved_through) return end_side(index);
  read_page(index, {});
}

void PinCheck::read_page(size_t index, std::string from) {
  using Page = Result<kv::HistoryPage>;
  auto then = context_.guard_posted<Page>(
      [self = shared_from_this(), index](const Page& page) { self->take_page(index, page); });
  host::NodeHost& host = context_.host;
  host.inspect(sides_[index].range, [&host, from = std::move(from), then = std::move(then)](
                                        const host::ReadPermit& permit) mutable {
    if (!permit.status) return then(Page(permit.status));
    // Clients of the frozen range may be waiting.
    host.pool().post(env::BlockingPool::Lane::kUrgent,
                     [reader = kv::reader_of(*permit.state_machine), from = std::move(from),
                      then = std::move(then)]() mutable { then(reader->inspect_history(from)); });
  });
}

void PinCheck::take_page(size_t index, const Result<kv::HistoryPage>& page) {
  if (!page) return finish({StatusCode::kUnavailable, page.status().message()});
  sides_[index].kept_bytes += page->kept_bytes;
  if (!page->next) return end_side(index);
  if (Status verdict = judge(index); !verdict) return finish(std::move(verdict));
  if (context_.now() >= deadline_) {
    return finish(refusal_for_history("their saved values could not be counted in time"));
  }
  read_page(index, *page->next);
}

Status PinCheck::judge(size_t through) const {
  uint64_t kept_bytes = 0;
  std::vector<kv::Pin> parts;
  for (size_t i = 0; i <= through; ++i) {
    kept_bytes += sides_[i].kept_bytes;
    parts.insert(parts.end(), sides_[i].pins.parts().begin(), sides_[i].pins.parts().end());
  }
  if (kv::merge_percent_of_history(kept_bytes, history_bytes_max_) > 100) {
    MR_COVERAGE("cluster: saved values keep ranges from merging");
    return refusal_for_history(
        "together they have saved more than a quarter of -history_max_mb for snapshots and feeds");
  }
  if (kv::merge_percent_of_pins(parts) > 100) {
    return refusal_for_history("together they have more snapshots and feeds than one range may");
  }
  return Status::ok();
}

void PinCheck::end_side(size_t index) {
  sides_[index].is_counted = true;
  Status verdict = judge(index);
  if (!verdict || index + 1 == sides_.size()) return finish(std::move(verdict));
  look_at(index + 1);
}

void PinCheck::finish(Status status) { std::exchange(done_, {})(std::move(status)); }

}  // namespace multiraft::cluster
