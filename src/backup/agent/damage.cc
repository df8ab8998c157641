#include "backup/agent/damage.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "backup/agent/catalog.h"
#include "backup/agent/point_choice.h"
#include "backup/agent/record.h"

namespace multiraft::agent {
namespace {

struct NamedFile {
  std::string kind;
  RunId id;
  std::string name;

  std::string directory() const { return kind + "/" + id.text(); }
  std::string path() const { return directory() + "/" + name; }
  /// The first damaged change file ends a segment, and any damaged range a base.
  bool covers(const NamedFile& later) const {
    if (kind != later.kind || id != later.id) return false;
    if (kind == kChangesDirectory) return Point::parse(id, name).has_value();
    return name == later.name || (name.starts_with("range-") && later.name.starts_with("range-"));
  }
};

std::vector<NamedFile> files_in(const std::string& message) {
  const std::vector<std::string> words = absl::StrSplit(message, absl::ByAnyChar("/:,; "));
  std::vector<NamedFile> files;
  for (size_t i = 2; i < words.size(); ++i) {
    const std::string& kind = words[i - 2];
    if (kind != kChangesDirectory && kind != kBasesDirectory && kind != kGroupsDirectory) continue;
    if (const auto id = RunId::parse(words[i - 1])) files.push_back({kind, *id, words[i]});
  }
  return files;
}

/// True if the file exists and has no mark.
Result<bool> lacks_mark(storage::Storage& storage, const NamedFile& file) {
  const Result<storage::Listing> listing = storage.list(file.directory());
  if (!listing) return listing.status();
  return std::ranges::binary_search(listing->files, file.name) &&
         !std::ranges::binary_search(listing->files, file.name + kSuspectSuffix);
}

/// True if this call has added the mark.
bool add_mark(storage::Storage& storage, const NamedFile& file) {
  const Result<bool> is_needed = lacks_mark(storage, file);
  return is_needed && *is_needed &&
         storage::write_small(storage, file.path() + kSuspectSuffix, "").is_ok();
}

/// The files whose marks show a catalog all of `problems`, from the newest directory to the oldest.
std::vector<NamedFile> decisive_files(const std::vector<Status>& problems) {
  std::vector<NamedFile> all;
  for (const Status& problem : problems) {
    for (NamedFile& file : files_in(problem.message())) all.push_back(std::move(file));
  }
  std::ranges::sort(all, [](const NamedFile& a, const NamedFile& b) {
    return std::tie(b.id, a.name) < std::tie(a.id, b.name);
  });
  std::vector<NamedFile> files;
  for (NamedFile& file : all) {
    if (files.empty() || !files.back().covers(file)) files.push_back(std::move(file));
  }
  return files;
}

}  // namespace

std::set<std::string> named_files(const std::vector<Status>& problems) {
  std::set<std::string> paths;
  for (const NamedFile& file : decisive_files(problems)) paths.insert(file.path());
  return paths;
}

DamageSummary summarize_damage(storage::Storage& storage, const std::vector<Status>& problems) {
  // The client stops where a character of four bytes may no longer fit.
  constexpr size_t kBytesMax = kReportedMessageBytesMax - 4;
  if (problems.empty()) return {};
  // The order of the problems depends on which files have marks already.
  const std::string& example = std::ranges::max_element(problems, {}, &Status::message)->message();
  const std::string count = std::to_string(problems.size()) + " faults, such as: ";
  DamageSummary summary{((problems.size() > 1 ? count : "") + example).substr(0, kBytesMax / 2)};
  std::vector<NamedFile> files = decisive_files(problems);
  const std::set<std::string> named = named_files({{StatusCode::kCorruption, summary.text}});
  std::erase_if(files, [&](const NamedFile& file) { return named.contains(file.path()); });
  const auto entry = [](const NamedFile& file) { return "; also " + file.path(); };
  size_t bytes = summary.text.size();
  for (const NamedFile& file : files) bytes += entry(file).size();
  for (const NamedFile& file : files) {
    if (bytes > kBytesMax) {
      const Result<bool> is_needed = lacks_mark(storage, file);
      if (is_needed && !*is_needed) continue;
    }
    summary.is_complete = summary.text.size() + entry(file).size() <= kBytesMax;
    if (!summary.is_complete) break;
    summary.text += entry(file);
  }
  return summary;
}

void mark_named_files(storage::Storage& storage, const std::string& summary) {
  for (const NamedFile& file : files_in(summary)) add_mark(storage, file);
}

Status note_damage(storage::Storage& storage, const Point& point, const Status& error) {
  if (error.code() != StatusCode::kCorruption && error.code() != StatusCode::kIoError) return error;
  const std::vector<NamedFile> files = files_in(error.message());
  if (files.empty()) return error;
  const NamedFile& file = files.front();
  // The error may also be that of the rows' receiver, so the catalog reads the file again.
  Result<Catalog> catalog = Catalog::load(storage, {file.path()});
  if (!catalog || !catalog->segments().contains(point.segment) ||
      !named_files(catalog->problems()).contains(file.path())) {
    return error;
  }
  (void)catalog->select(catalog->segments().at(point.segment).history);
  // Only with a new mark does the next attempt lead past a damaged base or copy.
  const bool is_avoided = add_mark(storage, file) || file.kind == kChangesDirectory;
  std::optional<Point> intact;
  for (const Point& each : catalog->restore_points()) {
    if (catalog->is_before(point, each)) break;
    if (is_avoided || each.time_ms < file.id.time_ms) intact = each;
  }
  std::string advice = "No earlier restore point can do without this file";
  if (intact == point) {
    advice = "Run the command again, which then takes earlier files in place of this one";
  } else if (intact) {
    advice = "The last intact restore point before it is --at " + moment_text(*catalog, *intact);
  }
  return {error.code(), error.message() + ". " + advice +
                            ". Run backup verify with the saved cluster's --endpoints to find all "
                            "damage and report it to health"};
}

}  // namespace multiraft::agent
