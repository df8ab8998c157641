#include "etcd/mvcc/command.h"

#include <cstring>
#include <string>

#include "base/assert.h"
#include "base/bytes.h"
#include "etcd/api/validation.h"
#include "kv/command.h"

namespace multiraft::mvcc {
namespace {

/// A node whose disk is nearly full refuses these.
bool takes_space(Kind kind, const google::protobuf::Message& request) {
  if (kind == Kind::kTxn) {
    return etcd_api::puts(static_cast<const etcdserverpb::TxnRequest&>(request));
  }
  return kind == Kind::kPut || kind == Kind::kLeaseGrant || kind == Kind::kUserAdd ||
         kind == Kind::kRoleAdd || kind == Kind::kUserGrantRole ||
         kind == Kind::kRoleGrantPermission;
}

std::string begin_command(Kind kind, Origin origin, bool grows = false) {
  std::string bytes = kv::begin_store_command(grows, Term(origin.term));
  ByteWriter out(bytes);
  out.u8(static_cast<uint8_t>(kind));
  out.u64(origin.asker);
  out.u64(origin.call);
  return bytes;
}

}  // namespace

SharedBytes encode_request(Kind kind, Origin origin, google::protobuf::Message& request) {
  MR_ASSERT(kind < Kind::kConfigure);
  request.DiscardUnknownFields();
  const std::string start = begin_command(kind, origin, takes_space(kind, request));
  return SharedBytes::make(start.size() + request.ByteSizeLong(), [&](char* data) {
    std::memcpy(data, start.data(), start.size());
    request.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(data + start.size()));
  });
}

SharedBytes encode_configure(Origin origin, const Settings& settings, int64_t first_revision,
                             int64_t by_clock) {
  std::string bytes = begin_command(Kind::kConfigure, origin);
  for (const uint64_t number :
       {settings.id, settings.epoch, settings.version, settings.quota_bytes,
        static_cast<uint64_t>(first_revision), static_cast<uint64_t>(by_clock)}) {
    ByteWriter(bytes).u64(number);
  }
  return SharedBytes::copy_of(bytes);
}

SharedBytes encode_renew(Origin origin, std::span<const int64_t> ids) {
  MR_ASSERT(ids.size() <= kLeasesAtOnce);
  std::string bytes = begin_command(Kind::kRenew, origin);
  for (const int64_t id : ids) ByteWriter(bytes).u64(static_cast<uint64_t>(id));
  return SharedBytes::copy_of(bytes);
}

SharedBytes encode_expire(Origin origin, std::span<const Lease> leases) {
  MR_ASSERT(leases.size() <= kLeasesAtOnce);
  std::string bytes = begin_command(Kind::kExpire, origin);
  ByteWriter out(bytes);
  for (const Lease& lease : leases) {
    out.u64(static_cast<uint64_t>(lease.id));
    out.u64(lease.renewals);
  }
  return SharedBytes::copy_of(bytes);
}

SharedBytes encode_sweep(Origin origin) {
  return SharedBytes::copy_of(begin_command(Kind::kSweep, origin));
}

bool is_renewal(std::string_view payload) {
  kv::CommandView outer;
  if (!kv::is_store_command(payload) ||
      kv::decode_command(payload, outer) != kv::ResultCode::kApplied) {
    return false;
  }
  const std::optional<CommandView> command = decode_command(outer.value);
  return command && command->kind == Kind::kRenew;
}

std::optional<CommandView> decode_command(std::string_view command) {
  ByteReader in(command);
  const CommandView view{
      static_cast<Kind>(in.u8()), {in.u64(), in.u64()}, in.bytes(in.remaining())};
  return in.failed() ? std::nullopt : std::optional(view);
}

}  // namespace multiraft::mvcc
