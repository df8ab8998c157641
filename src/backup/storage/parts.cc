#include "backup/storage/parts.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "backup/storage/names.h"
#include "base/assert.h"
#include "base/crc32c.h"

namespace multiraft::storage {
namespace {

constexpr std::string_view kIndexTitle = "multiraft parts ";
constexpr std::string_view kPartInfix = ".part-";
constexpr size_t kIndexBytesMax = 4096;
constexpr size_t kSkippedBytesMax = size_t{128} << 10;
constexpr uint64_t kPartsMax = uint64_t{1} << 20;

struct PartIndex {
  std::string tag;
  uint64_t bytes = 0;
  uint64_t part_bytes = 0;

  uint64_t parts() const { return bytes / part_bytes + (bytes % part_bytes == 0 ? 0 : 1); }
};

std::string part_name(const std::string& file, uint64_t number, const std::string& tag) {
  return absl::StrCat(file, std::string(kPartInfix), number, ".", tag);
}

struct PartName {
  std::string file;
  std::string tag;
};

std::optional<PartName> parse_part_name(const std::string& name) {
  const size_t infix = name.rfind(kPartInfix);
  if (infix == std::string::npos) return std::nullopt;
  const size_t digits = infix + kPartInfix.size();
  const size_t dot = name.find_first_not_of("0123456789", digits);
  if (dot == std::string::npos || dot == digits || name[dot] != '.') return std::nullopt;
  PartName part{name.substr(0, infix), name.substr(dot + 1)};
  if (!is_unique_tag(part.tag)) return std::nullopt;
  return part;
}

std::string with_checksum_line(const std::string& text) {
  return absl::StrCat(text, "crc32c ", absl::Hex(crc32c(text), absl::kZeroPad8), "\n");
}

std::string encode_index(const PartIndex& index) {
  return with_checksum_line(absl::StrCat(std::string(kIndexTitle), "1\ntag ", index.tag, "\nbytes ",
                                         index.bytes, "\npart_bytes ", index.part_bytes, "\n"));
}

Result<PartIndex> decode_index(const std::string& text, const std::string& path) {
  const Status damaged(StatusCode::kCorruption, path + ": the index of its parts is damaged");
  if (text != with_checksum_line(text.substr(0, text.rfind("crc32c ")))) return damaged;
  const std::vector<std::string> words = absl::StrSplit(text, absl::ByAnyChar(" \n"));
  if (words[2] != "1") {
    return Status(StatusCode::kUnsupported, path + ": a newer version of multiraft has written it");
  }
  PartIndex index;
  if (words.size() < 9 || !absl::SimpleAtoi(words[6], &index.bytes) ||
      !absl::SimpleAtoi(words[8], &index.part_bytes)) {
    return damaged;
  }
  index.tag = words[4];
  if (!is_unique_tag(index.tag) || index.part_bytes == 0 || index.parts() > kPartsMax ||
      encode_index(index) != text) {
    return damaged;
  }
  return index;
}

class PartWriter final : public FileWriter {
 public:
  PartWriter(Storage& inner, std::string name, std::unique_ptr<FileWriter> head, PartIndex index,
             bool splits)
      : inner_(inner),
        name_(std::move(name)),
        head_(std::move(head)),
        index_(std::move(index)),
        splits_(splits) {}
  ~PartWriter() override {
    // After a failure the storage is probably unreachable, and each removal would wait for it. The
    // parts are then listed as leftovers.
    if (is_finished_ || !failure_) return;
    while (parts_ > 0 && inner_.remove(part_name(name_, parts_, index_.tag))) --parts_;
  }

  Status append(std::string_view bytes) override {
    MR_ASSERT(!is_finished_);
    if (failure_) failure_ = write(bytes);
    return failure_;
  }

  Status finish() override {
    MR_ASSERT(!is_finished_);
    MR_RETURN_IF_ERROR(failure_);
    is_finished_ = true;
    // A file that begins like an index needs a real one, or it would be mistaken for one.
    if (parts_ > 0 || buffer_.starts_with(kIndexTitle)) {
      MR_RETURN_IF_ERROR(write_part());
      buffer_ = encode_index(index_);
    }
    return head_->finish_with(std::exchange(buffer_, {}));
  }

