#include <gtest/gtest.h>

#include <string>

#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using testing::Applied;
using testing::bootstrap;

CreateGroups new_store(uint64_t group, uint32_t port) {
  return {{{GroupId(group), {{NodeId(1), Place::kVoter}}, StoreRecord{{port}}}}};
}

TEST(RegistryStores, BeforeClusterVersion3_AreRefused) {
  Applied apply;
  apply(bootstrap(1, 1, {1, 2}));
  EXPECT_EQ(apply(new_store(7, 2379)).code, RegistryCode::kConflict);
  EXPECT_EQ(apply(SetEtcdHost{NodeId(1), testing::uuid_of(1), "a"}).code, RegistryCode::kConflict);
  CreateGroups plain = new_store(7, 2379);
  plain.groups.front().store.reset();
  EXPECT_EQ(apply(plain).code, RegistryCode::kOk);
}

TEST(RegistryStores, Commands_HaveTheDocumentedBytes) {
  const auto fields_of = [](const RegistryCommand& command) {
    const SharedBytes bytes = encode_command(command);
    EXPECT_EQ(*decode_command(bytes.view()), command);
    return auth::to_hex(bytes.view().substr(1));
  };
  EXPECT_EQ(fields_of(new_store(7, 80)),
            "0e01000000070000000000000001000000010000000000000002"
            "01500000000000008000000000000000005802000001000000000000000000000000000000"
            "00000000000000000000000000000000000000000000000000");
  EXPECT_EQ(fields_of(ChangeStore{GroupId(7), {.progress_s = 5, .client_ca = "c"}}),
            "2d0700000000000000"
            "00000001050000000101000000630000");
  EXPECT_EQ(fields_of(SetEtcdHost{NodeId(1), {2, 3}, "h"}),
            "2e0100000000000000020000000000000003000000000000000100000068");
}

TEST(RegistryStores, APort_HasOneStore_UntilThatMovesOrIsDeleted) {
  Applied apply;
  apply(bootstrap());
  apply(new_store(7, 80));
  const uint64_t first_id = apply.view().store(GroupId(7))->id;
  EXPECT_EQ(apply(new_store(8, 80)).groups.front().code, RegistryCode::kConflict);
  EXPECT_EQ(apply(ChangeStore{GroupId(7), {.port = 81}}).code, RegistryCode::kOk);
  EXPECT_TRUE(apply(new_store(8, 80)).groups.front().created);
  EXPECT_EQ(apply(ChangeStore{GroupId(8), {.port = 81}}).code, RegistryCode::kConflict);
  apply(DeleteGroup{GroupId(7)});
  EXPECT_EQ(*apply.view().stores(), (RegistryView::Stores{{80, GroupId(8)}}));
  EXPECT_NE(apply.view().store(GroupId(8))->id, first_id);
}

TEST(RegistryStores, FormerPorts_AreRecordedFromClusterVersion4On) {
  for (const uint32_t version : {3U, 4U}) {
    Applied apply;
    apply(bootstrap(1, 1, {1, version}));
    apply(new_store(7, 81));
    apply(ChangeStore{GroupId(7), {.port = 80}});
    apply(ChangeStore{GroupId(7), {.progress_s = 1}});
    EXPECT_FALSE(apply.view().former_ports().contains(80));
    apply(DeleteGroup{GroupId(7)});
    std::string snapshot;
    RegistryWriter(std::make_shared<RegistryView>(apply.view())).next(SIZE_MAX, snapshot);
    std::string bytes;
    ByteWriter out(bytes);
    RegistryReader::read(snapshot)->former_ports().encode(out);
    EXPECT_EQ(auth::to_hex(bytes), version == 4 ? "020000005000000051000000" : "00000000");
  }
}

RegistryView saved_in_backup(Applied& apply) {
  std::string bytes;
  RegistryWriter(apply.registry.share(), RegistryWriter::Purpose::kBackup).next(SIZE_MAX, bytes);
  return *RegistryReader::read(bytes);
}

UpdateRestore reserve(std::vector<uint32_t> ports) {
  return {.action = UpdateRestore::Action::kReservePorts, .ports = std::move(ports)};
}

