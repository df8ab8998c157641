#include "backup/agent/verify.h"

#include <algorithm>
#include <set>
#include <utility>

#include "backup/agent/change_set.h"
#include "backup/source_check.h"
#include "backup/workers.h"

namespace multiraft::agent {
namespace {

constexpr size_t kFilesVerifiedAtOnce = 8;

/// Each catalog reads the marked files.
constexpr size_t kMarksPerDirectoryMax = 64;

RunId id_of_directory(const std::string& directory) {
  return *RunId::parse(directory.substr(directory.find('/') + 1));
}

/// Says nothing about the file that was being read.
bool is_interruption(const Status& status) {
  return status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kCancelled;
}

Result<std::optional<Finding>> as_finding(const Status& error, const std::string& directory,
                                          std::string path) {
  if (is_interruption(error) || error.code() == StatusCode::kUnsupported) return error;
  return std::optional(Finding{error, directory, std::move(path)});
}

/// Damage cannot keep the ranges from covering the keyspace without also changing a checksum, so
/// this needs to know nothing about the skipped files.
Result<std::optional<Finding>> verify_archive(storage::Storage& storage, const SavedArchive& saved,
                                              const std::string& directory, uint64_t skipped,
                                              absl::FunctionRef<Status(uint64_t)> on_intact) {
  const auto inner = storage::subdirectory(storage, directory);
  const auto source = backup::open_archive(*inner);
  if (!source) {
    return as_finding(source.status(), directory, directory + "/" + std::string(backup::kListName));
  }
  const std::vector<backup::ArchiveFile>& files = (*source)->archive().files;
  for (uint64_t i = skipped; i < files.size(); ++i) {
    const backup::ArchiveFile& file = files[i];
    const bool is_lost = file.is_registry()
                             ? saved.lacks_registry
                             : file.name.starts_with("group-") && !saved.losses.empty() &&
                                   std::ranges::count(saved.groups, file) == 0;
    const Status read = is_lost ? Status::ok() : (*source)->read(file, nullptr).status();
    if (!read) return as_finding(read, directory, directory + "/" + file.name);
    MR_RETURN_IF_ERROR(on_intact(i + 1));
  }
  return std::optional<Finding>();
}

Result<std::optional<Finding>> verify_segment(storage::Storage& storage, const Segment& segment,
                                              const std::string& directory, uint64_t skipped,
                                              absl::FunctionRef<Status(uint64_t)> on_intact) {
  if (skipped >= segment.unbroken) return std::optional<Finding>();
  uint64_t position = position_checksum(segment.start->position);
  // The last of the skipped files tells where the next one must begin.
  for (uint64_t i = std::max<uint64_t>(skipped, 1) - 1; i < segment.unbroken; ++i) {
    const Result<ChangeFileHeader> header = check_change_file(storage, segment.changes[i]);
    Status read = header.status();
    if (read && i >= skipped) read = check_link(storage, *header, position);
    if (!read) return as_finding(read, directory, segment.changes[i].path());
    position = header->until();
    MR_RETURN_IF_ERROR(on_intact(i + 1));
  }
  return std::optional<Finding>();
}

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
    const auto count_span = [&](const KeySpan& span) { return count(span.start, span.end); };
    const auto read = [&](size_t index) {
      auto& [header, end] = reads[index];
      header = read_change_file(storage_, segment.changes[index], count_span, count);
      if (header) end = std::exchange(*header, {header->point, header->from}).until();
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
    if (is_interruption(status)) return status;
    if (!status) findings_.push_back({status, "", std::move(path)});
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
  std::vector<Finding> found;
  const auto collect = [&](const std::string& directory) {
    for (Finding& finding : verifier.take_findings()) {
      finding.directory = directory;
      found.push_back(std::move(finding));
    }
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
  if (found.empty() && catalog.problems().empty()) {
    const auto identity = read_identity(storage);
    if (identity && *identity) return std::vector<Status>();
  }
  return settle_findings(env, storage, found);
}

std::map<RunId, std::string> directories_to_verify(const Catalog& catalog) {
  std::map<RunId, std::string> directories;
  for (const auto& [id, base] : catalog.bases()) {
    if (base.state) directories[id] = base_directory(id);
  }
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (groups.state) directories[id] = groups_directory(id);
  }
  for (const auto& [id, segment] : catalog.segments()) {
    if (segment.foundation) directories[id] = segment_directory(id);
  }
  return directories;
}

Result<std::optional<Finding>> verify_directory(storage::Storage& storage, const Catalog& catalog,
                                                const std::string& directory, uint64_t skipped,
                                                absl::FunctionRef<Status(uint64_t)> on_intact) {
  const RunId id = id_of_directory(directory);
  if (directory == segment_directory(id)) {
    return verify_segment(storage, catalog.segments().at(id), directory, skipped, on_intact);
  }
  const auto& archives = directory == base_directory(id) ? catalog.bases() : catalog.group_sets();
  return verify_archive(storage, archives.at(id), directory, skipped, on_intact);
}

Result<std::vector<Status>> settle_findings(env::Environment& env, storage::Storage& storage,
                                            const std::vector<Finding>& findings) {
  const auto identity = read_identity(storage);
  if (!identity && identity.status().code() != StatusCode::kCorruption) return identity.status();
  const bool has_identity = identity && *identity;
  // The agent's retention may have removed a directory since the files were read, or may be
  // removing one while they are listed.
  Result<Catalog> now = Catalog::load(storage, {}, &env);
  if (now && !now->problems().empty()) now = Catalog::load(storage, {}, &env);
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
    const RunId id = id_of_directory(directory);
    if (directory == segment_directory(id)) {
      return now->segments().contains(id) && now->segments().at(id).foundation.is_ok();
    }
    const auto& archives = directory == base_directory(id) ? now->bases() : now->group_sets();
    return archives.contains(id) && archives.at(id).has_manifest;
  };
  std::map<std::string, size_t> marks;
  for (const Finding& finding : findings) {
    if (!is_still_used(finding.directory)) continue;
    const std::string& message = finding.problem.message();
    if (std::ranges::find(problems, message, &Status::message) != problems.end()) continue;
    problems.push_back(finding.problem);
    if (finding.path.empty() || finding.problem.code() == StatusCode::kUnsupported) continue;
    if (marks[finding.directory]++ < kMarksPerDirectoryMax) mark_suspect(storage, finding.path);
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

}  // namespace multiraft::agent
