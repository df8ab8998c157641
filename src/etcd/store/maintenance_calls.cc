// The services Cluster and Maintenance, without Snapshot.

#include <algorithm>
#include <string>
#include <utility>

#include "etcd/api/cluster.pb.h"
#include "etcd/mvcc/reads.h"
#include "etcd/store/methods.h"
#include "registry/view.h"
#include "service/leader_transfer.h"

namespace multiraft::etcd {
namespace {

/// Kubernetes sends progress requests only from 3.5.13 on, and Patroni accepts only digits.
constexpr const char* kEtcdVersion = "3.5.30";
constexpr Error kAlarmsAreDerived{
    etcd_api::Code::kUnimplemented,
    "multiraft: NOSPACE cannot be raised manually, because it depends on the size of the store: "
    "lower its quota_bytes instead"};

void reply_status(Handler& handler, const raft::RaftStatus& raft) {
  const mvcc::Meta& meta = handler.store().status().meta;
  // Tools divide by the size.
  const auto bytes = static_cast<int64_t>(std::max<uint64_t>(meta.bytes_used, 1));
  etcdserverpb::StatusResponse response;
  response.set_version(kEtcdVersion);
  response.set_dbsize(bytes);
  response.set_dbsizeinuse(bytes);
  response.set_dbsizequota(
      static_cast<int64_t>(std::min<uint64_t>(meta.settings.quota_bytes, INT64_MAX)));
  response.set_leader(raft.soft_state.leader.node().value);
  response.set_raftindex(raft.hard_state.commit.value);
  response.set_raftterm(raft.hard_state.term.value);
  response.set_raftappliedindex(raft.applied_index.value);
  response.set_islearner(std::ranges::count(raft.conf_state.learners, raft.id) > 0);
  if (!raft.soft_state.leader) response.add_errors(std::string(etcd_api::kNoLeader.text));
  if (meta.no_space()) {
    response.add_errors("memberID:" + to_string(raft.id.node()) + " alarm:NOSPACE ");
  }
  handler.reply_with(response);
}

Error error_of_transfer(const Status& status) {
  if (status.code() == StatusCode::kNotLeader) return etcd_api::kNotLeader;
  return status.code() == StatusCode::kConflict ? etcd_api::kBadTransferee : to_error(status);
}

}  // namespace

void serve_status(Handler& handler, std::string_view message) {
  etcdserverpb::StatusRequest request;
  if (!handler.parse(message, request)) return;
  Context& context = handler.store().context();
  context.host.status(handler.store().group(), context.executor,
                      [self = handler.shared_from_this()](Result<host::ReplicaStatus> status) {
                        if (self->has_ended()) return;
                        if (!status) return self->fail(to_error(status.status()));
                        reply_status(*self, status->raft);
                      });
}

void serve_members(Handler& handler, std::string_view message) {
  etcdserverpb::MemberListRequest request;
  if (!handler.parse(message, request)) return;
  Store& store = handler.store();
  const auto view = store.context().node.registry();
  const registry::GroupRecord* const group = view->group(store.group());
  if (group == nullptr) return handler.fail(etcd_api::kStopped);
  etcdserverpb::MemberListResponse response;
  for (const registry::MemberRecord& record : group->members) {
    const registry::NodeRecord* const node = view->node(record.replica.node());
    if (record.leaving || node == nullptr) continue;
    etcdserverpb::Member& member = *response.add_members();
    member.set_id(node->id.value);
    member.set_name("node-" + to_string(node->id));
    member.add_peerurls("raft://" + node->raft_address);
    member.set_islearner(!record.voter);
    std::string url = registry::store_url(*node, store.status().record);
    if (!url.empty()) member.add_clienturls(std::move(url));
  }
  handler.reply_with(response);
}

/// Disarming is accepted, but the alarm ends only when there is space again.
void serve_alarm(Handler& handler, std::string_view message) {
  etcdserverpb::AlarmRequest request;
  if (!handler.parse(message, request)) return;
  if (request.action() == etcdserverpb::AlarmRequest::ACTIVATE) {
    return handler.fail(kAlarmsAreDerived);
  }
  etcdserverpb::AlarmResponse response;
  if (handler.store().status().meta.no_space() && request.alarm() != etcdserverpb::CORRUPT) {
    etcdserverpb::AlarmMember& alarm = *response.add_alarms();
    alarm.set_memberid(handler.store().signature().member_id);
    alarm.set_alarm(etcdserverpb::NOSPACE);
  }
  handler.reply_with(response);
}

/// The engine frees space by itself.
void serve_defragment(Handler& handler, std::string_view message) {
  etcdserverpb::DefragmentRequest request;
  etcdserverpb::DefragmentResponse response;
  if (handler.parse(message, request)) handler.reply_with(response);
}

void serve_hash(Handler& handler, std::string_view message) {
  etcdserverpb::HashRequest request;
  if (!handler.parse(message, request)) return;
  handler.answer(host::ReadMode::kLocal, RowReader::Effort::kWhole,
                 [](kv::StoreRows& rows) -> Result<mvcc::Answer> {
                   Result<mvcc::Answer> keys = mvcc::read_hash(rows, 0);
                   if (!keys || keys->error) return keys;
                   mvcc::Answer answer;
                   answer.begin<etcdserverpb::HashResponse>(keys->header->revision())
                       .set_hash(keys->as<etcdserverpb::HashKVResponse>().hash());
                   return answer;
                 });
}

void serve_hash_kv(Handler& handler, std::string_view message) {
  etcdserverpb::HashKVRequest request;
  if (!handler.parse(message, request)) return;
  handler.answer(handler.store().mode_to_read(request.revision()), RowReader::Effort::kWhole,
                 [revision = request.revision()](kv::StoreRows& rows) {
                   return mvcc::read_hash(rows, revision);
                 });
}

void serve_move_leader(Handler& handler, std::string_view message) {
  etcdserverpb::MoveLeaderRequest request;
  if (!handler.parse(message, request)) return;
  Store& store = handler.store();
  if (!store.status().leads) return handler.fail(etcd_api::kNotLeader);
  if (request.targetid() == 0) return handler.fail(etcd_api::kBadTransferee);
  Context& context = store.context();
  service::transfer_leadership(
      context.host, context.executor, context.env.clock(), context.node.registry(), store.group(),
      NodeId(request.targetid()),
      [self = handler.shared_from_this()](const service::TransferResult& result) {
        if (self->has_ended()) return;
        if (!result.status) return self->fail(error_of_transfer(result.status));
        etcdserverpb::MoveLeaderResponse response;
        self->reply_with(response);
      });
}

}  // namespace multiraft::etcd
