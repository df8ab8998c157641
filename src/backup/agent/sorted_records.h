#pragma once
// Records in the order of their keys, in a temporary file, which can be read from any key on.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::agent {

/// The last block stays in memory, so a few records need no file. After the last add(), several
/// cursors may read it at once.
class SortedRecords {
 public:
  struct Record {
    std::string_view key;
    std::string_view value;
  };

  /// `env` outlives it.
  SortedRecords(env::Environment& env, std::string temporary_directory)
      : env_(&env), directory_(std::move(temporary_directory)) {}

  /// Keys ascend.
  Status add(std::string_view key, std::string_view value);

  class Cursor {
   public:
    /// Begins at or before the last record whose key is not after `key`. `records` outlives it.
    Cursor(const SortedRecords& records, std::string_view key);
    /// Nothing at the end. The result is valid until the next call of peek() after a pop().
    Result<std::optional<Record>> peek();
    /// Passes the record that peek() has returned.
    void pop() { offset_ = next_offset_; }

   private:
    const SortedRecords& records_;
    size_t next_block_;
    std::string block_;
    size_t offset_ = 0;
    size_t next_offset_ = 0;
  };

 private:
  struct Block {
    std::string first_key;
    uint64_t offset = 0;
  };

  Status write_last_block();
  Status read_block(size_t index, std::string& bytes) const;

  env::Environment* env_;
  std::string directory_;
  std::unique_ptr<env::File> file_;
  std::vector<Block> blocks_;
  std::string last_block_;
  uint64_t file_bytes_ = 0;
};

}  // namespace multiraft::agent
