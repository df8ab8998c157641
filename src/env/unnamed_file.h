#pragma once
// Temporary files that cannot be left behind, and that no other process can read.

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::env {

/// A temporary file. Each write begins at its end, and after one has failed, so do all later ones.
class AppendOnlyFile : public File {
 public:
  explicit AppendOnlyFile(std::string path) : path_(std::move(path)) {}

  Status write_at(uint64_t offset, std::span<const std::string_view> parts) final;
  Result<uint64_t> size() final { return size_; }
  const std::string& path() const final { return path_; }
  int descriptor() const final { return -1; }
  // -- These return kUnsupported.
  Status sync_data() final { return refuse(); }
  Status sync_all() final { return refuse(); }
  Status truncate(uint64_t /*size*/) final { return refuse(); }
  Status zero(uint64_t /*offset*/, uint64_t /*size*/) final { return refuse(); }

 private:
  virtual Status append(uint64_t offset, std::span<const std::string_view> parts) = 0;
  Status refuse() const;

  const std::string path_;
  uint64_t size_ = 0;
  Status failure_;
};

/// Returns an AppendOnlyFile, which several threads may read at once. It has no name by the time
/// that it has any data, so it disappears when it is closed, even if the process is killed. It is
/// encrypted with a key of its own that exists only in memory, so its blocks reveal nothing later.
Result<std::unique_ptr<File>> create_unnamed_file(Environment& env, const std::string& directory);

}  // namespace multiraft::env
