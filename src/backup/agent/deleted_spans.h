#pragma once
// Tells for each key when it was last deleted as part of a span.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "backup/agent/change_file.h"
#include "backup/agent/sorted_records.h"
#include "base/span.h"
#include "env/external_sorter.h"

namespace multiraft::agent {

/// An application can delete millions of small spans, so they are sorted in a temporary file. Only
/// spans that lie inside each other are in memory together. Call add(), then finish(), and then
/// read, on any number of threads. After an error, only destroy it.
class DeletedSpans {
 public:
  /// `env` outlives it.
  DeletedSpans(env::Environment& env, const std::string& temporary_directory);

  /// A later deletion has a higher `turn`, and none has 0. The calls may come in any order.
  Status add(const KeySpan& span, uint64_t turn);
  /// May be repeated.
  Status finish();
  /// Visits the deleted keys as ascending spans that do not touch each other.
  Status for_each(SpanSink sink) const;

  class Cursor {
   public:
    /// For keys from `start` on. `spans` outlives it.
    Cursor(const DeletedSpans& spans, std::string_view start) : steps_(spans.steps_, start) {}
    /// The turn of the last deletion that covers the key, or 0. Keys ascend.
    Result<uint64_t> turn_of(std::string_view key);

   private:
    SortedRecords::Cursor steps_;
    uint64_t turn_ = 0;
  };

 private:
  std::unique_ptr<env::ExternalSorter> by_start_;  ///< Until finish().
  SortedRecords steps_;  ///< Each record has the turn of the keys up to the next record.
};

}  // namespace multiraft::agent
