#include "continuous/verify.h"

#include <algorithm>
#include <set>
#include <utility>

#include "backup/source_check.h"
#include "backup/workers.h"
#include "continuous/change_set.h"

namespace multiraft::continuous {
namespace {

constexpr size_t kFilesVerifiedAtOnce = 8;

/// Each catalog reads the marked files.
constexpr size_t kMarksPerDirectoryMax = 64;

struct Finding {
  Status problem;
  std::string path;  ///< Empty if no single file is at fault.
};

class Verifier {
 public:
  Verifier(env::Environment& env, storage::Storage& storage, const backup::Progress& progress)
      : env_(env), storage_(storage), progress_(progress) {}

  Status check_archive(const std::string& directory, bool has_ranges) {
    const auto inner = storage::subdirectory(storage_, directory);
    const auto source = backup::open_archive(*inner);
    if (!source) return note(source.status());
    const std::vector<backup::ArchiveFile>& files = (*source)->archive().files;
    Status checked = (*source)->read_registry().status();
    if (checked) {
      checked = (has_ranges ? backup::check_source(env_, **source, progress_)
                            : backup::check_files(env_, **source, files, progress_))
                    .status();
    }
    if (checked || checked.code() == StatusCode::kUnavailable) return checked;
    // That check has stopped at the first fault. The catalog reports the files that are missing.
    bool is_explained = false;
    for (const backup::ArchiveFile& file : files) {
      const Status read = (*source)->read(file, nullptr).status();
      is_explained |= !read;
      if (read.code() == StatusCode::kNotFound) continue;
      MR_RETURN_IF_ERROR(note(read, directory + "/" + file.name));
    }
    return is_explained ? Status::ok() : note(checked);
  }

  Status check_segment(const Segment& segment) {
    struct Read {
      Result<ChangeFileHeader> header = ChangeFileHeader();
      uint64_t end = 0;
    };
    std::vector<Read> reads(segment.changes.size());
    backup::Meter meter(env_, progress_, "checking changes", "files", reads.size());
    const auto count = [&](std::string_view key, std::string_view row) {
      meter.add_bytes(key.size() + row.size());
      return Status::ok();
    };
    const auto count_span = [&](const backup::KeySpan& span) {
      return count(span.start, span.end);
    };
    const auto read = [&](size_t index) {
      auto& [header, end] = reads[index];
      header = read_change_file(storage_, segment.changes[index], count_span, count);
      if (header) end = position_checksum(std::exchange(header->position, {}));
      meter.add_done();
      return header.status().code() == StatusCode::kUnavailable ? header.status() : Status::ok();
    };
    MR_RETURN_IF_ERROR(backup::run_parallel(env_, kFilesVerifiedAtOnce, reads.size(), read));
    for (size_t i = 0; i < reads.size(); ++i) {
      MR_RETURN_IF_ERROR(note(reads[i].header.status(), segment.changes[i].path()));
      if (!reads[i].header || i >= segment.unbroken || (i > 0 && !reads[i - 1].header)) continue;
      const uint64_t from = i > 0 ? reads[i - 1].end : position_checksum(segment.start->position);
      MR_RETURN_IF_ERROR(
          note(check_link(storage_, *reads[i].header, from), segment.changes[i].path()));
    }
    return Status::ok();
  }

  std::vector<Finding> take_findings() { return std::exchange(findings_, {}); }

 private:
  Status note(const Status& status, std::string path = "") {
    if (status.code() == StatusCode::kUnavailable) return status;
    if (!status) findings_.push_back({status, std::move(path)});
    return Status::ok();
  }

  env::Environment& env_;
  storage::Storage& storage_;
  const backup::Progress& progress_;
  std::vector<Finding> findings_;
};

}  // namespace

Result<std::vector<Status>> verify(env::Environment& env, storage::Storage& storage,
                                   const Catalog& catalog, const backup::Progress& progress) {
  Verifier verifier(env, storage, progress);
  std::vector<std::pair<std::string, std::vector<Finding>>> found;
  const auto collect = [&](std::string directory) {
    std::vector<Finding> own = verifier.take_findings();
    if (!own.empty()) found.emplace_back(std::move(directory), std::move(own));
  };
  for (const auto& [id, base] : catalog.bases()) {
    if (base.state) MR_RETURN_IF_ERROR(verifier.check_archive(base_directory(id), true));
    collect(base_directory(id));
  }
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (groups.state) MR_RETURN_IF_ERROR(verifier.check_archive(groups_directory(id), false));
    collect(groups_directory(id));
  }
  for (const auto& [id, segment] : catalog.segments()) {
    if (segment.foundation) MR_RETURN_IF_ERROR(verifier.check_segment(segment));
    collect(segment_directory(id));
  }
  const auto identity = read_identity(storage);
  if (!identity && identity.status().code() != StatusCode::kCorruption) return identity.status();
  const bool has_identity = identity && *identity;
  if (found.empty() && catalog.problems().empty() && has_identity) return std::vector<Status>();

  // The follower's retention may have removed a directory since the catalog was loaded.
  const Result<Catalog> now = Catalog::load(storage);
  if (!now) return now.status();
  std::vector<Status> problems = now->problems();
  if (!has_identity) {
    problems.emplace_back(
        StatusCode::kCorruption,
        storage.describe(kIdentityFile) +
            " is missing or damaged, so health will not show this result. A "
            "restore does not need that file, and a backup agent writes it again");
  }
  const auto is_still_used = [&](const std::string& directory) {
    const RunId id = *RunId::parse(directory.substr(directory.find('/') + 1));
    if (directory == segment_directory(id)) {
      return now->segments().contains(id) && now->segments().at(id).foundation.is_ok();
    }
    const auto& archives = directory == base_directory(id) ? now->bases() : now->group_sets();
    return archives.contains(id) && archives.at(id).has_manifest;
  };
  for (const auto& [directory, own] : found) {
    if (!is_still_used(directory)) continue;
    size_t marks = 0;
    for (const Finding& finding : own) {
      const std::string& message = finding.problem.message();
      if (std::ranges::find(problems, message, &Status::message) != problems.end()) continue;
      problems.push_back(finding.problem);
      if (finding.path.empty() || finding.problem.code() == StatusCode::kUnsupported) continue;
      if (marks++ < kMarksPerDirectoryMax) mark_suspect(storage, finding.path);
    }
  }
  return problems;
}

bool needs_new_base(storage::Storage& storage, const Catalog& catalog,
                    const std::vector<Status>& problems) {
  const std::optional<Point> tip = catalog.tip();
  if (problems.empty() || !tip) return !problems.empty();
  if (!catalog.check_chain(*tip)) return !catalog.segments().at(tip->segment).lacks_any_base;
  const RestorePlan plan = catalog.plan_for(*tip, UINT64_MAX);
  std::set<std::string> needed = plan.archives();
  for (const Point& point : plan.changes) needed.insert(segment_directory(point.segment));
  return std::ranges::any_of(needed, [&](const std::string& directory) {
    return std::ranges::any_of(problems,
                               [name = storage.describe(directory)](const Status& problem) {
                                 return problem.message().find(name) != std::string::npos;
                               });
  });
}

}  // namespace multiraft::continuous
