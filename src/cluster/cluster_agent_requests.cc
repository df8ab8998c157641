// The agent passes the requests of other nodes to its parts, and encodes their answers.

#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "cluster/cluster_agent.h"
#include "cluster/common/footprint_codec.h"
#include "cluster/members/state_search.h"

namespace multiraft::cluster {
namespace {

SharedBytes text_bytes(std::string_view text) { return SharedBytes::copy_of(text); }

/// For a request whose answer is a status alone.
Callback<void(Status)> with_status(JoinServer::Respond respond) {
  return [respond = std::move(respond)](const Status& status) mutable {
    respond(status.code(), text_bytes(status.message()));
  };
}

template <class Message>
Callback<void(Result<Message>)> with_encoded(JoinServer::Respond respond) {
  return [respond = std::move(respond)](const Result<Message>& message) mutable {
    if (message) return respond(StatusCode::kOk, encode(*message));
    respond(message.status().code(), text_bytes(message.status().message()));
  };
}
constexpr auto with_reports = with_encoded<ReplicaReports>;

/// True for a group that was deleted or a range that was merged away, which need no leader. A
/// restored registry may have lost a group; of a range, its number tells when it was made.
bool has_ended(const registry::RegistryView& view, NodeId asking, GroupId group) {
  if (view.empty() || view.group(group)) return false;
  if (!is_range_group(group)) return view.restorations() == 0;
  const uint64_t serial = group.value - kFirstRangeGroup.value;
  return serial <= UINT32_MAX &&
         view.is_removed(group, ReplicaId::make(asking, static_cast<uint32_t>(serial)));
}

}  // namespace

void Controller::ClusterAgent::on_request(NodeId from, const wire::Request& request,
                                          Respond respond) {
  if (request.kind == wire::RequestKind::kJoin) {
    return join_server_.on_request(from, request.payload, std::move(respond));
  }
  const Result<AdminRequest> decoded = decode_admin_request(request.payload);
  if (!decoded)
    return respond(StatusCode::kInvalidArgument, text_bytes(decoded.status().message()));
  answer(from, *decoded, std::move(respond));
}

/// The other node may give up its replicas because of this answer. So it needs a leader that a
/// quorum has just confirmed: a former one may already have been replaced.
void Controller::ClusterAgent::answer_leader_query(NodeId from, GroupId group, Respond respond) {
  if (has_ended(*context_.view(), from, group)) {
    return context_.read_barrier(
        [this, from, group, respond = std::move(respond)](const Status& fresh) mutable {
          respond(StatusCode::kOk,
                  encode_leader_known(fresh && has_ended(*context_.view(), from, group)));
        });
  }
  context_.confirm_leader(
      group, [from, respond = std::move(respond)](const host::ReadPermit& permit) mutable {
        const bool known =
            permit.status && permit.leader != raft::kNoReplica && permit.leader.node() != from;
        respond(StatusCode::kOk, encode_leader_known(known));
      });
}

void Controller::ClusterAgent::answer_registry_query(Respond respond) {
  auto report = [this,
                 respond = std::move(respond)](const Result<host::ReplicaStatus>& status) mutable {
    RegistryPosition position;
    position.restorations = static_cast<uint32_t>(context_.view()->restorations());
    if (status) {
      position.leader_known = status->raft.soft_state.leader != raft::kNoReplica;
      position.last_term = status->last_term;
      position.last_index = status->last_index;
    }
    // Between an old group 0 and its successor: nobody else may create one now.
    if (context_.view()->empty() && !context_.followed->empty()) position.leader_known = true;
    respond(StatusCode::kOk, encode(position));
  };
  context_.replica_status(registry::kRegistryGroup, std::move(report));
}

void Controller::ClusterAgent::answer(NodeId from, const AdminRequest& request, Respond respond) {
  if (!from && !std::holds_alternative<MembershipCheck>(request)) {
    // A removed node may ask about itself. All other requests of unknown nodes are refused.
    MR_COVERAGE("meta: request of an unknown node refused");
    respond(StatusCode::kNotFound, text_bytes("only members of the cluster may send this request"));
    return;
  }
  if (const auto* check = std::get_if<MembershipCheck>(&request)) {
    respond(StatusCode::kOk, encode(departure_.testify(check->group, check->replica)));
  } else if (const auto* notice = std::get_if<RemovedNotice>(&request)) {
    departure_.on_notice(notice->group, notice->replica);
    respond(StatusCode::kOk, {});
  } else if (const auto* query = std::get_if<LeaderQuery>(&request)) {
    answer_leader_query(from, query->group, std::move(respond));
  } else if (const auto* hint = std::get_if<LeaderHint>(&request)) {
    leader_hints_.answer(hint->group, [respond = std::move(respond)](NodeId leader) mutable {
      respond(StatusCode::kOk, encode_leader_hint(leader));
    });
  } else if (const auto* state = std::get_if<StateQuery>(&request)) {
    confirm_state(context_, state->group, with_status(std::move(respond)));
  } else if (const auto* needed = std::get_if<VersionCheck>(&request)) {
    with_status(std::move(respond))(version_watch_.check(needed->version));
  } else if (const auto* measured = std::get_if<RangeStatsQuery>(&request)) {
    std::optional<RangeStats> stats = range_stats_.find(measured->range);
    if (!stats) return respond(StatusCode::kNotFound, text_bytes("the range is not measured here"));
    respond(StatusCode::kOk, encode(*stats));
  } else if (const auto* selection = std::get_if<MeasurementsQuery>(&request)) {
    respond(StatusCode::kOk, encode(select_measurements(range_stats_, *selection)));
  } else if (std::get_if<FlushHint>(&request)) {
    flush_hints_.flush([respond = std::move(respond)]() mutable { respond(StatusCode::kOk, {}); });
  } else if (const auto* merge = std::get_if<MergeReadyQuery>(&request)) {
    merger_.get_ready(*merge, with_status(std::move(respond)));
  } else if (const auto* order = std::get_if<RestoreOrder>(&request)) {
    restore_now()(order->lost, with_status(std::move(respond)));
  } else if (std::get_if<IdentityProbe>(&request)) {
    respond(StatusCode::kOk, encode(context_.uuid));
  } else if (std::get_if<RegistryQuery>(&request)) {
    answer_registry_query(std::move(respond));
  } else if (const auto* replicas = std::get_if<ReplicasQuery>(&request)) {
    report_replicas(context_, replicas->from,
                    [respond = std::move(respond)](const ReplicaReports& reports) mutable {
                      respond(StatusCode::kOk, encode(reports));
                    });
  } else if (std::get_if<RemnantsQuery>(&request)) {
    remnants_.report(with_reports(std::move(respond)));
  } else if (std::get_if<RemnantsOrder>(&request)) {
    remnants_.save_and_report(with_reports(std::move(respond)));
  } else if (const auto* seal = std::get_if<SealOrder>(&request)) {
    sealer_.seal(seal->replica, with_reports(std::move(respond)));
  } else if (const auto* required = std::get_if<RegistryNotice>(&request)) {
    trust_link_.on_notice(from, required->mark);
    respond(StatusCode::kOk, {});
  } else if (std::get_if<EnforcementCheck>(&request)) {
    trust_link_.check_enforcement(with_encoded<Silences>(std::move(respond)));
  } else if (std::get_if<MembersQuery>(&request)) {
    Members members{search_.registry_version(), context_.self, addresses_.all()};
    members.nodes.push_back({context_.self, options_.raft_address, context_.uuid});
    respond(StatusCode::kOk, encode(members));
  } else {
    placement_.serve(request,
                     [respond = std::move(respond)](const Result<CallPayload>& result) mutable {
                       if (result) return respond(StatusCode::kOk, *result);
                       respond(result.status().code(), text_bytes(result.status().message()));
                     });
  }
}

}  // namespace multiraft::cluster
