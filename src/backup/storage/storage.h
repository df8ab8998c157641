#pragma once
// A place that keeps the files of backups: a directory, or a prefix in S3-compatible storage.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::storage {

/// Writes one file. Blocks; one thread at a time. If it is destroyed before finish() has succeeded,
/// or the process dies, the file is either absent or complete.
class FileWriter {
 public:
  virtual ~FileWriter() = default;
  virtual Status append(std::string_view bytes) = 0;
  /// Makes the file visible and durable. It replaces a file of the same name.
  virtual Status finish() = 0;
  /// append() and finish() in one call, which may save a copy of the bytes.
  virtual Status finish_with(std::string_view bytes) {
    MR_RETURN_IF_ERROR(append(bytes));
    return finish();
  }
};

struct Listing {
  std::vector<std::string> files;        ///< Complete files, sorted, without their directory.
  std::vector<std::string> directories;  ///< Sorted. Empty ones may be missing.
  /// What interrupted writers have left. remove() accepts these names.
  std::vector<std::string> leftovers{};
};

using ByteSink = absl::FunctionRef<Status(std::string_view)>;

/// Names are relative paths with "/", and directories come with their first file. All methods block
/// and may be called on several threads at once. They retry temporary failures for a while, and
/// then return kUnavailable. Every error names the file, and none has a credential.
class Storage {
 public:
  virtual ~Storage() = default;

  virtual Result<std::unique_ptr<FileWriter>> create(const std::string& name) = 0;
  /// Passes each byte of the file to `sink` once, in order and in bounded parts. Returns an error
  /// of `sink` as it is, and kNotFound if there is no such file.
  virtual Status read(const std::string& name, ByteSink sink) = 0;
  /// "" is the top directory. A directory that does not exist is empty.
  virtual Result<Listing> list(const std::string& directory) = 0;
  /// Also succeeds if there is no such file.
  virtual Status remove(const std::string& name) = 0;
  /// Removes a directory with everything in it, in any order. Also succeeds if there is none.
  virtual Status remove_tree(const std::string& directory) = 0;
  /// The path or URL of a file, for messages. "" is the storage itself.
  virtual std::string describe(const std::string& name) const = 0;
};

Status write_small(Storage& storage, const std::string& name, std::string_view bytes);
/// kCorruption if the file is larger than `bytes_max`.
Result<std::string> read_small(Storage& storage, const std::string& name, size_t bytes_max);

/// The files under `directory` of `parent`, which outlives the result.
std::unique_ptr<Storage> subdirectory(Storage& parent, std::string directory);
/// A local directory, which need not exist yet. `env` outlives the result.
std::unique_ptr<Storage> open_directory(env::Environment& env, std::string path);

}  // namespace multiraft::storage
