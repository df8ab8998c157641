#include "backup/archive.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <ranges>
#include <vector>

#include "base/crc32c.h"
#include "base/limits.h"

namespace multiraft::backup {
namespace {

constexpr std::string_view kTitle = "multiraft backup ";
constexpr std::string_view kPlainVersion = "1";
constexpr std::string_view kPackedVersion = "2";
/// Makes 0.5.0 report a newer version instead of a bad name.
constexpr std::string_view kSuffixesVersion = "3";
/// Programs that do not know partial backups must not take one for a whole one.
constexpr std::string_view kPartialSuffix = " partial";
/// Makes 0.5.0 report a newer version instead of an unknown line.
constexpr std::string_view kEpochSuffix = " epoch";

Status corrupt(const std::string& what) { return {StatusCode::kCorruption, what}; }

std::string checksum_line(std::string_view text) {
  return absl::StrCat("crc32c ", absl::Hex(crc32c(text), absl::kZeroPad8), "\n");
}

/// The words of a line, with one blank between.
class Words {
 public:
  explicit Words(std::string_view line) : left_(line) {}
  std::string_view next() {
    const size_t end = std::min(left_.find(' '), left_.size());
    const std::string_view word = left_.substr(0, end);
    left_.remove_prefix(std::min(end + 1, left_.size()));
    failed_ |= word.empty();
    return word;
  }
  uint64_t number(uint64_t max = UINT64_MAX) {
    const std::string_view word = next();
    uint64_t value = 0;
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), value);
    failed_ |= error != std::errc() || end != word.data() + word.size() || value > max;
    return value;
  }
  bool complete() const { return !failed_ && left_.empty(); }

 private:
  std::string_view left_;
  bool failed_ = false;
};

std::vector<std::string_view> words_of(std::string_view file_name) {
  return std::ranges::to<std::vector<std::string_view>>(
      file_name | std::views::split('-') |
      std::views::transform([](auto word) { return std::string_view(word); }));
}

/// The words in the name of such a file, without the suffix of a writer. 0 for an unknown kind.
size_t usual_words_of(std::string_view kind) {
  if (kind == kRegistryFile) return 1;
  return kind == "group" || kind == "range" ? 2 : 0;
}

std::string_view version_of(const Archive& archive) {
  if (!archive.is_packed) return kPlainVersion;
  return std::ranges::any_of(archive.files, has_writer_suffix, &ArchiveFile::name)
             ? kSuffixesVersion
             : kPackedVersion;
}

}  // namespace

bool is_epoch(std::string_view text) {
  const size_t dash = text.find_first_not_of("0123456789");
  if (dash == std::string_view::npos) return text == kFirstEpoch;
  return dash > 0 && dash <= 10 && text[dash] == '-' && text.size() == dash + 9 &&
         text.find_first_not_of("0123456789abcdef", dash + 1) == std::string_view::npos;
}

bool is_file_name(std::string_view name) {
  const std::vector<std::string_view> words = words_of(name);
  const size_t usual = words.empty() ? 0 : usual_words_of(words.front());
  const auto is_number = [](std::string_view word) {
    return !word.empty() && word.find_first_not_of("0123456789") == std::string_view::npos;
  };
  return usual > 0 && (words.size() == usual || words.size() == usual + 1) &&
         std::ranges::all_of(words | std::views::drop(1), is_number);
}

bool has_writer_suffix(std::string_view file_name) {
  const std::vector<std::string_view> words = words_of(file_name);
  return is_file_name(file_name) && words.size() > usual_words_of(words.front());
}

std::string encode(const Archive& archive) {
  std::string text = std::string(kTitle);
  text.append(version_of(archive));
  text.append(archive.epoch.empty() ? "" : kEpochSuffix);
  text.append(archive.is_partial() ? kPartialSuffix : "").append("\n");
  text += "cluster " + to_string(archive.cluster) + "\n";
  if (!archive.epoch.empty()) text += "epoch " + archive.epoch + "\n";
  text += "taken " + std::to_string(archive.taken_ms) + "\n";
  if (archive.is_packed && archive.snapshot_ms != 0) {
    text += "snapshot " + std::to_string(archive.snapshot_ms) + "\n";
  }
  for (const ArchiveFile& file : archive.files) {
    text += "file " + file.name + " " + to_string(file.group) + " " + std::to_string(file.bytes) +
            " " + to_string(file.revision);
    if (archive.is_packed && file.checksum) text += " " + std::to_string(*file.checksum);
    text += "\n";
  }
  for (const GroupId group : archive.missing) text += "missing " + to_string(group) + "\n";
  for (const GroupId range : archive.undecided) text += "undecided " + to_string(range) + "\n";
  for (const UnchangedGroup& same : archive.unchanged) {
    text += "unchanged " + to_string(same.group) + " " + to_string(same.revision) + "\n";
  }
  return text + checksum_line(text);
}

