#include "service/txn/lock_wait.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/range_groups.h"
#include "base/span.h"
#include "kv/reader_of.h"
#include "kv/txn/txn_table.h"
#include "service/node_service.h"
#include "service/txn/lock_queue.h"

namespace multiraft::service {
namespace {

struct AwaitedLocks {
  const NodeServiceContext& context;
  admission::Account account;
  GroupId range;
  std::string start;
  std::string end;
  Callback<void(host::ReadPermit)> done;
  std::optional<kv::Revision> through{};
};

/// A lock also leaves a range with a split, so everything is checked again after each wait.
void check_locks(AwaitedLocks wait, host::ReadPermit permit) {
  if (!permit.status) return wait.done(std::move(permit));
  std::shared_ptr<const kv::KvReader> reader = kv::reader_of(*permit.state_machine);
  if (!reader->descriptor().owns(wait.start, wait.end)) {
    permit.status = Status(StatusCode::kConflict, "the range no longer holds these keys");
    return wait.done(std::move(permit));
  }
  const kv::TxnTable& locks = *reader->transactions();
  if (!wait.through) wait.through = locks.newest_change(wait.start, wait.end);
  if (!locks.changes_through(wait.start, wait.end, *wait.through)) {
    return wait.done(std::move(permit));
  }
  const auto shared = std::make_shared<AwaitedLocks>(std::move(wait));
  host::NodeHost& host = *shared->context.host;
  shared->context.lock_queues[host.worker_of(shared->range)]->read(
      shared->account, shared->range, std::move(reader), shared->start, shared->end,
      *shared->through, [shared](Status status) {
        if (!status) {
          host::ReadPermit refusal;
          refusal.status = std::move(status);
          return shared->done(std::move(refusal));
        }
        shared->context.read_trusted(shared->range, host::ReadMode::kLocal,
                                     [shared](host::ReadPermit later) {
                                       check_locks(std::move(*shared), std::move(later));
                                     });
      });
}

}  // namespace

bool heeds_locks(GroupId group, const ReadOptions& options) {
  return is_range_group(group) && options.snapshot == 0 &&
         (options.consistency != Consistency::kLocal || options.staleness_ns_max ||
          options.min_index);
}

bool heeds_adds(GroupId group, const ReadOptions& options) {
  return options.consistency != Consistency::kLocal && heeds_locks(group, options);
}

std::shared_ptr<const std::vector<kv::Selector>> selectors_of(
    const std::vector<kv::Claim>& claims) {
  auto selectors = std::make_shared<std::vector<kv::Selector>>();
  for (const kv::Claim& claim : claims) {
    selectors->push_back({std::string(claim.start), std::string(claim.span_end)});
  }
  return selectors;
}

Status WholePage::measure(const kv::KvReader& reader, kv::ScanRequest request,
                          const kv::ScanPage& page) {
  if (is_taken_ || !page.is_cut || 2 * page.items.size() >= request.items_max) return Status::ok();
  request.ends_at_lock = request.heeds_adds = false;
  const Result<kv::ScanPage> whole = reader.scan(request);
  if (!whole) return whole.status();
  if (whole->next) (request.reverse ? request.start : request.end) = *whole->next;
  const kv::Claim span{std::max(request.start, kv::kLowestKey), kv::closed_end(request.end),
                       kv::LockMode::kRead};
  if (span.start < span.span_end) keys_ = selectors_of({span});
  return Status::ok();
}

std::shared_ptr<const std::vector<kv::Selector>> WholePage::take_keys() {
  is_taken_ = keys_ != nullptr;
  return std::move(keys_);
}

bool has_adds(const host::ReadPermit& permit, std::string_view key) {
  const std::shared_ptr<const kv::KvReader> reader = kv::reader_of(*permit.state_machine);
  return reader->transactions()->has_had_adds() && reader->transactions()->has_adds(key, [] {});
}

std::optional<std::pair<std::string, std::string>> awaited_by(const ScanQuery& query) {
  if (span_of(query).is_empty()) return std::nullopt;
  if (query.count_only) return std::pair(query.start, query.end);
  if (!query.reverse) return std::pair(query.start, key_after(query.start));
  if (query.end.size() > 1 && query.end.back() == '\0')
    return std::pair(query.end.substr(0, query.end.size() - 1), query.end);
  return std::nullopt;  // No key comes just before this end.
}

bool is_free(const host::ReadPermit& permit, std::string_view key) {
  const std::shared_ptr<const kv::KvReader> reader = kv::reader_of(*permit.state_machine);
  const kv::TxnTable& locks = *reader->transactions();
  // A key that is not here yet could arrive with a merge, and with a lock, before it is read.
  return (locks.empty() || !locks.newest_change(key, key_after(key))) &&
         reader->descriptor().owns(key);
}

void await_locks(const NodeServiceContext& context, admission::Account account, GroupId range,
                 const host::ReadPermit& permit, std::string start, std::string end,
                 Callback<void(host::ReadPermit)> done) {
  check_locks(
      {context, std::move(account), range, std::move(start), std::move(end), std::move(done)},
      permit);
}

}  // namespace multiraft::service
