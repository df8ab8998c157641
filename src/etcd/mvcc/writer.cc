#include "etcd/mvcc/writer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/progress.h"
#include "etcd/mvcc/receipt.h"

namespace multiraft::mvcc {
namespace {

/// Beyond this, watchers read the events from the history.
constexpr size_t kEventBytesMax = size_t{16} << 20;

}  // namespace

Writer::Writer(kv::StoreRows& rows, const AnswerMemory& memory, Applied& out)
    : out_(out),
      below_(rows),
      rows_(rows, out.rows),
      state_(rows_, &memory),
      before_(state_.meta) {}

void Writer::read_for_answer(absl::FunctionRef<void()> read) {
  // A receipt is seldom used, so it must not cost the leader a read.
  answer_lost_ = answer_lost_ || !is_ours();
  if (!state_.ok() || answer_lost_) return;
  // Only the responding replica gets here, and its read may exceed a memory limit of this node or
  // find a damaged row that no other replica reads. The others apply the command regardless, so
  // this replica must change nothing here and must discard the refusal.
  const size_t changed_bytes_before = changed_bytes_;
  state_.limit_lookups(answer_lookups_left_);
  read();
  answer_lookups_left_ = state_.limit_lookups(UINT64_MAX);
  MR_ASSERT(changed_bytes_ == changed_bytes_before);
  answer_lost_ = static_cast<bool>(state_.take_error());
}

void Writer::put(std::string_view key, const Head& old, std::string_view value, int64_t lease) {
  const Head head{.create_revision = old.exists() ? old.create_revision : meta().revision + 1,
                  .version = old.version + 1,
                  .lease = lease};
  write({.head = head, .key = key, .value = value}, old);
}

void Writer::erase(std::string_view key, const Head& old) {
  if (!state_.ok()) return;
  MR_ASSERT(old.exists());
  write({.key = key}, old);
}

void Writer::write(Version version, const Head& old) {
  if (changes_ == kChangedKeysMax || changed_bytes_ > kChangedBytesMax) {
    state_.refuse(etcd_api::kTooManyKeys);
  }
  if (!state_.ok()) return;
  Progress::note();
  // All changes of a request share the next revision and are numbered in order, so the history is
  // sorted in the order in which watchers must receive it. Each version points to the one that it
  // replaces, and reads at an old revision follow that chain.
  Head& head = version.head;
  head.position = {meta().revision + 1, changes_++};
  version.before = old.position;
  version.before_bytes = old.history_bytes;
  std::string key = history_key(head.position);
  std::string row = encode_version(version);
  head.history_bytes = static_cast<uint32_t>(key.size() + row.size());
  set_row(std::move(key), std::move(row), 0);
  set_fixed_row(row_key(Table::kKeys, version.key), encode_head(head), old.position.revision > 0);
  state_.forget_newest();
  if (old.lease != head.lease) {
    if (old.lease != 0) set_attached(old.lease, version.key, false);
    if (head.lease != 0) set_attached(head.lease, version.key, true);
  }
  if (out_.interest.events && state_.ok()) add_event(version, old);
}

void Writer::set_attached(int64_t lease, std::string_view key, bool attached) {
  std::string row_key = attached_key(lease, key);
  const size_t bytes = row_key.size() + kAttachedRow.size();
  set_row(std::move(row_key), std::string(attached ? kAttachedRow : ""), attached ? 0 : bytes);
  std::optional<LeaseRow> row = state_.lease(lease);
  // When a lease ends, its row is removed before its keys, so there is no count left to update.
  if (!row) return;
  // The counts of a damaged backup can wrap around. They decide whether a command is refused, so
  // replicas of all releases must compute them in the same way.
  row->keys = attached ? row->keys + 1 : row->keys - 1;
  row->key_bytes = attached ? row->key_bytes + key.size() : row->key_bytes - key.size();
  if (attached && (row->keys > kChangedKeysMax || row->key_bytes > kLeaseKeyBytesMax)) {
    state_.refuse(etcd_api::kLeaseFull);
  }
  set_fixed_row(lease_key(lease), encode_lease(*row), true);
}

void Writer::add_event(const Version& version, const Head& old) {
  mvccpb::Event& event = out_.events.emplace_back();
  describe(version, event);
  event_bytes_ += kItemBytes + version.head.history_bytes;
  if (out_.interest.previous && old.exists()) {
    event_bytes_ += kItemBytes + old.history_bytes;
    if (const auto before = state_.version_at(old.position)) {
      describe(*before, *event.mutable_prev_kv());
    }
  }
  // Whether events are collected depends on this node's watchers, so a failure here must not refuse
  // the command. Instead we drop all of its events, and the watchers read them from the history.
  if (!state_.take_error() && event_bytes_ <= kEventBytesMax) return;
  out_.interest.events = false;
  out_.events = std::vector<mvccpb::Event>();
  event_bytes_ = 0;
}

// A command that changes no key does not consume a revision, as in etcd.
void Writer::end_revision() {
  meta().revision = now();
  changes_ = 0;
}

void Writer::set_row(std::string key, std::string row, size_t old_bytes) {
  // The sizes come from stored rows, which a damaged backup can make inconsistent. The subtraction
  // therefore stops at zero and is not asserted.
  uint64_t& used = meta().bytes_used;
  used -= std::min<uint64_t>(used, old_bytes);
  if (!row.empty()) used += key.size() + row.size();
  if (row.empty()) out_.removed_bytes += old_bytes;
  changed_bytes_ += key.size() + row.size();
  buffered_bytes_ += key.size() + row.size() + kv::kChangeOverheadBytes;
  out_.rows.insert_or_assign(std::move(key), std::move(row));
  if (buffered_bytes_ <= below_.buffer_bytes_max() || !state_.ok()) return;
  state_.fail(below_.spill(out_.rows));
  out_.has_spilled_rows = true;
  out_.rows.clear();
  buffered_bytes_ = 0;
}

void Writer::set_fixed_row(std::string key, std::string row, bool existed) {
  const size_t old_bytes = existed ? key.size() + row.size() : 0;
  set_row(std::move(key), std::move(row), old_bytes);
}

Status Writer::finish() {
  // An engine error is local to this replica, so it must not become the result of the command.
  MR_RETURN_IF_ERROR(state_.status());
  out_.revision_before = before_.revision;
  if (state_.error()) {
    // Changes are only buffered or spilled until now. Dropping them makes a refused command atomic,
    // however far it had got, which is why the steps of a command may continue after a refusal.
    out_.answer = {state_.error()};
    out_.meta = before_;
    out_.rows.clear();
    out_.has_spilled_rows = false;
    out_.removed_bytes = 0;
    out_.leases.clear();
    out_.events.clear();
    return Status::ok();
  }
  end_revision();
  // No command or row can violate these conditions: decode_meta() and run_compact() reject a
  // compaction beyond the revision, and a jump always moves forward.
  MR_ASSERT(meta().revision >= before_.revision);
  MR_ASSERT(meta().compacted >= before_.compacted);
  MR_ASSERT(meta().compacted <= meta().revision);
  out_.meta = meta();
  if (meta() != before_) out_.rows.insert_or_assign(row_key(Table::kMeta), encode_meta(meta()));
  out_.answer.charges = state_.take_charges();
  if (answer_lost_) out_.answer = {etcd_api::kAppliedWithoutAnswer};
  if (out_.answer.header != nullptr) out_.answer.header->set_revision(meta().revision);
  if (!is_ours()) {
    const Answer answer = std::exchange(out_.answer, {});
    if (answer.response) out_.receipt = encode_receipt(out_.kind, *answer.response);
  }
  out_.other_bytes = state_.answer_bytes() + event_bytes_ + out_.leases.size() * sizeof(Lease);
  return Status::ok();
}

}  // namespace multiraft::mvcc
