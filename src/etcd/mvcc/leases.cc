#include "etcd/mvcc/leases.h"

#include <algorithm>
#include <string>
#include <vector>

namespace multiraft::mvcc {
namespace {

/// A command ends no further lease once it has changed this much.
constexpr size_t kExpiredBytesMax = size_t{4} << 20;

/// Gives the lease a new renewal number. The counter belongs to the whole store, so the number also
/// differs from all numbers of an earlier lease with the same id.
void start_again(Writer& writer, LeaseRow row, bool existed) {
  row.lease.renewals = ++writer.meta().renewals;
  writer.set_fixed_row(lease_key(row.lease.id), encode_lease(row), existed);
  writer.note(row.lease);
}

/// Deletes the lease and all of its keys in one revision, so no reader sees only some of them gone.
void end_lease(Writer& writer, const LeaseRow& row) {
  const int64_t id = row.lease.id;
  writer.set_row(lease_key(id), {}, lease_key(id).size() + encode_lease(row).size());
  --writer.meta().leases;
  // Rows must not be written during a scan, so the keys are collected first, one piece at a time.
  for (std::string from; writer.state().ok();) {
    std::vector<std::string> keys;
    size_t bytes = 0;
    const auto take = [&](std::string_view key) {
      bytes += sizeof(std::string) + keys.emplace_back(key).size();
      return bytes < kPieceBytesMax;
    };
    writer.state().for_each_key_of(id, take, from);
    for (const std::string& key : keys) {
      const Head head = writer.state().newest(key);
      // The index of attached keys disagrees with the key itself only if rows are damaged.
      if (!head.exists() || head.lease != id) writer.state().refuse(etcd_api::kDamaged);
      writer.erase(key, head);
    }
    if (bytes < kPieceBytesMax) break;
    from = keys.back() + '\0';
  }
  writer.end_revision();
  writer.note({id});
}

}  // namespace

void run_grant(Writer& writer, const etcdserverpb::LeaseGrantRequest& request) {
  State& state = writer.state();
  if (request.id() == 0) state.refuse(etcd_api::kLeaseNotFound);
  if (state.meta.no_space()) state.refuse(etcd_api::kNoSpace);
  if (state.lease(request.id())) state.refuse(etcd_api::kLeaseExists);
  if (++state.meta.leases > kLeasesMax) state.refuse(etcd_api::kTooManyLeases);
  const Lease lease{request.id(), std::max(request.ttl(), etcd_api::kLeaseSecondsMin)};
  start_again(writer, {lease}, false);
  if (auto* response = writer.answer<etcdserverpb::LeaseGrantResponse>()) {
    response->set_id(lease.id);
    response->set_ttl(lease.ttl_s);
  }
}

void run_revoke(Writer& writer, const etcdserverpb::LeaseRevokeRequest& request) {
  const std::optional<LeaseRow> row = writer.state().lease(request.id());
  if (!row) return writer.state().refuse(etcd_api::kLeaseNotFound);
  end_lease(writer, *row);
  writer.answer<etcdserverpb::LeaseRevokeResponse>();
}

// Every id gets exactly one entry in Applied::leases, also if its lease no longer exists, because
// the proposer matches the entries to its keep-alive requests by position.
void run_renew(Writer& writer, std::span<const Lease> leases) {
  for (const Lease& lease : leases) {
    const std::optional<LeaseRow> row = writer.state().lease(lease.id);
    row ? start_again(writer, *row, true) : writer.note({lease.id});
  }
}

// The leader decided on this expiry before the command entered the log, and a renewal may have been
// committed in between. The client may already have the response to that renewal, so the lease ends
// only if its renewal number is still the one that the leader saw.
void run_expire(Writer& writer, std::span<const Lease> leases) {
  for (const Lease& lease : leases) {
    if (writer.changed_bytes() > kExpiredBytesMax) return;
    const std::optional<LeaseRow> row = writer.state().lease(lease.id);
    if (row && row->lease.renewals == lease.renewals) end_lease(writer, *row);
  }
}

}  // namespace multiraft::mvcc
