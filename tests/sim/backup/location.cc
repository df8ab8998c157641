#include "location.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "backup/storage/names.h"

namespace multiraft::backup_sim {
namespace {

/// A real storage retries for a while before it reports an outage.
constexpr int64_t kOutagePatienceNs = 20 * kSecond;

class SimStorage final : public storage::Storage {
 public:
  SimStorage(Location& location, Process& process, int64_t read_ns)
      : location_(location), process_(process), read_ns_(read_ns) {}

  Result<std::unique_ptr<storage::FileWriter>> create(const std::string& name) override {
    MR_RETURN_IF_ERROR(storage::check_name(name));
    return std::unique_ptr<storage::FileWriter>(std::make_unique<Writer>(*this, name));
  }

  Status read(const std::string& name, storage::ByteSink sink) override {
    if (read_ns_ > 0 && has_written_) MR_RETURN_IF_ERROR(process_.sleep(read_ns_));
    MR_RETURN_IF_ERROR(travel(name));
    const auto found = files().find(name);
    if (found == files().end()) return error(StatusCode::kNotFound, name, "does not exist");
    const StoredFile file = found->second;
    return file.bytes->empty() ? Status::ok() : sink(*file.bytes);
  }

  Result<storage::Listing> list(const std::string& directory) override {
    MR_RETURN_IF_ERROR(travel(directory));
    const std::string prefix = directory.empty() ? "" : directory + "/";
    storage::Listing listing;
    for (auto at = files().lower_bound(prefix);
         at != files().end() && at->first.starts_with(prefix);) {
      const size_t slash = at->first.find('/', prefix.size());
      std::string name = at->first.substr(prefix.size(), slash - prefix.size());
      const bool is_file = slash == std::string::npos;
      at = is_file ? std::next(at) : files().lower_bound(prefix + name + char{'/' + 1});
      (is_file ? listing.files : listing.directories).push_back(std::move(name));
    }
    std::ranges::sort(listing.directories);
    return listing;
  }

  Status remove(const std::string& name) override {
    MR_RETURN_IF_ERROR(travel(name));
    if (location_.forbids_deletion) {
      return error(StatusCode::kInvalidArgument, name, "cannot be deleted: access is denied");
    }
    if (!files().contains(name)) return Status::ok();
    return change("removes", name, [&] { files().erase(name); });
  }

  Status remove_tree(const std::string& directory) override {
    MR_RETURN_IF_ERROR(travel(directory));
    std::vector<std::string> names;
    for (auto at = files().lower_bound(directory + "/");
         at != files().end() && at->first.starts_with(directory + "/"); ++at) {
      names.push_back(at->first);
    }
    while (!names.empty()) {
      std::swap(names[location_.random.below(names.size())], names.back());
      MR_RETURN_IF_ERROR(remove(names.back()));
      names.pop_back();
    }
    return Status::ok();
  }

  std::string describe(const std::string& name) const override {
    return storage::join_names(location_.url, name);
  }

 private:
  class Writer final : public storage::FileWriter {
   public:
    Writer(SimStorage& storage, std::string name) : storage_(storage), name_(std::move(name)) {}
    Status append(std::string_view bytes) override {
      bytes_ += bytes;
      return Status::ok();
    }
    Status finish() override { return storage_.store(name_, bytes_); }

   private:
    SimStorage& storage_;
    const std::string name_;
    std::string bytes_;
  };

  std::map<std::string, StoredFile>& files() const {
    return location_.below_mount ? *location_.below_mount : location_.files;
  }

  Status error(StatusCode code, const std::string& name, const char* text) const {
    return {code, describe(name) + ": it " + text};
  }

  /// The way of a request or of its response.
  Status travel(const std::string& name) {
    if (location_.latency_ns_max == 0) return Status::ok();
    const bool is_reached = process_.machine().reaches_storage;
    MR_RETURN_IF_ERROR(process_.sleep(
        is_reached ? random_ns(location_.random, 1, location_.latency_ns_max) : kOutagePatienceNs));
    if (is_reached && !location_.random.chance(location_.failure_chance)) return Status::ok();
    process_.has_met_storage_failure = true;
    return error(StatusCode::kUnavailable, name, "cannot be reached");
  }

  Status store(const std::string& name, const std::string& bytes) {
    if (!process_.machine().may_write_to_storage) {
      return error(StatusCode::kInvalidArgument, name, "cannot be written: access is denied");
    }
    const bool is_range = name.find("/range-") != std::string::npos;
    for (int64_t spent_ns = 0; is_range && spent_ns < location_.range_upload_ns;
         spent_ns += 10 * kSecond) {
      MR_RETURN_IF_ERROR(process_.sleep(10 * kSecond));
    }
    MR_RETURN_IF_ERROR(travel(name));
    const bool is_full = location_.capacity_bytes != UINT64_MAX &&
                         location_.used_bytes() + bytes.size() > location_.capacity_bytes;
    if (is_full || (is_range && !location_.has_room_for_ranges)) {
      return error(StatusCode::kNoSpace, name, "cannot be written: no space is left");
    }
    has_written_ = true;
    return change("writes", name, [&] {
      files()[name] = {std::make_shared<const std::string>(bytes), process_.scheduler().now_ns()};
    });
  }

  Status change(const char* verb, const std::string& name, absl::FunctionRef<void()> apply) {
    if (location_.around_change) location_.around_change(process_);
    MR_RETURN_IF_ERROR(process_.check_alive());
    apply();
    if (location_.on_change) location_.on_change(process_, verb, name);
    if (location_.around_change) location_.around_change(process_);
    return travel(name);
  }

  Location& location_;
  Process& process_;
  const int64_t read_ns_;
  bool has_written_ = false;
};

}  // namespace

void StoredFile::corrupt(Prng& random) {
  if (std::exchange(is_corrupt, true)) return;
  std::string flipped = *bytes;
  char& byte = flipped[random.below(flipped.size())];
  byte = static_cast<char>(byte ^ (1 << random.below(8)));
  bytes = std::make_shared<const std::string>(std::move(flipped));
}

uint64_t Location::used_bytes() const {
  uint64_t bytes = 0;
  for (const auto& [name, file] : files) bytes += file.bytes->size();
  return bytes;
}

std::unique_ptr<storage::Storage> open_unpacked(Location& location, Process& process,
                                                int64_t read_ns) {
  return std::make_unique<SimStorage>(location, process, read_ns);
}

std::unique_ptr<storage::Storage> open_location(Location& location, Process& process) {
  storage::Packing packing;
  if (location.is_encrypted) packing.key = kLocationKey;
  return storage::with_packing(process, open_unpacked(location, process), packing);
}

}  // namespace multiraft::backup_sim
