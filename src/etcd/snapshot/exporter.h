#pragma once
// Writes the rows of a store as a database that `etcdutl snapshot restore` accepts.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "etcd/snapshot/bolt_writer.h"
#include "kv/store.h"
#include "multiraft/status.h"

namespace multiraft::etcd_snapshot {

/// A database begins with its size and the place of its root, so the rows are read twice, and the
/// output of the first pass is discarded.
///
/// An exporter is a small value whose size does not depend on the store. A step that may have to be
/// repeated can therefore run on a copy. Any thread may use it, but only one at a time.
class Exporter {
 public:
  /// A step ends with the row that brings it to one of these limits.
  static constexpr size_t kStepBytes = size_t{256} << 10;
  static constexpr size_t kStepRows = 2'000;

  /// An Importer of the file returns `settings` as Contents::settings.
  explicit Exporter(std::string settings) : settings_(std::move(settings)) {}

  /// Returns the next bytes of the database, which may be none. The caller appends the checksum.
  /// `rows` must show the same state in all steps. After an error the exporter is unusable.
  Result<std::string> step(kv::StoreRows& rows);
  bool is_done() const { return is_done_; }
  /// The size of the database, which is known once a step has returned bytes.
  uint64_t total_bytes() const { return layout_ ? layout_->bytes() : 0; }

 private:
  struct Pass {
    BoltWriter writer = BoltWriter();
    size_t table = 0;
    std::string next_row = {};  ///< Empty at the start of a table.
    int64_t last_revision = 0;  ///< Of the keys written so far.
  };

  Status copy_rows(kv::StoreRows& rows, std::string& out);
  Status add_version(kv::StoreRows& rows, std::string_view key, std::string_view row,
                     std::string& out);
  BoltLayout end_pass(std::string& out);

  std::string settings_;
  int64_t revision_ = 0;
  Pass pass_;
  std::optional<BoltLayout> layout_;  ///< The result of the first pass.
  bool is_done_ = false;
};

}  // namespace multiraft::etcd_snapshot
