#include "backup/storage/packing.h"

#include <algorithm>
#include <utility>

#include "backup/storage/packed_format.h"
#include "base/assert.h"
#include "base/bytes.h"

namespace multiraft::storage {
namespace {

class PackingWriter final : public FileWriter {
 public:
  PackingWriter(env::Environment& env, std::unique_ptr<FileWriter> inner, const Packing& packing)
      : env_(env), inner_(std::move(inner)), packing_(packing) {}

  Status append(std::string_view bytes) override {
    while (failure_ && !bytes.empty()) {
      // A full frame waits for more bytes, because only then is it known not to be the last.
      if (content_.size() == kFrameContentBytesMax) failure_ = flush(false);
      const size_t size = std::min(bytes.size(), kFrameContentBytesMax - content_.size());
      if (content_.size() + size > kFrameContentBytesMax / 4) {
        content_.reserve(kFrameContentBytesMax);
      }
      content_.append(bytes.substr(0, size));
      bytes.remove_prefix(size);
    }
    return failure_;
  }

  Status finish() override {
    if (failure_) failure_ = flush(true);
    MR_RETURN_IF_ERROR(failure_);
    return inner_->finish();
  }

 private:
  Status flush(bool is_last) {
    // Content that looks packed must be packed, or a reader would try to unpack it.
    if (!std::exchange(is_started_, true) &&
        (packing_.key || packing_.compresses || looks_packed(content_))) {
      MR_RETURN_IF_ERROR(start_packing());
    }
    Status status =
        inner_->append(packer_ ? packer_->pack(content_, is_last) : std::string_view(content_));
    content_.clear();
    return status;
  }

  Status start_packing() {
    std::string salt;
    while (packing_.key && salt.size() < FileCipher::kSaltBytes) {
      ByteWriter(salt).u64(env_.random_u64());
    }
    auto packer = Packer::start(packing_, salt);
    if (!packer) return packer.status();
    packer_ = std::move(*packer);
    return inner_->append(packer_->header());
  }

  env::Environment& env_;
  const std::unique_ptr<FileWriter> inner_;
  const Packing packing_;
  std::unique_ptr<Packer> packer_;
  std::string content_;
  bool is_started_ = false;
  Status failure_;
};

class PackingStorage final : public Storage {
 public:
  PackingStorage(env::Environment& env, std::unique_ptr<Storage> inner, const Packing& packing)
      : env_(env), inner_(std::move(inner)), packing_(packing) {}

  Result<std::unique_ptr<FileWriter>> create(const std::string& name) override {
    auto inner = inner_->create(name);
    if (!inner) return inner.status();
    Packing packing = packing_;
    if (name == "MANIFEST" || name.ends_with("/MANIFEST")) packing.compresses = false;
    return std::unique_ptr<FileWriter>(
        std::make_unique<PackingWriter>(env_, std::move(*inner), packing));
  }

  Status read(const std::string& name, ByteSink sink) override {
    Unpacker unpacker(describe(name), packing_.key);
    MR_RETURN_IF_ERROR(
        inner_->read(name, [&](std::string_view bytes) { return unpacker.feed(bytes, sink); }));
    return unpacker.finish(sink);
  }

  Result<Listing> list(const std::string& directory) override { return inner_->list(directory); }
  Status remove(const std::string& name) override { return inner_->remove(name); }
  Status remove_tree(const std::string& directory) override {
    return inner_->remove_tree(directory);
  }
  std::string describe(const std::string& name) const override { return inner_->describe(name); }

 private:
  env::Environment& env_;
  const std::unique_ptr<Storage> inner_;
  const Packing packing_;
};

}  // namespace

std::unique_ptr<Storage> with_packing(env::Environment& env, std::unique_ptr<Storage> inner,
                                      const Packing& packing) {
  MR_ASSERT(inner != nullptr);
  return std::make_unique<PackingStorage>(env, std::move(inner), packing);
}

}  // namespace multiraft::storage