 private:
  Status write(std::string_view bytes) {
    if (!splits_ && !is_direct_ && parts_ == 0 && buffer_.size() < kIndexTitle.size()) {
      const size_t size = std::min(bytes.size(), kIndexTitle.size() - buffer_.size());
      buffer_.append(bytes.substr(0, size));
      bytes.remove_prefix(size);
      is_direct_ = !kIndexTitle.starts_with(buffer_);
      if (is_direct_) MR_RETURN_IF_ERROR(head_->append(std::exchange(buffer_, {})));
    }
    if (is_direct_) return head_->append(bytes);
    while (!bytes.empty()) {
      if (buffer_.size() == index_.part_bytes) MR_RETURN_IF_ERROR(write_part());
      const size_t size = std::min<size_t>(bytes.size(), index_.part_bytes - buffer_.size());
      // Doubling could otherwise allocate almost twice the size of a part.
      if (buffer_.size() + size > index_.part_bytes / 4) buffer_.reserve(index_.part_bytes);
      buffer_.append(bytes.substr(0, size));
      bytes.remove_prefix(size);
    }
    return Status::ok();
  }

  Status write_part() {
    if (parts_ == kPartsMax) {
      return {StatusCode::kTooLarge,
              absl::StrCat(inner_.describe(name_), " would have more than ", kPartsMax, " parts")};
    }
    MR_RETURN_IF_ERROR(write_small(inner_, part_name(name_, parts_ + 1, index_.tag), buffer_));
    ++parts_;
    index_.bytes += buffer_.size();
    buffer_.clear();
    return Status::ok();
  }

  Storage& inner_;
  const std::string name_;
  const std::unique_ptr<FileWriter> head_;
  PartIndex index_;
  const bool splits_;
  std::string buffer_;
  uint64_t parts_ = 0;
  bool is_direct_ = false;  ///< The content goes to `head_` without a buffer.
  bool is_finished_ = false;
  Status failure_;
};

class PartStorage final : public Storage {
 public:
  PartStorage(env::Environment& env, std::unique_ptr<Storage> inner, const PartOptions& options)
      : env_(env), inner_(std::move(inner)), options_(options) {}

  Result<std::unique_ptr<FileWriter>> create(const std::string& name) override {
    auto head = inner_->create(name);
    if (!head) return head.status();
    return std::unique_ptr<FileWriter>(std::make_unique<PartWriter>(
        *inner_, name, std::move(*head),
        PartIndex{unique_tag(env_.random_u64()), 0, options_.part_bytes}, options_.splits));
  }

  Status read(const std::string& name, ByteSink sink) override {
    const auto index = read_head(name, sink);
    if (!index) return index.status();
    const std::optional<PartIndex>& found = *index;
    for (uint64_t number = 1; found && number <= found->parts(); ++number) {
      MR_RETURN_IF_ERROR(read_part(name, *found, number, sink));
    }
    return Status::ok();
  }

  Result<Listing> list(const std::string& directory) override {
    auto listing = inner_->list(directory);
    if (!listing) return listing;
    std::vector<std::string> parts;
    std::map<std::string, std::set<std::string>> tags_of;
    std::erase_if(listing->files, [&](const std::string& name) {
      const std::optional<PartName> part = parse_part_name(name);
      if (!part) return false;
      parts.push_back(name);
      tags_of[part->file].insert(part->tag);
      return true;
    });
    // Only the tags that are in use remain. An index is read only if there is a choice, because a
    // listing would otherwise cost a request per large file.
    for (auto& [file, tags] : tags_of) {
      if (!std::ranges::binary_search(listing->files, file)) tags.clear();
      if (tags.size() < 2) continue;
      const auto index = index_of(join_names(directory, file));
      if (!index && is_unreadable(index.status())) continue;
      if (!index) return index.status();
      const std::optional<PartIndex>& found = *index;
      std::erase_if(tags, [&](const std::string& tag) { return !found || tag != found->tag; });
    }
    for (std::string& name : parts) {
      const std::optional<PartName> part = parse_part_name(name);
      if (part && !tags_of[part->file].contains(part->tag)) {
        listing->leftovers.push_back(std::move(name));
      }
    }
    return listing;
  }

