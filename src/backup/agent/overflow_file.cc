#include "backup/agent/overflow_file.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <list>
#include <string>
#include <utility>

#include "base/limits.h"
#include "env/unnamed_file.h"

namespace multiraft::agent {
namespace {

constexpr const char* kOverflowDirectory = "overflow";
/// A storage can only read whole files, so an overflow file consists of many.
constexpr size_t kOverflowPartBytes = 2 * limits::kMiB;
/// A reader needs two parts while it is at their boundary.
constexpr size_t kCachedPartsMax = kOverflowReadersMax * 3 / 2;

class OverflowFile final : public env::AppendOnlyFile {
 public:
  OverflowFile(storage::Storage& storage, std::string directory, RetryRequest retry)
      : AppendOnlyFile(std::move(directory)), storage_(storage), retry_(std::move(retry)) {}
  /// If this fails, the next turn of an agent removes the parts.
  ~OverflowFile() override { (void)storage_.remove_tree(path()); }

  Result<size_t> read_at(uint64_t offset, std::span<char> buffer) override {
    size_t count = 0;
    while (count < buffer.size() && offset + count < parts_ * kOverflowPartBytes + tail_.size()) {
      const Result<std::string_view> part = load((offset + count) / kOverflowPartBytes);
      if (!part) return part.status();
      count += part->copy(buffer.data() + count, buffer.size() - count,
                          (offset + count) % kOverflowPartBytes);
    }
    return count;
  }

 private:
  struct Part {
    uint64_t number = 0;
    std::string bytes{};
  };

  std::string name_of(uint64_t part) const { return absl::StrCat(path(), "/", part); }

  Status append(uint64_t /*offset*/, std::span<const std::string_view> pieces) override {
    for (std::string_view piece : pieces) {
      while (!piece.empty()) {
        const size_t bytes = std::min(piece.size(), kOverflowPartBytes - tail_.size());
        tail_ += piece.substr(0, bytes);
        piece.remove_prefix(bytes);
        if (tail_.size() < kOverflowPartBytes) break;
        MR_RETURN_IF_ERROR(
            retry_([&] { return storage::write_small(storage_, name_of(parts_), tail_); }));
        ++parts_;
        tail_.clear();
      }
    }
    return Status::ok();
  }

  /// The result is valid until the next call.
  Result<std::string_view> load(uint64_t number) {
    if (number == parts_) return std::string_view(tail_);
    if (const auto found = std::ranges::find(cache_, number, &Part::number);
        found != cache_.end()) {
      cache_.splice(cache_.begin(), cache_, found);
      return std::string_view(found->bytes);
    }
    if (cache_.size() == kCachedPartsMax) cache_.pop_back();
    Result<std::string> bytes = std::string();
    MR_RETURN_IF_ERROR(retry_([&] {
      bytes = storage::read_small(storage_, name_of(number), kOverflowPartBytes);
      const StatusCode code = bytes.status().code();
      const bool is_final = code == StatusCode::kNotFound || code == StatusCode::kCorruption;
      return is_final ? Status::ok() : bytes.status();
    }));
    if (!bytes || bytes->size() != kOverflowPartBytes) {
      return Status(StatusCode::kIoError,
                    "the temporary file " + storage_.describe(name_of(number)) +
                        " was removed or damaged; start the agent again, which repeats the work");
    }
    cache_.push_front({number, std::move(*bytes)});
    return std::string_view(cache_.front().bytes);
  }

  storage::Storage& storage_;
  const RetryRequest retry_;
  uint64_t parts_ = 0;     ///< In the storage.
  std::string tail_;       ///< The bytes after them.
  std::list<Part> cache_;  ///< The most recently used one comes first.
};

}  // namespace

std::unique_ptr<env::File> create_overflow_file(env::Environment& env, storage::Storage& storage,
                                                RetryRequest retry) {
  return std::make_unique<OverflowFile>(
      storage, absl::StrCat(kOverflowDirectory, "/", absl::Hex(env.random_u64(), absl::kZeroPad16)),
      std::move(retry));
}

void remove_overflow_files(storage::Storage& storage) {
  const Result<storage::Listing> found = storage.list(kOverflowDirectory);
  if (found && !found->directories.empty()) (void)storage.remove_tree(kOverflowDirectory);
}

}  // namespace multiraft::agent
