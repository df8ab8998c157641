#include "backup/agent/shared_bases.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <utility>

#include "backup/save.h"

namespace multiraft::agent {
namespace {

std::string requests_name() { return std::string(backup::kPiecesDirectory) + "/REQUESTS"; }

uint64_t read_served_requests(storage::Storage& base) {
  constexpr size_t kNumberBytesMax = 20;
  const Result<std::string> text = storage::read_small(base, requests_name(), kNumberBytesMax);
  uint64_t requests = 0;
  return text && absl::SimpleAtoi(*text, &requests) ? requests : 0;
}

}  // namespace

void note_served_requests(storage::Storage& base, uint64_t requests) {
  if (requests > 0) (void)storage::write_small(base, requests_name(), std::to_string(requests));
}

std::optional<UnfinishedBase> find_unfinished_base(storage::Storage& location,
                                                   const Catalog& catalog, const Point& tip) {
  for (Point at = tip;;) {
    const auto found = catalog.segments().find(at.segment);
    if (found == catalog.segments().end()) return std::nullopt;
    const Segment& segment = found->second;
    if (!segment.start || at.number > segment.unbroken) return std::nullopt;
    if (const std::optional<RunId>& id = segment.start->base) {
      const auto base = catalog.bases().find(*id);
      if (base == catalog.bases().end() || base->second.has_manifest || segment.is_marked_saved) {
        return std::nullopt;
      }
      const auto directory = storage::subdirectory(location, base_directory(*id));
      Result<backup::PiecePlan> plan = backup::PieceFiles(*directory).read_plan();
      if (!plan) return std::nullopt;
      return UnfinishedBase{*id, at.segment, std::move(*plan), read_served_requests(*directory)};
    }
    if (!segment.start->previous || !(segment.start->previous->segment < at.segment)) {
      return std::nullopt;
    }
    at = *segment.start->previous;
  }
}

void BaseHelper::help() {
  const Result<storage::Listing> listing = location_.list(kBasesDirectory);
  std::optional<RunId> newest;
  for (size_t i = 0; listing && i < listing->directories.size(); ++i) {
    newest = std::max(newest, RunId::parse(listing->directories[i]));
  }
  if (!newest || base_directory(*newest) == last_base_) return;
  const auto directory = storage::subdirectory(location_, base_directory(*newest));
  Result<backup::PiecePlan> plan = backup::PieceFiles(*directory).read_plan();
  if (!plan) return;
  backup::Saver::Options saving;
  saving.parallel = options_.parallel;
  saving.temporary_directory = options_.temporary_directory;
  const Result<uint64_t> ranges =
      backup::Saver(clients_, *directory, std::move(saving)).join(std::move(*plan));
  // The active agent saves whatever is left, and reports its own failures.
  if (ranges.status().code() == StatusCode::kUnavailable) return;
  last_base_ = base_directory(*newest);
  if (ranges && *ranges > 0) {
    options_.log("saved " + std::to_string(*ranges) + " ranges of the base " +
                 directory->describe(""));
  }
}

}  // namespace multiraft::agent