  Status remove(const std::string& name) override {
    if (parse_part_name(name) || is_temporary_name(name)) return inner_->remove(name);
    const auto index = index_of(name);
    if (!index && !is_unreadable(index.status())) return index.status();
    // The index goes first, so that an interruption leaves no visible file with missing parts.
    MR_RETURN_IF_ERROR(inner_->remove(name));
    const std::optional<PartIndex> found = index ? *index : std::nullopt;
    for (uint64_t number = 1; found && number <= found->parts(); ++number) {
      MR_RETURN_IF_ERROR(inner_->remove(part_name(name, number, found->tag)));
    }
    return Status::ok();
  }

  Status remove_tree(const std::string& directory) override {
    return inner_->remove_tree(directory);
  }
  std::string describe(const std::string& name) const override { return inner_->describe(name); }

 private:
  static bool is_unreadable(const Status& status) {
    return status.code() == StatusCode::kCorruption || status.code() == StatusCode::kUnsupported;
  }

  /// Returns the index of a split file. The content of any other file goes to `sink`.
  Result<std::optional<PartIndex>> read_head(const std::string& name, ByteSink sink) {
    std::string head;
    bool is_content = false;
    MR_RETURN_IF_ERROR(inner_->read(name, [&](std::string_view bytes) -> Status {
      if (is_content) return sink(bytes);
      head.append(bytes);
      is_content = !head.starts_with(kIndexTitle) && !kIndexTitle.starts_with(head);
      if (is_content) return sink(std::exchange(head, {}));
      if (head.size() <= kIndexBytesMax) return Status::ok();
      return {StatusCode::kCorruption, describe(name) + ": the index of its parts is too large"};
    }));
    if (!head.starts_with(kIndexTitle)) {
      if (!head.empty()) MR_RETURN_IF_ERROR(sink(head));
      return std::optional<PartIndex>();
    }
    auto index = decode_index(head, describe(name));
    if (!index) return index.status();
    return std::optional(std::move(*index));
  }

  /// Empty if the file is not split or does not exist. Reads only the beginning of a file.
  Result<std::optional<PartIndex>> index_of(const std::string& name) {
    size_t skipped = 0;
    auto index = read_head(name, [&](std::string_view bytes) {
      // A small file is read to its end, because cancelling a download closes its connection.
      skipped += bytes.size();
      if (skipped <= kSkippedBytesMax) return Status::ok();
      return Status(StatusCode::kCancelled, "the content is not needed");
    });
    if (skipped == 0 && index.status().code() != StatusCode::kNotFound) return index;
    return std::optional<PartIndex>();
  }

  Status read_part(const std::string& name, const PartIndex& index, uint64_t number,
                   ByteSink sink) {
    const std::string part = part_name(name, number, index.tag);
    const uint64_t expected =
        std::min(index.part_bytes, index.bytes - (number - 1) * index.part_bytes);
    const Status wrong_size(
        StatusCode::kCorruption,
        absl::StrCat(describe(part), " is damaged: it should have ", expected, " bytes"));
    uint64_t size = 0;
    const Status status = inner_->read(part, [&](std::string_view bytes) {
      size += bytes.size();
      return size > expected ? wrong_size : sink(bytes);
    });
    if (status.code() == StatusCode::kNotFound && size == 0) {
      return {StatusCode::kCorruption,
              absl::StrCat(describe(part), " is missing: it is part ", number, " of ",
                           index.parts(), " of ", describe(name))};
    }
    return !status || size == expected ? status : wrong_size;
  }

  env::Environment& env_;
  const std::unique_ptr<Storage> inner_;
  const PartOptions options_;
};

}  // namespace

std::unique_ptr<Storage> with_parts(env::Environment& env, std::unique_ptr<Storage> inner,
                                    const PartOptions& options) {
  MR_ASSERT(options.part_bytes >= kIndexTitle.size());
  return std::make_unique<PartStorage>(env, std::move(inner), options);
}

}  // namespace multiraft::storage
