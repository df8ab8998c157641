#include "cluster/common/messages.h"

#include "base/call_operations.h"
#include "base/field_codec.h"
#include "base/tagged_fields.h"
#include "cluster/common/footprint_codec.h"
#include "registry/key_table.h"

namespace multiraft::cluster {
namespace {

constexpr uint8_t kVersion = admin_operation::kMembership;

template <class Io>
struct AdminFields {
  Io& io;
  void operator()(MembershipCheck& m) { io(m.group, m.replica); }
  void operator()(RemovedNotice& m) { io(m.group, m.replica); }
  void operator()(LeaderQuery& m) { io(m.group); }
  void operator()(IdentityProbe&) {}
  void operator()(MembersQuery&) {}
  void operator()(LeaderHint& m) { io(m.group); }
  void operator()(RegistryQuery&) {}
  void operator()(ReplicasQuery& m) { io(m.from); }
  void operator()(RangeStatsQuery& m) { io(m.range); }
  void operator()(LoadQuery& m) { io(m.from, m.problems); }
  void operator()(TransferOrder& m) { io(m.range, m.to); }
  void operator()(BorderOrder& m) { io(m.range, m.key); }
  void operator()(PlacementQuery& m) { io(m.range); }
  void operator()(FlushHint&) {}
  void operator()(MergeReadyQuery& m) {
    io(m.member, m.left, m.right, m.left_version, m.right_version);
  }
  void operator()(ForceOrder&) {}
  void operator()(RestoreOrder& m) { io(m.lost); }
  void operator()(RemnantsQuery&) {}
  void operator()(RegistryNotice& m) { io(m.mark.restorations, m.mark.version); }
  void operator()(EnforcementCheck&) {}
  void operator()(SealOrder& m) { io(m.replica); }
  void operator()(RemnantsOrder&) {}
  void operator()(StateQuery& m) { io(m.group); }
  void operator()(VersionCheck& m) { io(m.version); }
  void operator()(MeasurementsQuery& m) {
    io(m.ranges, m.top);
    io.require(m.ranges.size() <= MeasurementsQuery::kRangesMax &&
               m.top <= MeasurementsQuery::kTopMax);
  }
};

template <size_t I = 0>
bool make_admin(uint8_t kind, AdminRequest& request) {
  if constexpr (I == std::variant_size_v<AdminRequest>) {
    return false;
  } else {
    if (kind != I + 1) return make_admin<I + 1>(kind, request);
    request.emplace<I>();
    return true;
  }
}

template <class... T>
SharedBytes bytes_of(const T&... values) {
  return SharedBytes::copy_of(encode_fields(values...));
}

/// `what` names the message in the error.
template <class Message>
Result<Message> read_message(std::string_view bytes, const char* what) {
  Message message{};
  if (decode_fields(bytes, message)) return message;
  return Status(StatusCode::kCorruption, std::string("malformed ") + what);
}

/// The same for a message that follows kVersion.
template <class Message>
Result<Message> read_versioned(std::string_view bytes, const char* what) {
  ByteReader in(bytes);
  const uint8_t version = in.u8();
  if (in.failed() || version == kVersion) {
    return read_message<Message>(in.bytes(in.remaining()), what);
  }
  return Status(StatusCode::kCorruption, "version " + std::to_string(version) +
                                             " of the membership protocol is not supported");
}

}  // namespace

constexpr JoinAnswer::Kind last_of(JoinAnswer::Kind) { return JoinAnswer::Kind::kRefused; }
constexpr MembershipStatus last_of(MembershipStatus) { return MembershipStatus::kGivenUp; }

template <class Io, MaybeConst<JoinRequest> M>
void fields(Io& io, M& m) {
  io(m.cluster, m.node, m.uuid, m.raft_address, m.api_address, m.initial_group,
     m.replaces_lost_disk, m.versions);
  if constexpr (Io::kDecodes) {
    if (io.in.remaining() == 0) return;
    io(m.names_lost_disk);
    io.require(m.names_lost_disk);
  } else if (m.names_lost_disk) {
    io(m.names_lost_disk);
  }
}

template <class Io, MaybeConst<JoinAnswer> M>
void fields(Io& io, M& m) {
  io(m.kind, m.text, m.leader_address, m.cluster, m.registry_replica, m.serial_floor, m.nodes);
  io.require(m.kind >= JoinAnswer::Kind::kAccepted);
  if constexpr (Io::kDecodes) {
    if (io.in.remaining() == 0) return;
  } else {
    if (m.revoked_keys.empty()) return;
  }
  io(m.revoked_keys);
  io.require(!m.revoked_keys.empty() &&
             m.revoked_keys.size() <= registry::KeyTable::kRevocationsMax);
}

template <class Io, MaybeConst<Members> M>
void fields(Io& io, M& m) {
  io(m.version, m.self, m.nodes);
}

template <class Io, MaybeConst<RegistryPosition> M>
void fields(Io& io, M& m) {
  io(m.restorations, m.leader_known, m.last_term, m.last_index);
}

template <class Io, MaybeConst<Silence> M>
void fields(Io& io, M& m) {
  io(m.node, m.seconds);
}

template <class Io, MaybeConst<RangeStats> M>
void fields(Io& io, M& m) {
  io(m.size_bytes, m.writes_per_s, m.reads_per_s, m.bytes_per_s, m.is_full, m.not_split);
  if constexpr (Io::kDecodes) {
    if (io.in.remaining() > 0) m.footprint.emplace();
  }
  if (m.footprint) footprint_fields(io, *m.footprint, m.size_bytes);
}

// Within a list, the end of the message cannot show whether there is a footprint.
template <class Io, MaybeConst<MeasuredRange> M>
void fields(Io& io, M& m) {
  auto& stats = m.stats;
  io(m.id, stats.size_bytes, stats.writes_per_s, stats.reads_per_s, stats.bytes_per_s,
     stats.is_full, stats.not_split);
  if constexpr (Io::kDecodes) {
    footprint_fields(io, stats.footprint.emplace(), stats.size_bytes);
  } else {
    const Footprint footprint = stats.footprint.value_or(Footprint());
    footprint_fields(io, footprint, stats.size_bytes);
  }
}

template <class Io, MaybeConst<ReplicaReport> M>
void fields(Io& io, M& m) {
  io(m.group, m.replica, m.voters, m.voters_outgoing, m.learners, m.last_term, m.last_index,
     m.version, m.start, m.end);
}

template <class Io, MaybeConst<ReplicaReports> M>
void fields(Io& io, M& m) {
  io(m.more, m.replicas);
  io.require(!m.more || !m.replicas.empty());
}

// A request begins with the number of its alternative, counted from 1.
void fields(FieldEncoder& io, AdminRequest request) {
  io(static_cast<uint8_t>(request.index() + 1));
  std::visit(AdminFields<FieldEncoder>{io}, request);
}
void fields(FieldDecoder& io, AdminRequest& request) {
  io.require(make_admin(io.in.u8(), request));
  std::visit(AdminFields<FieldDecoder>{io}, request);
}

SharedBytes encode(const JoinRequest& request) { return bytes_of(kVersion, request); }
Result<JoinRequest> decode_join_request(std::string_view bytes) {
  return read_versioned<JoinRequest>(bytes, "request to join");
}

SharedBytes encode(const JoinAnswer& answer) { return bytes_of(kVersion, answer); }
Result<JoinAnswer> decode_join_answer(std::string_view bytes) {
  return read_versioned<JoinAnswer>(bytes, "response to a join");
}

SharedBytes encode(const AdminRequest& request) { return bytes_of(kVersion, request); }
Result<AdminRequest> decode_admin_request(std::string_view bytes) {
  return read_versioned<AdminRequest>(bytes, "question of a node");
}

SharedBytes encode(const RegistryPosition& position) { return bytes_of(kVersion, position); }
Result<RegistryPosition> decode_registry_position(std::string_view bytes) {
  return read_versioned<RegistryPosition>(bytes, "position of a registry");
}

CallPayload encode(const Silences& silences) {
  return {{}, with_tagged({}, CallTag::kSilences, silences)};
}
Result<Silences> decode_silences(const CallPayload& payload) {
  Silences silences;
  if (payload.body.empty() && read_tagged(payload.tags, CallTag::kSilences, silences))
    return silences;
  return Status(StatusCode::kCorruption, "malformed list of unreachable nodes");
}

SharedBytes encode(const ReplicaReports& reports) { return bytes_of(kVersion, reports); }
Result<ReplicaReports> decode_replica_reports(std::string_view bytes) {
  return read_versioned<ReplicaReports>(bytes, "list of replicas");
}

SharedBytes encode(const Members& members) { return bytes_of(kVersion, members); }
Result<Members> decode_members(std::string_view bytes) {
  return read_versioned<Members>(bytes, "list of members");
}

SharedBytes encode(const RangeStats& stats) { return bytes_of(kVersion, stats); }
Result<RangeStats> decode_range_stats(std::string_view bytes) {
  return read_versioned<RangeStats>(bytes, "measurements of a range");
}

SharedBytes encode(const Measurements& measurements) { return bytes_of(kVersion, measurements); }
Result<Measurements> decode_measurements(std::string_view bytes) {
  return read_versioned<Measurements>(bytes, "measurements of ranges");
}

SharedBytes encode(MembershipStatus verdict) { return bytes_of(verdict); }
Result<MembershipStatus> decode_verdict(std::string_view bytes) {
  return read_message<MembershipStatus>(bytes, "verdict");
}

SharedBytes encode_leader_known(bool known) { return bytes_of(known); }
Result<bool> decode_leader_known(std::string_view bytes) {
  return read_message<bool>(bytes, "response about a leader");
}

SharedBytes encode_leader_hint(NodeId leader) { return bytes_of(leader); }
Result<NodeId> decode_leader_hint(std::string_view bytes) {
  return read_message<NodeId>(bytes, "hint of a leader");
}

SharedBytes encode(const StateDirId& uuid) { return bytes_of(uuid); }
Result<StateDirId> decode_uuid(std::string_view bytes) {
  return read_message<StateDirId>(bytes, "uuid");
}

}  // namespace multiraft::cluster
