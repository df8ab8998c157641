#include "backup/agent/scrub_progress.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/bytes.h"

namespace multiraft::agent {
namespace {

constexpr std::string_view kScrubMagic = "MRMTSCRB";
constexpr size_t kScrubFileBytesMax = 1'024;

std::string progress_path(const std::string& name) { return kVerificationDirectory + "/" + name; }

/// The files are named like the directories of a location. The result is sorted.
std::vector<RunId> progress_files(const storage::Listing& listing) {
  std::vector<RunId> files;
  for (const std::string& name : listing.files) {
    if (const std::optional<RunId> id = RunId::parse(name)) files.push_back(*id);
  }
  std::ranges::sort(files);
  return files;
}

}  // namespace

std::string encode(const ScrubProgress& progress) {
  return preamble(kScrubMagic) + encode_fields(progress.location_id, progress.complete.began_ms,
                                               progress.complete.bytes, progress.current.began_ms,
                                               progress.current.bytes, progress.directory,
                                               progress.directory.sequence, progress.files,
                                               progress.last, progress.last.sequence);
}

Result<ScrubProgress> decode_scrub_progress(std::string_view bytes) {
  MR_RETURN_IF_ERROR(check_preamble(bytes, kScrubMagic));
  ByteReader in(bytes.substr(kPreambleBytes));
  const auto pass = [&] {
    return ScrubProgress::Pass{in.number<uint64_t>(), in.number<uint64_t>()};
  };
  const auto id = [&] {
    return RunId{in.number<uint64_t>(), in.number<uint32_t>(), in.number<uint64_t>()};
  };
  ScrubProgress progress{std::string(in.sized()), pass(), pass(), id(),
                         in.number<uint64_t>(),   id()};
  if (in.complete()) return progress;
  return Status(StatusCode::kCorruption, "it is malformed");
}

Result<ScrubProgress> read_scrub_progress(storage::Storage& storage,
                                          const std::string& location_id) {
  const Result<storage::Listing> listing = storage.list(kVerificationDirectory);
  if (!listing) return listing.status();
  const std::vector<RunId> files = progress_files(*listing);
  const ScrubProgress none{location_id};
  if (files.empty()) return none;
  const Result<std::string> bytes =
      storage::read_small(storage, progress_path(files.back().text()), kScrubFileBytesMax);
  if (bytes.status().code() == StatusCode::kUnavailable) return bytes.status();
  if (!bytes) return none;
  const Result<ScrubProgress> progress = decode_scrub_progress(*bytes);
  return progress && progress->location_id == location_id ? *progress : none;
}

Status write_scrub_progress(storage::Storage& storage, const ScrubProgress& progress,
                            uint32_t nonce) {
  const Result<storage::Listing> listing = storage.list(kVerificationDirectory);
  if (!listing) return listing.status();
  const std::vector<RunId> files = progress_files(*listing);
  const RunId id{std::max(progress.current.began_ms, progress.complete.began_ms), nonce,
                 files.empty() ? 1 : files.back().sequence + 1};
  MR_RETURN_IF_ERROR(storage::write_small(storage, progress_path(id.text()), encode(progress)));
  // Write-once storage that protects one file also protects the later ones.
  for (const RunId& old : files) {
    if (!storage.remove(progress_path(old.text()))) break;
  }
  for (const std::string& name : listing->leftovers) (void)storage.remove(progress_path(name));
  return Status::ok();
}

}  // namespace multiraft::agent
