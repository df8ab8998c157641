// Writes the first inputs of the corpora: a few valid ones for every structured fuzz target, made
// by the encoders of the product. Run it again after a format has changed.
//
//   fuzz_seeds FUZZ_DIRECTORY

#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backup/archive.h"
#include "backup/stream_format.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/range_groups.h"
#include "base/tagged_fields.h"
#include "cluster/common/messages.h"
#include "cluster/recovery/registry_restore.h"
#include "cluster/recovery/set_aside_store.h"
#include "env/sim/sim_file_system.h"
#include "etcd/mvcc/command.h"
#include "etcd/mvcc/rows.h"
#include "etcd/snapshot/testing/packed_samples.h"
#include "fuzz/backup/etcd_seeds.h"
#include "fuzz/log/directory.h"
#include "fuzz/seeds.h"
#include "host/replica/propose_codec.h"
#include "host/snapshot/snapshot_file.h"
#include "kv/command.h"
#include "kv/idempotency.h"
#include "kv/outcome.h"
#include "kv/rocks/rocks_keys.h"
#include "kv/rocks/tombstone_spans.h"
#include "kv/stored_value.h"
#include "kv/txn/step.h"
#include "kv/txn/txn_rows.h"
#include "log/testing/simulated_log.h"
#include "nodes/gossip/messages.h"
#include "nodes/gossip/packet.h"
#include "nodes/node_facts.h"
#include "raft/conf_change.h"
#include "raft/encoding.h"
#include "registry/codec.h"
#include "registry/command.h"
#include "registry/testing/commands.h"
#include "state_dir/known_nodes.h"
#include "state_dir/node_identity.h"
#include "transport/snapshot/chunk_codec.h"
#include "wire/batch.h"
#include "wire/handshake.h"
#include "wire/snapshot_frames.h"

using namespace multiraft;
using namespace multiraft::fuzz;

