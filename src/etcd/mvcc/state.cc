#include "etcd/mvcc/state.h"

#include <algorithm>

#include "base/assert.h"
#include "etcd/mvcc/version_finder.h"

namespace multiraft::mvcc {
namespace {

constexpr size_t kChargeStepBytes = size_t{1} << 20;
constexpr uint64_t kAnswerStepsMax = 128'000'000;

}  // namespace

State::State(kv::StoreRows& rows, const AnswerMemory* memory, Deferral* deferral)
    : rows_(rows), memory_(memory), deferral_(deferral) {
  const std::string_view row = find(row_key(Table::kMeta));
  if (!row.empty()) meta = intact(decode_meta(row)).value_or(Meta());
}

void State::count_answer(size_t bytes) {
  MR_ASSERT(memory_ != nullptr);
  answer_bytes_ += bytes;
  if (answer_bytes_ <= charged_bytes_ || !ok()) return;
  if (answer_bytes_ > memory_->answer_bytes_max) return refuse(etcd_api::kAnswerTooLarge);
  const size_t wanted = std::min(answer_bytes_ + kChargeStepBytes, memory_->answer_bytes_max);
  if (memory_->budget) {
    auto charge = MemoryCharge::take(memory_->budget, wanted - charged_bytes_);
    if (!charge) return refuse(etcd_api::kNoAnswerMemory);
    charges_.push_back(std::move(charge));
  }
  charged_bytes_ = wanted;
}

size_t State::inline_bytes_left() const {
  if (deferral_ == nullptr) return SIZE_MAX;
  return deferral_->inline_bytes_max - std::min(deferral_->inline_bytes_max, answer_bytes_);
}

void State::defer(DeferredList list) {
  MR_ASSERT(deferral_ != nullptr);
  MR_ASSERT(list.size.items > 0);
  count_answer(sizeof list + list.memory_bytes);
  deferral_->lists.push_back(std::move(list));
}

void State::count_steps(uint64_t rows) {
  steps_ += rows;
  if (steps_ > kAnswerStepsMax) refuse(etcd_api::kAnswerTooLarge);
}

void State::check_revision(int64_t revision) {
  if (revision > meta.revision) refuse(etcd_api::kFutureRevision);
  if (revision > 0 && revision < meta.compacted) refuse(etcd_api::kCompacted);
}

std::string_view State::find(std::string_view row_key) {
  if (ok() && lookups_left_-- == 0) refuse(etcd_api::kAnswerTooLarge);
  if (!ok()) return {};
  const Result<std::string_view> row = rows_.find(row_key);
  if (row) return *row;
  status_ = row.status();
  return {};
}

void State::scan(std::string_view start, std::string_view end, kv::StoreRows::Visit visit) {
  if (!ok() || start >= end) return;
  Status scanned = rows_.scan(start, end, [&](std::string_view key, std::string_view row) {
    return visit(key, row) && ok();
  });
  if (!scanned) status_ = std::move(scanned);
}

Head State::newest(std::string_view key) {
  if (key.empty() || key.size() > etcd_api::kKeyBytesMax) return {};
  if (key == newest_key_) return newest_;
  const std::string_view row = find(row_key(Table::kKeys, key));
  const Head head = row.empty() ? Head() : intact(decode_head(row)).value_or(Head());
  if (!ok()) return {};
  newest_key_ = key;
  return newest_ = head;
}

std::optional<Version> State::version_at(Position position) {
  return intact(decode_version(position, find(history_key(position))));
}

std::string_view State::value_of(const Head& head) {
  return version_at(head.position).value_or(Version()).value;
}

std::optional<LeaseRow> State::lease(int64_t id) {
  const std::string_view row = find(lease_key(id));
  return row.empty() ? std::nullopt : intact(decode_lease(id, row));
}

uint64_t State::for_each_key(etcd_api::RequestedKeys span, int64_t revision, VisitKey visit) {
  uint64_t rows = 0;
  VersionFinder old_versions(*this, span, revision);
  const auto take = [&](std::string_view key, Head head) {
    ++rows;
    // A deleted key keeps its row until its deletion is compacted, so the rows include every key
    // that existed at a readable revision.
    if (head.position.revision > revision) head = old_versions.find(key, head.position);
    return !head.exists() || visit(key, head);
  };
  if (span.is_single()) {
    take(span.key, newest(span.key));
    return rows;
  }
  scan(row_key(Table::kKeys, span.key),
       span.is_open() ? table_end(Table::kKeys) : row_key(Table::kKeys, span.range_end),
       [&](std::string_view key, std::string_view row) {
         if (key.size() > 1 + etcd_api::kKeyBytesMax) refuse(etcd_api::kDamaged);
         const std::optional<Head> head = intact(decode_head(row));
         return ok() && take(key.substr(1), *head);
       });
  return rows;
}

void State::for_each_key_of(int64_t lease, absl::FunctionRef<bool(std::string_view key)> visit,
                            std::string_view from) {
  const std::string prefix = attached_key(lease, {});
  // Ids are sorted as unsigned numbers, so the rows of lease -1 end where the table ends.
  const auto next = static_cast<int64_t>(static_cast<uint64_t>(lease) + 1);
  scan(attached_key(lease, from), next == 0 ? table_end(Table::kAttached) : attached_key(next, {}),
       [&](std::string_view key, std::string_view) {
         return key.starts_with(prefix) && visit(key.substr(prefix.size()));
       });
}

void State::for_each_change(Position first, int64_t last,
                            absl::FunctionRef<bool(const Version&)> visit) {
  scan(history_key(first), history_key({last + 1, 0}),
       [&](std::string_view key, std::string_view row) {
         const std::optional<Position> position = intact(position_of(key));
         if (!position) return false;
         const std::optional<Version> version = intact(decode_version(*position, row));
         return version && visit(*version);
       });
}

Status status_of(const State& state) {
  if (!state.status() || !state.error()) return state.status();
  return {StatusCode::kCorruption, std::string(state.error().text)};
}

void describe(std::string_view key, const Head& head, mvccpb::KeyValue& out) {
  out.set_key(key.data(), key.size());
  out.set_create_revision(head.create_revision);
  out.set_mod_revision(head.position.revision);
  out.set_version(head.version);
  out.set_lease(head.lease);
}

void describe(const Version& version, mvccpb::KeyValue& out) {
  describe(version.key, version.head, out);
  if (!version.value.empty()) out.set_value(version.value.data(), version.value.size());
}

void describe(const Version& version, mvccpb::Event& out) {
  out.set_type(version.head.exists() ? mvccpb::Event::PUT : mvccpb::Event::DELETE);
  describe(version, *out.mutable_kv());
}

}  // namespace multiraft::mvcc
