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