namespace {

template <class T>
std::string encoded(const T& value) {
  std::string bytes;
  ByteWriter out(bytes);
  raft::encode(value, out);
  return bytes;
}

/// A u16 length and the bytes, as expected by fuzz::Input::sized().
std::string sized(std::string_view bytes) {
  std::string out;
  ByteWriter writer(out);
  writer.u16(static_cast<uint16_t>(bytes.size()));
  writer.bytes(bytes);
  return out;
}

raft::ConfState joint_conf() {
  raft::ConfState conf;
  conf.voters = {ReplicaId(1), ReplicaId(2)};
  conf.voters_outgoing = {ReplicaId(1), ReplicaId(2), ReplicaId(3)};
  conf.learners = {ReplicaId(4)};
  conf.learners_next = {ReplicaId(3)};
  conf.auto_leave = true;
  return conf;
}

void raft_seeds() {
  const raft::ConfState joint = joint_conf();
  raft::ConfState plain;
  plain.voters = {ReplicaId(1), ReplicaId(2), ReplicaId(3)};
  raft::ConfChange one;
  one.v1 = true;
  one.changes = {{raft::ConfChangeOp::kAddLearner, ReplicaId(9)}};
  raft::ConfChange many;
  many.transition = raft::ConfChangeTransition::kJointExplicit;
  many.changes = {{raft::ConfChangeOp::kAddVoter, ReplicaId(5)},
                  {raft::ConfChangeOp::kRemove, ReplicaId(1)}};
  many.context = SharedBytes::copy_of("why");
  constexpr std::string_view kCorpus = "raft/corpus/encoding";
  put(kCorpus, "hard_state", 0, encoded(raft::HardState{Term(5), ReplicaId(2), LogIndex(7)}));
  put(kCorpus, "conf_state", 1, encoded(joint));
  put(kCorpus, "snapshot", 2, encoded(log::snapshot_at(9, 3)));
  put(kCorpus, "change", 3, raft::encode_conf_change(one).view());
  put(kCorpus, "changes", 4, raft::encode_conf_change(many).view());
  put(kCorpus, "leave", 5, encoded(joint));
  put(kCorpus, "enter", 5, encoded(plain).append(raft::encode_conf_change(many).view()));
}

std::vector<std::pair<std::string, std::string>> log_programs() {
  std::vector<std::pair<std::string, std::string>> programs;
  log::LogHarness h;
  const auto note = [&](const char* name) {
    h.close();
    programs.emplace_back(name, fuzz::program_of(h.env().file_system(), h.options.directory));
    MR_ASSERT(h.open().is_ok());
  };
  MR_ASSERT(h.open().is_ok());
  note("empty");
  h.create(1);
  h.create(2, 5, log::snapshot_at(10, 2));
  h.append(1, 1, 3, 1, 8);
  h.append(2, 11, 2, 2, 8);
  h.save_state(1, {Term(3), ReplicaId(1), LogIndex(2)});
  h.settle();
  note("two_groups");
  h.append(1, 3, 2, 4, 8);  // Replaces the third.
  h.announce(2, log::snapshot_at(20, 3));
  h.settle();
  note("announced");
  h.install(2, log::snapshot_at(20, 3));
  h.compact(1, 2);
  h.create(3);
  h.settle();
  h.remove(3);
  h.settle();
  note("installed");
  for (uint64_t i = 5; i < 18; ++i) {
    h.append(1, i, 1, 5, 8);
    h.settle();
  }
  note("footer");
  for (uint64_t i = 18; i < 90; ++i) {
    h.append(1, i, 1, 5, 8);
    if (i % 10 == 0) h.compact(1, i - 3);
    h.settle();
  }
  note("rewritten");
  return programs;
}

void log_seeds() {
  state_dir::SavedIdentity facts;
  facts.cluster = ClusterId(9);
  facts.node = NodeId(3);
  facts.uuid = {1, 2};
  facts.phase = state_dir::NodePhase::kMember;
  facts.boot_count = 5;
  for (const auto& [name, program] : log_programs()) {
    put("log/corpus/recovery", name + "_scan", 0, program);
    put("log/corpus/recovery", name + "_footers", 1, program);
    put("inspect/corpus/walk", name, 0, program);
    put("inspect/corpus/walk", name + "_node", 1, sized(state_dir::encode_facts(facts)) + program);
  }
}

void kv_state_seeds() {
  const kv::RangeDescriptor range{kv::RangeDescriptor::Kind::kRange, 100, 2, "a", "c"};
  const kv::Position position{LogIndex(7), Term(2), range};
  const std::string value = std::string(kv::ValueHead(kv::Revision(107)).view()) + "value";
  const std::string expiring(kv::ValueHead(kv::Revision(3), kv::WallTime(5)).view());
  const ApplyResult answer =
      kv::encode_outcome({kv::ResultCode::kApplied, true, kv::Revision(3)}, LogIndex(3));
  const std::string execution = kv::encode_execution({kv::WallTime(5), 99, answer});
  put("kv/corpus/table", "position", kv::encode_position({position, true, kv::TabletId(9)}));
  put("kv/corpus/table", "value", value);
  put("kv/corpus/table", "tombstones", kv::encode_tombstones({{"a", "bc", 7}}));
  put("kv/corpus/table", "expiring", expiring);
  put("kv/corpus/table", "execution", execution);
  put("kv/corpus/table", "idempotency_row", kv::idempotency_row("key", "token"));
  put("kv/corpus/table", "outcome", answer.data.view());
  const kv::Holder holder{{"h", kv::Revision(2)}, {NodeId(3), 4}, kv::WallTime(5)};
  const kv::Effect written{kv::Effect::Kind::kPut, kv::WallTime(6), "v"};
  const kv::Effect deleted{kv::Effect::Kind::kDelete, kv::WallTime(7)};
  const kv::Decision decision{true, {{"a", "c", kv::Revision(6)}}};
  put("kv/corpus/table", "lock", kv::encode_lock_row({holder, {written, deleted}}));
  put("kv/corpus/table", "record", kv::encode_record_row({holder, decision}));

  kv::SnapshotEncoder encoder(position);
  std::string snapshot;
  encoder.begin(snapshot);
  encoder.record({kv::Space::kData, "a", value}, snapshot);
  encoder.record({kv::Space::kData, "b", expiring}, snapshot);
  encoder.record({kv::Space::kIdempotency, kv::idempotency_row("b", "token"),
                  std::string(kv::ValueHead(kv::Revision(3)).view()) + execution},
                 snapshot);
  encoder.record({kv::Space::kExpiry, kv::expiry_row(kv::WallTime(5), "b"),
                  kv::ValueHead(kv::Revision(3)).view()},
                 snapshot);
  encoder.end(snapshot);
  put("kv/corpus/snapshot", "spaces", 0, snapshot);
  put("kv/corpus/snapshot", "chunks", 1, snapshot);
  put("kv/corpus/snapshot", "cut", 0, std::string_view(snapshot).substr(0, 60));
}

void wire_seeds() {
  const auto frame = [](const char* name, wire::FrameKind kind, std::string_view bytes) {
    put("wire/corpus/frame", name, bytes);
    put("wire/corpus/payload", name, static_cast<uint8_t>(kind),
        bytes.substr(wire::kFrameHeaderBytes));
  };
  wire::Hello hello;
  hello.cluster = ClusterId(9);
  hello.node = NodeId(2);
  hello.incarnation = 77;
  hello.state = {1, 2};
  hello.boot_count = 5;
  hello.recovered = {100, 200};
  frame("hello", wire::FrameKind::kHello, wire::encode(hello));
  wire::HelloReply reply;
  reply.code = StatusCode::kConflict;
  reply.node = NodeId(1);
  reply.text = "no";
  frame("hello_reply", wire::FrameKind::kHelloReply, wire::encode(reply));
  const wire::BootRecord life{NodeId(2), {1, 2}, 6, 78, {101, 200}};
  reply.code = StatusCode::kStateRollback;
  reply.known = life;
  frame("hello_older", wire::FrameKind::kHelloReply, wire::encode(reply));
  frame("lives", wire::FrameKind::kBootRecords,
        wire::encode(std::vector<wire::BootRecord>{life, life}));
  frame("received", wire::FrameKind::kReceived, wire::encode(wire::Received{100}));
  wire::SnapshotHeader header{
      GroupId(5), ReplicaId::make(NodeId(1), 2), ReplicaId::make(NodeId(2), 3), Term(4),
      6,          log::snapshot_at(8, 4)};
  frame("snapshot_header", wire::FrameKind::kSnapshotHeader, wire::encode(header));
  frame("snapshot_end", wire::FrameKind::kSnapshotEnd, wire::encode(wire::SnapshotEnd{2, 300, 1}));
  frame("snapshot_ack", wire::FrameKind::kSnapshotAck,
        wire::encode(wire::SnapshotAck{3, true, StatusCode::kNoSpace, "full"}));

  wire::GroupMessage message;
  message.group = GroupId(5);
  message.message.type = raft::MessageType::kApp;
  message.message.from = header.from;
  message.message.to = header.to;
  message.message.term = Term(4);
  message.message.entries = log::make_entries(3, 2, 4, 8);
  wire::BatchEncoder encoder;
  encoder.add(message);
  encoder.add(
      wire::Request{1, wire::RequestKind::kPropose, GroupId(5), kv::encode_put("key", "value")});
  encoder.add(wire::Response{1, StatusCode::kOk, SharedBytes::copy_of("answer")});
  encoder.add(wire::Request{
      2, wire::RequestKind::kKeys, {}, {}, 0, 0, 0, with_tagged({}, CallTag::kFenceToken, true)});
  encoder.add(wire::Response{2, StatusCode::kOk, {}, 0, with_tagged({}, CallTag::kSilences, true)});
  encoder.add(wire::Durable{100});
  std::string batch;
  for (const std::string_view part : encoder.finish()) batch += part;
  frame("batch", wire::FrameKind::kBatch, batch);
}

void host_seeds() {
  host::WriteResult result;
  result.index = LogIndex(8);
  result.term = Term(3);
  result.leader = ReplicaId::make(NodeId(2), 1);
  result.result.data = SharedBytes::copy_of("data");
  put("host/corpus/propose", "ok", 0, host::encode_write_result(result).view());
  result.status = Status(StatusCode::kNotLeader, "elsewhere");
  put("host/corpus/propose", "error", static_cast<uint8_t>(StatusCode::kNotLeader),
      host::encode_write_result(result).view());

  env::SimFileSystem files;
  const auto file = [&](const char* name, std::initializer_list<std::string_view> chunks) {
    auto writer =
        host::SnapshotFileWriter::create(files, name,
                                         {GroupId(4), ReplicaId::make(NodeId(2), 1),
                                          raft::Snapshot{LogIndex(9), Term(2), joint_conf()}});
    MR_ASSERT(writer.is_ok());
    for (const std::string_view chunk : chunks) MR_ASSERT((*writer)->append(chunk).is_ok());
    MR_ASSERT((*writer)->finish().is_ok());
    put("host/corpus/snapshot_file", name, 0, *files.read_file(name));
    put("host/corpus/snapshot_file", std::string(name) + "_raw", 1, *files.read_file(name));
  };
  file("no_chunks", {});
  file("chunks", {"first", "second one", "3"});
}

void transport_seeds() {
  transport::ChunkPacker packer;
  std::string frames;
  for (const std::string& content : {std::string(500, 'a'), std::string("short")}) {
    const wire::SnapshotChunk chunk = packer.pack(content);
    const std::string frame = wire::encode_head(chunk) + std::string(chunk.data);
    frames += sized(std::string_view(frame).substr(wire::kFrameHeaderBytes));
  }
  put("transport/corpus/chunk", "frames", 0, frames);
  put("transport/corpus/chunk", "contents", 1,
      "\x0f" + sized("again and again ") + std::string(1, '\0') + sized("once"));
}

void nodes_seeds() {
  using namespace nodes;
  constexpr std::string_view kCorpus = "nodes/corpus/gossip";
  const NodeFacts facts{"a:1", "a:2", "1.0", "zone=a", 2, 300, 1'000, 500, 90, false};
  gossip::MemberUpdate live;
  live.node = live.from = NodeId(3);
  live.incarnation = 300;
  live.has_record = true;
  live.record = {8, "a:9", encode(facts)};
  gossip::MemberUpdate suspect;
  suspect.node = NodeId(1);
  suspect.incarnation = 1;
  suspect.state = MemberState::kSuspect;
  suspect.from = NodeId(3);
  gossip::Message ping;
  ping.kind = gossip::MessageKind::kPing;
  ping.sequence = 200;
  ping.target = NodeId(1);
  ping.updates.members = {live, suspect};
  ping.updates.leaders = {{GroupId(1), 2, Term(9), NodeId(3)}};
  gossip::PacketCodec codec(ClusterId(9), NodeId(3), 5, {});
  put(kCorpus, "datagram", 0, codec.pack(gossip::encode(ping)));
  put(kCorpus, "ping", 1, gossip::encode(ping));
  gossip::Message request;
  request.kind = gossip::MessageKind::kPingRequest;
  request.sequence = 1;
  request.target = NodeId(2);
  request.address = "b:1";
  put(kCorpus, "ping_request", 1, gossip::encode(request));
  gossip::Digest digest;
  digest.members = {{NodeId(1), 5, MemberState::kDead}, {NodeId(3), 6, MemberState::kLive}};
  put(kCorpus, "digest", 2, gossip::encode(digest));
  gossip::Delta delta;
  delta.wanted_members = {NodeId(1)};
  delta.wanted_leaders = {4};
  delta.updates = ping.updates;
  put(kCorpus, "delta", 3, gossip::encode(delta));
  put(kCorpus, "facts", 4, encode(facts));
}

std::vector<registry::RegistryCommand> commands() {
  using namespace registry::testing;
  return {
      bootstrap(),
      join(2),
      join(3),
      create(9, {1, 2, 3}),
      registry::AddMember{GroupId(1), NodeId(3), false},
      registry::SetRole{GroupId(1), ReplicaId::make(NodeId(3), 9), true},
      remove(9, 2),
      registry::ReplicaRemoved{GroupId(9), ReplicaId::make(NodeId(2), 7)},
      registry::UpdateNode{NodeId(2), uuid_of(2), "a:1", "b:2"},
      registry::RaiseClusterVersion{2},
      registry::RestoreRegistry{NodeId(2), uuid_of(2), ReplicaId::make(NodeId(2), 7), "state"},
      join(2, 1, 2, uuid_of(2)),
      registry::MarkNodeLeaving{NodeId(3)},
      registry::SetRegistryVoters{{ReplicaId::make(NodeId(1), 1)}},
      registry::MemberConfirmed{GroupId(1), ReplicaId::make(NodeId(2), 4), true},
      registry::CreateGroups{{{GroupId(5), {{NodeId(1), registry::Place::kVoter}}}}},
      registry::ChangeMembers{GroupId(5), true, true, {{NodeId(2), registry::Place::kVoter}}, 1},
      registry::DeleteGroup{GroupId(9), 1},
      registry::ReplicasDestroyed{{{GroupId(9), ReplicaId::make(NodeId(2), 7)}}},
      registry::RemoveNode{NodeId(2), {NodeId(1)}, 1},
      registry::DrainNode{NodeId(1), true, 1},
      registry::NodeDrained{NodeId(1)},
      registry::CancelOperation{registry::OperationId(5)},
      registry::SetNodeLabels{NodeId(1), uuid_of(1), "rack=7,zone=a"},
      registry::PutFeed{"billing", "orders/", "orders0", "shop", 1},
      registry::PutFeed{"all"},
      registry::PutFeed{"copy", "", "", "", 1, /*makes_compact=*/true},
      registry::FeedPinned{1},
      registry::NoteFeedRestart{1, 0, true},
      registry::SetFeedConsumer{1, {}, {2, 2, 0}},
      registry::ReportBackup{"backup-1", "s3://b/p", "ab12", "", 1, 300, 2},
      registry::ReportBackup{
          .name = "backup-1",
          .follower = "ab12",
          .progress = registry::BackupProgress{.location_id = "id1",
                                               .period = registry::BackupPeriod{1, 2},
                                               .groups = {{{GroupId(7), 2}}},
                                               .error = "full"}},
      registry::NoteBackupEvent{"backup-1", registry::NoteBackupEvent::Type::kVerifyFailed, "id1",
                                "damaged"},
      registry::ReportBackup{
          .name = "backup-1",
          .checks = {{7, "1", "head", "", {{{1, 2}}}, 1, 60, 2, 1, 2, "failed"}}},
      registry::BeginEpoch{"1", 7, registry::EpochCause::kCopy, 2},
      registry::UpdateFence{.start = "a", .end = "b", .holder = "h1", .note = "n", .now_ms = 2},
      registry::NoteFirstWrite{},
      registry::PutUser{"ann", {}, {registry::Precondition::Kind::kAbsent}},
      registry::DeleteRule{"default", {registry::Precondition::Kind::kMatches, {1, 2}}},
      registry::ChangeStore{GroupId(1), {}, {registry::Precondition::Kind::kExists}},
      registry::ReportBackup{"save"},
      registry::DeleteBackup{"save"},
      registry::VoteMoved{GroupId(1), ReplicaId::make(NodeId(1), 2), ReplicaId::make(NodeId(2), 4)},
      registry::AbandonSuccessors{{NodeId(2)}, {NodeId(3)}, {NodeId(1)}},
      registry::DeleteFeed{"all"},
      registry::ChangeStore{GroupId(1), {.max_txn_ops = 1'024, .max_request_bytes = 4'096}},
      registry::UpdateRestore{.action = registry::UpdateRestore::Action::kReservePorts,
                              .ports = {2379, 80}}};
}

void registry_seeds() {
  registry::testing::Applied apply;
  std::string all;
  for (const registry::RegistryCommand& command : commands()) {
    all += sized(registry::encode_command(command).view());
    apply(command);
  }
  put("registry/corpus/registry", "commands", sized("") + all);
  registry::RegistryWriter writer(apply.registry.share());
  std::string snapshot;
  for (std::string piece;;) {
    writer.next(100, piece);
    if (piece.empty()) break;
    snapshot += piece;
  }
  put("registry/corpus/registry", "snapshot", sized(snapshot));
  put("registry/corpus/registry", "both",
      sized(snapshot) +
          sized(registry::encode_command(registry::testing::create(12, {1, 2})).view()));
}

void meta_seeds() {
  registry_seeds();
  state_dir::SavedIdentity facts;
  facts.cluster = ClusterId(9);
  facts.node = NodeId(3);
  facts.uuid = {1, 2};
  facts.serial_floor = 4;
  facts.phase = state_dir::NodePhase::kMember;
  facts.boot_count = 5;
  put("state_dir/corpus/files", "node", 0, state_dir::encode_facts(facts));
  state_dir::KnownNodes book;
  book.version = LogIndex(8);
  book.nodes = {{NodeId(1), "a:1"}, {NodeId(2), "b:2"}};
  book.boots = {{NodeId(2), {1, 2}, 6, 78, {101, 200}}};
  put("state_dir/corpus/files", "peers", 1, state_dir::encode_known_nodes(book));
  put("state_dir/corpus/files", "plan", 4,
      cluster::encode_plan({ReplicaId::make(NodeId(3), 9), "state"}));
  put("state_dir/corpus/files", "label", 10, cluster::encode_label({true, 5, 2, "a", "m"}));

  constexpr std::string_view kCorpus = "cluster/corpus/messages";
  cluster::JoinRequest request{ClusterId(9), NodeId(3), {1, 2}, "a:1", "b:2", GroupId(1)};
  put(kCorpus, "join", 0, cluster::encode(request).view());
  cluster::JoinAnswer answer;
  answer.kind = cluster::JoinAnswer::Kind::kAccepted;
  answer.cluster = ClusterId(9);
  answer.registry_replica = ReplicaId::make(NodeId(3), 4);
  answer.serial_floor = 2;
  answer.nodes = book.nodes;
  put(kCorpus, "joined", 1, cluster::encode(answer).view());
  const cluster::AdminRequest questions[] = {cluster::MembershipCheck{GroupId(1), ReplicaId(5)},
                                             cluster::RemovedNotice{GroupId(1), ReplicaId(5)},
                                             cluster::LeaderQuery{GroupId(1)},
                                             cluster::IdentityProbe{},
                                             cluster::MembersQuery{},
                                             cluster::RegistryQuery{},
                                             cluster::LoadQuery{GroupId(5), {"problem"}},
                                             cluster::BorderOrder{GroupId(5), "m"},
                                             cluster::ReplicasQuery{GroupId(5)}};
  for (const cluster::AdminRequest& question : questions) {
    put(kCorpus, "admin_" + std::to_string(question.index()), 2, cluster::encode(question).view());
  }
  put(kCorpus, "verdict", 3, cluster::encode(cluster::MembershipStatus::kRemoved).view());
  cluster::NodeLoad load;
  load.labels = "zone=a";
  load.ranges.resize(1);
  put(kCorpus, "node_footprints", 9, cluster::encode(load).view());
  cluster::RangeStats stats;
  stats.footprint = Footprint{0, 2, 3, 4};
  put(kCorpus, "range_footprint", 8, cluster::encode(stats).view());
  cluster::PlacementStatus placement;
  placement.nodes.resize(1);
  put(kCorpus, "placement", 10, cluster::encode(placement).view());
  put(kCorpus, "uuid", 4, cluster::encode(StateDirId{1, 2}).view());
  put(kCorpus, "leader_known", 5, cluster::encode_leader_known(true).view());
  registry::RegistryOutcome outcome;
  outcome.replica = ReplicaId::make(NodeId(3), 4);
  put(kCorpus, "outcome", 6,
      std::string(1, '\0').append(registry::encode_outcome(outcome).data.view()));
}

void server_seeds() {
  constexpr std::string_view kCorpus = "server/corpus/options";
  put(kCorpus, "founder", "-state_dir=/x\n-id\n1\n-raft\n:8080\n--api=:9090");
  put(kCorpus, "joiner",
      "-state_dir\n/x/\n-id=2\n-join=[::1]:8080\n-initial_group_id=7\n-redirect=false");
  put(kCorpus, "tuned",
      "-state_dir=/x\n-id=4294967294\n-heartbeat_ms=50\n-election_ms=500\n-engine=memory\n"
      "-read=lease\n-log_format=json\n-log_level=warn\n-log_writer=uring\n-log_segment_mb=13\n"
      "-workers=64\n-snapshot_mb_per_s=0\n-log_keep_entries=1\n-check_config");
  put(kCorpus, "file",
      std::string("-config=c\n-id=1") + '\0' +
          "# comment\nstate_dir = /x\nworkers= 2\n\nraft=:1\r\n");
  put(kCorpus, "advertise", "-state_dir=x\n-id=1\n-advertise_raft=h:1\n-advertise_api=h:2");
  put(kCorpus, "help", "-help");
}

}  // namespace

void backup_seeds() {
  for (const auto& [name, bytes] : fuzz::etcd_seeds()) put("backup/corpus/etcd", name, bytes);
  for (const auto& [name, bytes] : etcd_snapshot::testing::packed_samples()) {
    put("backup/corpus/unpack", name, bytes);
  }
  backup::StreamWriter writer;
  std::string stream("\x20");  // Parts of 33 bytes.
  writer.header({ClusterId(5), GroupId(7), LogIndex(40), Term(3)}, stream);
  put("backup/corpus/stream", "cut_off", 0, stream);
  writer.piece("first", stream);
  writer.piece("second", stream);
  writer.end(stream);
  put("backup/corpus/stream", "whole", 0, stream);
  put("backup/corpus/stream", "whole_raw", 1, stream);
  const std::string list = backup::encode(
      {ClusterId(5), 1'700'000'000'000, {{"group-7", GroupId(7), 100, kv::Revision(40)}}});
  put("backup/corpus/archive", "whole_raw", 1, list);
  put("backup/corpus/archive", "whole", 0, list.substr(0, list.rfind("crc32c")));
}

void mvcc_seeds() {
  std::string input;
  const auto step = [&](uint8_t kind, std::string_view bytes) {
    ByteWriter out(input);
    out.u8(kind);
    out.u16(static_cast<uint16_t>(bytes.size()));
    out.bytes(bytes);
  };
  const auto command = [&](const SharedBytes& payload) {
    step(0, payload.view().substr(kv::begin_store_command(false, {}).size()));
  };
  const auto call = [&](mvcc::Kind kind, auto request) {
    command(mvcc::encode_request(kind, {1, 1}, request));
  };
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(5);
  call(mvcc::Kind::kLeaseGrant, grant);
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("a");
  auto& write = *txn.add_success()->mutable_request_put();
  write.set_key("a");
  write.set_lease(5);
  auto& range = *txn.add_failure()->mutable_request_range();
  range.set_key("a");
  range.set_range_end("z");
  txn.add_failure()->mutable_request_delete_range()->set_key("b");
  call(mvcc::Kind::kTxn, txn);
  write.set_key("b");
  call(mvcc::Kind::kPut, write);
  call(mvcc::Kind::kTxn, txn);
  step(1, range.SerializeAsString());
  put("mvcc/corpus/store", "keys", input);
  const mvcc::Lease lease{5, 2, 1};
  command(mvcc::encode_expire({}, {&lease, 1}));
  command(mvcc::encode_renew({}, {&lease.id, 1}));
  command(mvcc::encode_configure({}, {2, 2, 2, 500}, 1));
  command(mvcc::encode_sweep({}));
  put("mvcc/corpus/store", "jump", input);
  step(2, "\2kb" + mvcc::encode_head({{9, 0}, 50, 9, 1, 5}));
  call(mvcc::Kind::kPut, write);
  step(1, range.SerializeAsString());
  put("mvcc/corpus/store", "damaged", input);
  input.clear();
  step(0, "\7" + std::string(16, '\0') + "\n\1u");
  step(0, "\14" + std::string(16, '\0') + "\n\1r");
  step(0, "\12" + std::string(16, '\0') + "\n\1u\22\1r");
  put("mvcc/corpus/store", "users", input);
}

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fprintf(stderr, "usage: fuzz_seeds FUZZ_DIRECTORY\n");
    return 2;
  }
  g_root = argv[1];
  raft_seeds();
  log_seeds();
  kv_command_seeds();
  kv_state_seeds();
  wire_seeds();
  host_seeds();
  keyspace_seeds();
  transport_seeds();
  nodes_seeds();
  meta_seeds();
  backup_seeds();
  server_seeds();
  mvcc_seeds();
  std::printf("%zu seeds\n", g_written);
  return 0;
}
