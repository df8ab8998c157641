#pragma once
// Collects what one command changes. Later reads of the command see it. Changes that do not fit
// into the engine's buffer are handed to it early (kv::StoreRows::spill()).

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "etcd/mvcc/limits.h"
#include "etcd/mvcc/machine.h"
#include "etcd/mvcc/state.h"

namespace multiraft::mvcc {

inline constexpr size_t kChangedBytesMax = size_t{512} << 20;
/// A command collects keys that take this much memory, changes them, and then looks for more.
inline constexpr size_t kPieceBytesMax = size_t{1} << 20;

/// Rows must not be written during a scan.
class Writer {
 public:
  /// `out` has the origin and the interest.
  Writer(kv::StoreRows& rows, const AnswerMemory& memory, Applied& out);

  State& state() { return state_; }
  Meta& meta() { return state_.meta; }
  /// The revision, with the changes so far.
  int64_t now() const { return state_.meta.revision + (changes_ > 0 ? 1 : 0); }
  size_t changed_bytes() const { return changed_bytes_; }

  /// A new response, or null if this node does not answer the command.
  template <class Response>
  Response* answer() {
    const bool is_wanted = out_.origin.asker != 0 && (is_ours() || out_.interest.receipts);
    return is_wanted ? &out_.answer.begin<Response>(0) : nullptr;
  }
  /// Runs reads that only the responding replica performs. They must not refuse the command,
  /// because the other replicas apply it. If they are refused, only the response is lost.
  void read_for_answer(absl::FunctionRef<void()> read);
  void note(const Lease& lease) { out_.leases.push_back(lease); }

  /// `old` is the newest version of the key.
  void put(std::string_view key, const Head& old, std::string_view value, int64_t lease);
  void erase(std::string_view key, const Head& old);
  /// Later changes get the next revision.
  void end_revision();

  /// An empty row removes it. `old_bytes` is the size of the row that was there, with its key.
  void set_row(std::string key, std::string row, size_t old_bytes);
  /// For a row whose size never changes.
  void set_fixed_row(std::string key, std::string row, bool existed);

  /// Completes `out`. A command that was refused changes nothing.
  Status finish();

 private:
  bool is_ours() const { return out_.origin.asker == out_.interest.asker; }
  void write(Version version, const Head& old);
  void set_attached(int64_t lease, std::string_view key, bool attached);
  void add_event(const Version& version, const Head& old);

  Applied& out_;
  kv::StoreRows& below_;
  kv::ChangedRows rows_;
  State state_;
  const Meta before_;
  uint32_t changes_ = 0;  ///< In the open revision.
  size_t changed_bytes_ = 0;
  size_t buffered_bytes_ = 0;  ///< At least the memory of `out_.rows`.
  size_t event_bytes_ = 0;
  /// Nothing else is applied to the store while its response is read, and nobody can cancel that.
  /// This takes a few seconds, and is enough for the previous versions of all changed keys.
  uint64_t answer_lookups_left_ = uint64_t{2} * kChangedKeysMax;
  bool answer_lost_ = false;
};

}  // namespace multiraft::mvcc
