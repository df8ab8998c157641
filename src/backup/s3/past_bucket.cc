#include "backup/s3/past_bucket.h"

#include <optional>
#include <set>
#include <utility>

#include "backup/s3/listing.h"
#include "backup/s3/versions.h"
#include "backup/storage/names.h"
#include "base/mutex.h"

namespace multiraft::s3 {
namespace {

constexpr size_t kVersionPagesMax = 100'000;
constexpr size_t kChosenVersionsBytesMax = size_t{256} << 20;

class PastBucket final : public storage::Storage {
 public:
  PastBucket(std::unique_ptr<Client> client, int64_t time_ns)
      : client_(std::move(client)), time_ns_(time_ns) {}

  Result<std::unique_ptr<storage::FileWriter>> create(const std::string& name) override {
    return refuse_change(name);
  }
  Status remove(const std::string& name) override { return refuse_change(name); }
  Status remove_tree(const std::string& directory) override { return refuse_change(directory); }

  Status read(const std::string& name, storage::ByteSink sink) override {
    MR_RETURN_IF_ERROR(storage::check_name(name));
    const Result<const VersionIds*> ids = versions();
    if (!ids) return ids.status();
    const auto found = (*ids)->find(client_->address().key_of(name));
    if (found == (*ids)->end()) {
      return {StatusCode::kNotFound,
              "cannot read " + describe(name) + ": there was no such object at that time"};
    }
    return client_->get(found->first, sink, found->second);
  }

  Result<storage::Listing> list(const std::string& directory) override {
    if (!directory.empty()) MR_RETURN_IF_ERROR(storage::check_name(directory));
    const Result<const VersionIds*> ids = versions();
    if (!ids) return ids.status();
    const std::string prefix = client_->address().prefix_of(directory);
    std::set<std::string> names;
    for (auto at = (*ids)->lower_bound(prefix);
         at != (*ids)->end() && at->first.starts_with(prefix); ++at) {
      const size_t slash = at->first.find('/', prefix.size());
      const size_t end = slash == std::string::npos ? at->first.size() : slash + 1;
      names.insert(at->first.substr(prefix.size(), end - prefix.size()));
    }
    return listing_of(names);
  }

  std::string describe(const std::string& name) const override {
    return client_->describe(client_->address().key_of(name));
  }

 private:
  Status refuse_change(const std::string& name) const {
    return {StatusCode::kIoError,
            "cannot change " + describe(name) + ", because --s3-as-of only reads the bucket"};
  }

  /// The result never changes once it exists, so it may be used without the lock.
  Result<const VersionIds*> versions() {
    const MutexLock lock(mutex_);
    if (!ids_) {
      Result<VersionIds> listed = list_versions();
      if (!listed) return listed.status();
      ids_ = std::move(*listed);
    }
    return &*ids_;
  }

  Result<VersionIds> list_versions() {
    const auto faulty = [&](StatusCode code, const char* why) {
      return Status(code, "cannot list the versions in " + describe("") + ": " + why);
    };
    VersionChooser chooser(time_ns_);
    VersionMarker marker;
    for (size_t pages = 0; pages < kVersionPagesMax; ++pages) {
      Result<VersionPage> page = client_->list_versions(client_->address().prefix_of(""), marker);
      if (!page) return page.status();
      chooser.add_page(page->versions);
      if (chooser.bytes() > kChosenVersionsBytesMax) {
        return faulty(StatusCode::kTooLarge, "there are too many objects");
      }
      if (page->next.key.empty()) return std::move(chooser).finish();
      if (page->next == marker) {
        return faulty(StatusCode::kIoError, "the service returns the same page again");
      }
      marker = std::move(page->next);
    }
    return faulty(StatusCode::kIoError, "the listing has too many pages");
  }

  const std::unique_ptr<Client> client_;
  const int64_t time_ns_;
  Mutex mutex_;
  std::optional<VersionIds> ids_ MR_GUARDED_BY(mutex_);
};

}  // namespace

std::unique_ptr<storage::Storage> past_bucket(std::unique_ptr<Client> client, int64_t time_ns) {
  return std::make_unique<PastBucket>(std::move(client), time_ns);
}

}  // namespace multiraft::s3
