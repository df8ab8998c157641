#pragma once
// Reads the rows of a store for one request.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "etcd/api/validation.h"
#include "etcd/mvcc/deferral.h"
#include "etcd/mvcc/rows.h"
#include "kv/store.h"

namespace multiraft::mvcc {

/// The first failure stays, as in ByteReader: afterwards nothing is found, and the caller asks once
/// at the end. A row that does not decode is a refusal and no Status, because all replicas have it.
class State {
 public:
  /// Reads the row of the store itself. `memory` is needed for count_answer(), and must outlive
  /// this. Without `deferral`, the whole response is built in memory.
  explicit State(kv::StoreRows& rows, const AnswerMemory* memory = nullptr,
                 Deferral* deferral = nullptr);

  bool ok() const { return status_.is_ok() && !error_; }
  const Status& status() const { return status_; }
  etcd_api::Error error() const { return error_; }
  /// Ends the request, if `error` is one.
  void refuse(etcd_api::Error error) {
    if (!error_) error_ = error;
  }
  /// Ends the request with an error of the engine, if `status` is one.
  void fail(Status status) {
    if (status_.is_ok()) status_ = std::move(status);
  }
  /// Lets the request go on, and returns what had ended it.
  etcd_api::Error take_error() { return std::exchange(error_, {}); }
  /// Refuses the request if nothing was decoded.
  template <class T>
  std::optional<T> intact(std::optional<T> decoded) {
    if (!decoded) refuse(etcd_api::kDamaged);
    return decoded;
  }
  /// Counts memory of the answer, and refuses the request if that is too much for one answer or
  /// for the node. So it depends on the node: a command calls it only in Writer::read_for_answer().
  void count_answer(size_t bytes);
  /// Counted memory was freed. It stays charged to the node, and can be counted again.
  void uncount_answer(size_t bytes) { answer_bytes_ -= bytes; }
  size_t answer_bytes() const { return answer_bytes_; }
  size_t answer_bytes_max() const { return memory_->answer_bytes_max; }
  /// A list that takes more memory than this must be passed to defer().
  size_t inline_bytes_left() const;
  void defer(DeferredList list);
  Charges take_charges() { return std::move(charges_); }
  /// Counts rows that were looked at for the answer, which bounds its time.
  void count_steps(uint64_t rows);
  /// Refuses after this many more calls of find(). Only for reads that do not affect a command's
  /// result, because the limit is not a part of the format. Returns what was left of the last
  /// limit.
  uint64_t limit_lookups(uint64_t lookups) { return std::exchange(lookups_left_, lookups); }
  /// Refuses the request unless a read at this revision is possible. 0 or less: the current one.
  void check_revision(int64_t revision);

  Meta meta;

  /// Valid until the next call that reads a single row.
  std::string_view find(std::string_view row_key);
  void scan(std::string_view start, std::string_view end, kv::StoreRows::Visit visit);

  /// The newest version, which may be a deletion; at revision 0 if there is none.
  Head newest(std::string_view key);
  /// Call this when the row of a key changes.
  void forget_newest() { newest_key_.clear(); }
  /// The row must exist. Valid like the result of find().
  std::optional<Version> version_at(Position position);
  std::string_view value_of(const Head& head);
  std::optional<LeaseRow> lease(int64_t id);

  using VisitKey = absl::FunctionRef<bool(std::string_view key, const Head& head)>;
  /// Visits the keys of the span that exist at this revision, in order, until `visit` says no.
  /// Returns the number of rows looked at, which is the same on all replicas.
  uint64_t for_each_key(etcd_api::RequestedKeys span, int64_t revision, VisitKey visit);
  /// Visits the keys of the lease in order, beginning at `from`.
  void for_each_key_of(int64_t lease, absl::FunctionRef<bool(std::string_view key)> visit,
                       std::string_view from = {});
  /// Visits the history from `first` to the end of the revision `last`.
  void for_each_change(Position first, int64_t last, absl::FunctionRef<bool(const Version&)> visit);

 private:
  kv::StoreRows& rows_;
  Status status_;
  etcd_api::Error error_;
  const AnswerMemory* const memory_;
  Deferral* const deferral_;
  size_t answer_bytes_ = 0;
  size_t charged_bytes_ = AnswerMemory::kFreeBytes;
  Charges charges_;
  uint64_t steps_ = 0;
  uint64_t lookups_left_ = UINT64_MAX;
  /// The last result of newest(): most transactions compare the key that they write.
  std::string newest_key_;
  Head newest_;
};

/// The result of a read that only a damaged row can refuse.
Status status_of(const State& state);

/// What it costs to scan a row of the history, as a number of small rows.
inline int64_t scan_steps_of(const Version& version) {
  return 1 + version.head.history_bytes / 1024;
}

/// Sets all fields but the value.
void describe(std::string_view key, const Head& head, mvccpb::KeyValue& out);
void describe(const Version& version, mvccpb::KeyValue& out);
/// Without the version before.
void describe(const Version& version, mvccpb::Event& out);

/// What a key costs in an answer, besides its own bytes and its value.
inline constexpr size_t kItemBytes = 200;

}  // namespace multiraft::mvcc