TEST(RegistryStores, FormerPorts_AreSavedAndReserved_FromClusterVersion7On) {
  const SharedBytes bytes = encode_command(reserve({80, 81}));
  EXPECT_EQ(auth::to_hex(bytes.view()),
            "013206" + std::string(160, '0') + "020000005000000051000000");
  EXPECT_EQ(*decode_command(bytes.view()), RegistryCommand(reserve({80, 81})));
  for (const uint32_t version : {6U, 7U}) {
    Applied apply;
    apply(bootstrap(1, 1, {1, version}));
    apply(new_store(7, 81));
    apply(DeleteGroup{GroupId(7)});
    EXPECT_EQ(apply(reserve({90, 80, 81, 90})).is_ok(), version == 7);
    EXPECT_FALSE(apply(reserve({80})).changed);
    EXPECT_FALSE(apply(reserve({70, 0})).is_ok());
    EXPECT_FALSE(apply(reserve({70, 65'536})).is_ok());
    EXPECT_TRUE(apply.view().restores().empty());
    using Ports = std::vector<uint32_t>;
    EXPECT_EQ(saved_in_backup(apply).former_ports().all(),
              version == 7 ? Ports({80, 81, 90}) : Ports());
  }
}

TEST(RegistryStores, RequestLimits_HaveTheDocumentedBytes_AndNeedClusterVersion7) {
  CreateGroups creation = new_store(7, 80);
  creation.groups.front().store->settings.chosen_limits = RequestLimits{2, 1'024};
  const ChangeStore change{GroupId(8), {.max_request_bytes = 1'024}};
  const ChangeStore guarded{GroupId(8), {.max_txn_ops = 2}, {Precondition::Kind::kExists}};
  const auto hex = [](const RegistryCommand& c) { return auth::to_hex(encode_command(c).view()); };
  EXPECT_TRUE(hex(creation).ends_with("00020200000000040000"));
  EXPECT_EQ(hex(change),
            "012d0800000000000000"
            "0000000000000000"
            "0000000000"
            "000100040000");
  EXPECT_EQ(hex(guarded),
            "012d0800000000000000"
            "0000000000000000"
            "0200000000"
            "010200000000");
  for (const RegistryCommand& command :
       {RegistryCommand(creation), RegistryCommand(change), RegistryCommand(guarded)}) {
    EXPECT_EQ(*decode_command(encode_command(command).view()), command);
    EXPECT_EQ(version_needed(command), 7U);
  }
}

TEST(RegistryStores, RequestLimits_ChangeOneByOne_WithTheETag_AndAreSaved) {
  Applied apply;
  apply(bootstrap());
  apply(new_store(7, 80));
  const Precondition created{Precondition::Kind::kMatches, {*etag_of(apply.group(7))}};
  EXPECT_TRUE(apply(ChangeStore{GroupId(7), {.max_txn_ops = 1'024}, created}).is_ok());
  const StoreChange size{.max_request_bytes = 4'096};
  EXPECT_EQ(apply(ChangeStore{GroupId(7), size, created}).code, RegistryCode::kPreconditionFailed);
  EXPECT_TRUE(apply(ChangeStore{GroupId(7), size}).is_ok());
  EXPECT_TRUE(apply(ChangeStore{GroupId(7), {.progress_s = 1}}).is_ok());
  EXPECT_TRUE(apply(ChangeStore{GroupId(7), {.max_txn_ops = 100'001}}).text.ends_with("to 100000"));
  EXPECT_EQ(saved_in_backup(apply).store(GroupId(7))->settings.limits(),
            (RequestLimits{1'024, 4'096}));
}

TEST(RegistryStores, SnapshotFormat_NeedsClusterVersion4_AndIsThenEtcdsByDefault) {
  CreateGroups creation = new_store(8, 81);
  creation.groups.front().snapshot_format = SnapshotFormat::kMultiraft;
  const ChangeStore change{GroupId(8), {.snapshot_format = SnapshotFormat::kEtcd}};
  EXPECT_TRUE(auth::to_hex(encode_command(creation).view()).ends_with("000000000100"));
  EXPECT_EQ(auth::to_hex(encode_command(change).view()), "012d0800000000000000000000000000000101");
  for (const RegistryCommand& command : {RegistryCommand(creation), RegistryCommand(change)}) {
    EXPECT_EQ(*decode_command(encode_command(command).view()), command);
    EXPECT_EQ(version_needed(command), 4U);
  }
  for (const uint32_t version : {3U, 4U}) {
    Applied apply;
    apply(bootstrap(1, 1, {1, version}));
    apply(new_store(7, 80));
    std::string snapshot;
    RegistryWriter(apply.registry.share()).next(SIZE_MAX, snapshot);
    EXPECT_EQ(RegistryReader::read(snapshot)->store(GroupId(7))->snapshot_format,
              version == 4 ? SnapshotFormat::kEtcd : SnapshotFormat::kMultiraft);
  }
}

TEST(RegistryStores, OnlyATakeover_RaisesTheEpoch) {
  Applied apply;
  apply(bootstrap());
  apply(new_store(7, 80));
  const StoreRecord created = *apply.view().store(GroupId(7));
  apply(ChangeStore{GroupId(7), {.quota_bytes = 5}});
  const StoreRecord changed = *apply.view().store(GroupId(7));
  EXPECT_EQ(changed.epoch, created.epoch);
  EXPECT_GT(changed.version, created.version);
  apply(RecoverGroups{{{GroupId(7), apply.replica(7, 1)}}});
  EXPECT_GT(apply.view().store(GroupId(7))->epoch, changed.epoch);
  EXPECT_EQ(apply.view().store(GroupId(7))->id, created.id);
}

TEST(RegistryStores, SnapshotsAndBackups_KeepStoresAndHosts) {
  Applied apply;
  apply(bootstrap());
  apply(new_store(7, 80));
  apply(ChangeStore{GroupId(7), {.client_ca = "pem"}});
  apply(SetEtcdHost{NodeId(1), testing::uuid_of(1), "::1"});
  for (const auto purpose :
       {RegistryWriter::Purpose::kSnapshot, RegistryWriter::Purpose::kBackup}) {
    RegistryWriter writer(apply.registry.share(), purpose);
    std::string bytes;
    for (std::string piece; writer.next(50, piece), !piece.empty();) bytes += piece;
    const Result<RegistryView> read = RegistryReader::read(bytes);
    ASSERT_TRUE(read.is_ok()) << read.status().message();
    GroupRecord expected = apply.group(7);
    if (purpose == RegistryWriter::Purpose::kBackup)
      expected.store->snapshot_format = SnapshotFormat::kMultiraft;
    EXPECT_EQ(*read->group(GroupId(7)), expected);
    EXPECT_EQ(*read->stores(), *apply.view().stores());
    EXPECT_EQ(store_url(*read->node(NodeId(1)), *read->store(GroupId(7))), "https://[::1]:80");
  }
}

}  // namespace
}  // namespace multiraft::registry
