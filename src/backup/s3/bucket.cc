// A storage with one object per file. with_parts() keeps the objects small.

#include <set>
#include <utility>

#include "backup/s3/client.h"
#include "backup/s3/listing.h"
#include "backup/s3/past_bucket.h"
#include "backup/s3/s3.h"
#include "backup/storage/names.h"
#include "base/assert.h"

namespace multiraft::s3 {
namespace {

constexpr size_t kObjectBytesMax = size_t{64} << 20;
constexpr size_t kListPagesMax = 100'000;
constexpr size_t kListingBytesMax = size_t{256} << 20;
constexpr size_t kDeletionKeysMax = 1000;

class ObjectWriter final : public storage::FileWriter {
 public:
  ObjectWriter(Client& client, std::string key) : client_(client), key_(std::move(key)) {}

  Status append(std::string_view bytes) override {
    MR_ASSERT(body_.size() + bytes.size() <= kObjectBytesMax);
    body_.append(bytes);
    return Status::ok();
  }
  Status finish() override { return client_.put(key_, body_); }
  Status finish_with(std::string_view bytes) override {
    MR_ASSERT(bytes.size() <= kObjectBytesMax);
    return body_.empty() ? client_.put(key_, bytes) : FileWriter::finish_with(bytes);
  }

 private:
  Client& client_;
  const std::string key_;
  std::string body_;
};

class Bucket final : public storage::Storage {
 public:
  explicit Bucket(std::unique_ptr<Client> client) : client_(std::move(client)) {}

  Result<std::unique_ptr<storage::FileWriter>> create(const std::string& name) override {
    MR_RETURN_IF_ERROR(storage::check_name(name));
    return std::unique_ptr<storage::FileWriter>(
        std::make_unique<ObjectWriter>(*client_, key_of(name)));
  }

  Status read(const std::string& name, storage::ByteSink sink) override {
    MR_RETURN_IF_ERROR(storage::check_name(name));
    return client_->get(key_of(name), sink);
  }

  Result<storage::Listing> list(const std::string& directory) override {
    std::set<std::string> names;  // Those of directories end with a slash.
    size_t bytes = 0;
    MR_RETURN_IF_ERROR(for_each_page(directory, false, [&](const std::vector<std::string>& page) {
      for (const std::string& name : page) {
        if (names.insert(name).second) bytes += name.size() + 2 * sizeof(std::string);
      }
      if (bytes <= kListingBytesMax) return Status::ok();
      return Status(StatusCode::kTooLarge, describe(directory) + " has too many objects to list");
    }));
    return listing_of(names);
  }

  Status remove(const std::string& name) override {
    MR_RETURN_IF_ERROR(storage::check_name(name));
    return client_->remove(key_of(name));
  }

  Status remove_tree(const std::string& directory) override {
    const std::string prefix = client_->address().prefix_of(directory);
    return for_each_page(directory, true, [&](const std::vector<std::string>& page) {
      std::vector<std::string> keys;
      for (const std::string& name : page) {
        // Some servers resolve ".." in a key, and would delete an object outside of the directory.
        if (!storage::check_name(name + (name.empty() || name.ends_with('/') ? "-" : ""))) continue;
        keys.push_back(prefix + name);
        if (keys.size() == kDeletionKeysMax) {
          MR_RETURN_IF_ERROR(client_->remove_many(std::exchange(keys, {})));
        }
      }
      return client_->remove_many(keys);
    });
  }

  std::string describe(const std::string& name) const override {
    return client_->describe(key_of(name));
  }

 private:
  std::string key_of(const std::string& name) const { return client_->address().key_of(name); }

  /// Passes on the keys and common prefixes of each page, relative to `directory`.
  Status for_each_page(const std::string& directory, bool is_recursive,
                       absl::FunctionRef<Status(const std::vector<std::string>&)> take) {
    if (!directory.empty()) MR_RETURN_IF_ERROR(storage::check_name(directory));
    const std::string prefix = client_->address().prefix_of(directory);
    const auto faulty = [&](const char* why) {
      return Status(StatusCode::kIoError, "cannot list " + describe(directory) + ": " + why);
    };
    std::string token;
    for (size_t pages = 0; pages < kListPagesMax; ++pages) {
      Result<ListPage> page = client_->list(prefix, token, is_recursive);
      if (!page) return page.status();
      std::vector<std::string> names = std::move(page->keys);
      names.insert(names.end(), page->prefixes.begin(), page->prefixes.end());
      for (std::string& name : names) {
        if (!name.starts_with(prefix)) return faulty("the service has listed another prefix");
        name.erase(0, prefix.size());
      }
      MR_RETURN_IF_ERROR(take(names));
      if (page->next_token.empty()) return Status::ok();
      if (page->next_token == token) return faulty("the service returns the same page again");
      token = page->next_token;
    }
    return faulty("the listing has too many pages");
  }

  const std::unique_ptr<Client> client_;
};

}  // namespace

Result<std::unique_ptr<storage::Storage>> open_bucket(env::Environment& env,
                                                      const Options& options) {
  MR_ASSERT(options.parts.splits);
  MR_ASSERT(options.parts.part_bytes <= kObjectBytesMax);
  auto client = Client::open(env, options);
  if (!client) return client.status();
  return storage::with_parts(env,
                             options.as_of_ns ? past_bucket(std::move(*client), *options.as_of_ns)
                                              : std::make_unique<Bucket>(std::move(*client)),
                             options.parts);
}

}  // namespace multiraft::s3
