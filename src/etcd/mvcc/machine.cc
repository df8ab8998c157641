#include "etcd/mvcc/machine.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "etcd/api/validation.h"
#include "etcd/mvcc/compaction.h"
#include "etcd/mvcc/leases.h"
#include "etcd/mvcc/txn.h"
#include "etcd/mvcc/users.h"
#include "etcd/mvcc/writer.h"

namespace multiraft::mvcc {
namespace {

template <class Request>
void run_call(Writer& writer, std::string_view body, void (*run)(Writer&, const Request&)) {
  // The proposer has validated the request already, but every replica validates it again. A bad
  // command must be refused in the same way everywhere, instead of stopping all replicas.
  Request request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return writer.state().refuse(etcd_api::kMalformed);
  }
  if constexpr (requires { etcd_api::validate(request); }) {
    writer.state().refuse(etcd_api::validate(request));
  }
  if (writer.state().ok()) run(writer, request);
}

void run_lease_batch(Writer& writer, const CommandView& command) {
  const bool expires = command.kind == Kind::kExpire;
  ByteReader in(command.body);
  std::vector<Lease> leases;
  while (in.remaining() > 0 && leases.size() < kLeasesAtOnce) {
    leases.push_back({static_cast<int64_t>(in.u64()), 0, expires ? in.u64() : 0});
  }
  if (!in.complete()) return writer.state().refuse(etcd_api::kMalformed);
  expires ? run_expire(writer, leases) : run_renew(writer, leases);
}

void run_settings(Writer& writer, std::string_view body) {
  ByteReader in(body);
  const Settings settings{in.u64(), in.u64(), in.u64(), in.u64()};
  const auto first_revision = static_cast<int64_t>(in.u64());
  const auto by_clock = static_cast<int64_t>(in.u64());
  if (!in.complete() || first_revision < 1 || by_clock < 0 ||
      std::max(first_revision, by_clock) > kFirstRevisionMax) {
    return writer.state().refuse(etcd_api::kMalformed);
  }
  run_configure(writer, settings, first_revision, by_clock);
}

void dispatch(Writer& writer, const CommandView& command) {
  // Until the first configure command there is no revision to count from. "No leader" tells the
  // client that nothing was applied and that it may retry.
  if (writer.meta().revision == 0 && command.kind != Kind::kConfigure) {
    return writer.state().refuse(etcd_api::kNoLeader);
  }
  switch (command.kind) {
    case Kind::kPut:
      return run_call(writer, command.body, run_put);
    case Kind::kDeleteRange:
      return run_call(writer, command.body, run_delete_range);
    case Kind::kTxn:
      return run_call(writer, command.body, run_txn);
    case Kind::kCompact:
      return run_call(writer, command.body, run_compact);
    case Kind::kLeaseGrant:
      return run_call(writer, command.body, run_grant);
    case Kind::kLeaseRevoke:
      return run_call(writer, command.body, run_revoke);
    case Kind::kUserAdd:
    case Kind::kUserDelete:
    case Kind::kUserChangePassword:
    case Kind::kUserGrantRole:
    case Kind::kUserRevokeRole:
    case Kind::kRoleAdd:
    case Kind::kRoleDelete:
    case Kind::kRoleGrantPermission:
    case Kind::kRoleRevokePermission:
      return run_user_command(writer, command.kind, command.body);
    case Kind::kConfigure:
      return run_settings(writer, command.body);
    case Kind::kRenew:
    case Kind::kExpire:
      return run_lease_batch(writer, command);
    case Kind::kSweep:
      if (command.body.empty()) return run_sweep(writer);
      break;
  }
  writer.state().refuse(etcd_api::kMalformed);
}

}  // namespace

Result<std::unique_ptr<Applied>> execute(std::string_view command, kv::StoreRows& rows,
                                         const kv::StoreInterest& interest,
                                         const AnswerMemory& memory) {
  auto applied = std::make_unique<Applied>();
  applied->interest = interest;
  Writer writer(rows, memory, *applied);
  if (const std::optional<CommandView> view = decode_command(command)) {
    applied->kind = view->kind;
    applied->origin = view->origin;
    dispatch(writer, *view);
  } else {
    writer.state().refuse(etcd_api::kMalformed);
  }
  MR_RETURN_IF_ERROR(writer.finish());
  return applied;
}

Result<std::unique_ptr<kv::StoreEffect>> Machine::run(std::string_view command, kv::StoreRows& rows,
                                                      const kv::StoreInterest& interest) const {
  Result<std::unique_ptr<Applied>> applied = execute(command, rows, interest, answer_memory_);
  if (!applied) return applied.status();
  return std::unique_ptr<kv::StoreEffect>(std::move(*applied));
}

}  // namespace multiraft::mvcc