Result<Archive> decode_archive(std::string_view text) {
  if (!text.starts_with(kTitle)) return corrupt("offset 0: this is not the file list of a backup");
  const size_t end_of_title = std::min(text.find('\n'), text.size());
  std::string_view version = text.substr(kTitle.size(), end_of_title - kTitle.size());
  const size_t last = text.rfind('\n', text.size() - 2);
  if (last == std::string_view::npos ||
      text.substr(last + 1) != checksum_line(text.substr(0, last + 1))) {
    return corrupt("offset 0: the list fails its checksum");
  }
  if (version.ends_with(kPartialSuffix)) version.remove_suffix(kPartialSuffix.size());
  const bool has_epoch = version.ends_with(kEpochSuffix);
  if (has_epoch) version.remove_suffix(kEpochSuffix.size());
  if (version != kPlainVersion && version != kPackedVersion && version != kSuffixesVersion) {
    return Status(StatusCode::kUnsupported, "offset " + std::to_string(kTitle.size()) +
                                                ": a newer version of multiraft has written it");
  }
  Archive archive;
  archive.is_packed = version != kPlainVersion;
  size_t at = end_of_title + 1;
  while (at <= last) {
    const size_t end = text.find('\n', at);
    Words words(text.substr(at, end - at));
    const std::string_view kind = words.next();
    if (kind == "cluster") {
      archive.cluster = ClusterId(words.number());
    } else if (kind == "epoch" && has_epoch) {
      archive.epoch = words.next();
    } else if (kind == "taken") {
      archive.taken_ms = words.number();
    } else if (kind == "snapshot" && archive.is_packed) {
      archive.snapshot_ms = words.number();
    } else if (kind == "missing") {
      archive.missing.emplace_back(words.number());
    } else if (kind == "undecided") {
      archive.undecided.emplace_back(words.number());
    } else if (kind == "unchanged") {
      const GroupId group(words.number());
      archive.unchanged.push_back({group, kv::Revision(words.number())});
    } else if (kind == "file") {
      ArchiveFile file;
      file.name = words.next();
      file.group = GroupId(words.number());
      file.bytes = words.number();
      file.revision = kv::Revision(words.number());
      if (archive.is_packed && !words.complete()) {
        file.checksum = static_cast<uint32_t>(words.number(UINT32_MAX));
      }
      if (!is_file_name(file.name)) return corrupt("offset " + std::to_string(at) + ": a bad name");
      archive.files.push_back(std::move(file));
    } else {
      return corrupt("offset " + std::to_string(at) + ": an unknown line");
    }
    if (!words.complete()) return corrupt("offset " + std::to_string(at) + ": a malformed line");
    at = end + 1;
  }
  if (has_epoch && !is_epoch(archive.epoch))
    return corrupt("offset 0: the list has no valid epoch");
  return archive;
}

Result<Archive> read_archive(storage::Storage& storage) {
  // A line per group, of which there are at most 100,000.
  constexpr size_t kListBytesMax = 64 * limits::kMiB;
  const std::string name(kListName);
  const Result<std::string> text = storage::read_small(storage, name, kListBytesMax);
  if (text.status().code() == StatusCode::kNotFound) {
    const std::string place = storage.describe("");
    const char* const advice = place.starts_with("s3://")
                                   ? ". If it was deleted in a bucket with versioning, give an "
                                     "earlier time with --s3-as-of"
                                   : "";
    return Status(StatusCode::kNotFound,
                  place + " holds no backup, or one that was interrupted: there is no " + name +
                      " in it" + advice);
  }
  if (!text) return text.status();
  auto archive = decode_archive(*text);
  if (archive) return archive;
  return Status(archive.status().code(),
                storage.describe(name) + ": " + archive.status().message());
}

}  // namespace multiraft::backup
