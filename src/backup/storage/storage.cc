#include "backup/storage/storage.h"

#include <utility>

#include "backup/storage/names.h"

namespace multiraft::storage {
namespace {

class Subdirectory final : public Storage {
 public:
  Subdirectory(Storage& parent, std::string directory)
      : parent_(parent), directory_(std::move(directory)) {}

  Result<std::unique_ptr<FileWriter>> create(const std::string& name) override {
    return parent_.create(join_names(directory_, name));
  }
  Status read(const std::string& name, ByteSink sink) override {
    return parent_.read(join_names(directory_, name), sink);
  }
  Result<Listing> list(const std::string& directory) override {
    return parent_.list(join_names(directory_, directory));
  }
  Status remove(const std::string& name) override {
    return parent_.remove(join_names(directory_, name));
  }
  Status remove_tree(const std::string& directory) override {
    return parent_.remove_tree(join_names(directory_, directory));
  }
  std::string describe(const std::string& name) const override {
    return parent_.describe(join_names(directory_, name));
  }

 private:
  Storage& parent_;
  const std::string directory_;
};

}  // namespace

Status write_small(Storage& storage, const std::string& name, std::string_view bytes) {
  auto writer = storage.create(name);
  if (!writer) return writer.status();
  return (*writer)->finish_with(bytes);
}

Result<std::string> read_small(Storage& storage, const std::string& name, size_t bytes_max) {
  std::string content;
  MR_RETURN_IF_ERROR(storage.read(name, [&](std::string_view bytes) -> Status {
    if (bytes.size() > bytes_max - content.size()) {
      return {StatusCode::kCorruption,
              storage.describe(name) + " is larger than " + std::to_string(bytes_max) + " bytes"};
    }
    content.append(bytes);
    return Status::ok();
  }));
  return content;
}

std::unique_ptr<Storage> subdirectory(Storage& parent, std::string directory) {
  return std::make_unique<Subdirectory>(parent, std::move(directory));
}

}  // namespace multiraft::storage
