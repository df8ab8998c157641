// Files of real etcd versions are tested in tests/cluster/test_etcd_snapshots.py.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/crc32c.h"
#include "base/field_codec.h"
#include "etcd/api/storage.pb.h"
#include "etcd/mvcc/reads.h"
#include "etcd/snapshot/bolt_format.h"
#include "etcd/snapshot/schema.h"
#include "etcd/snapshot/testing/in_memory.h"

namespace multiraft::etcd_snapshot::testing {
namespace {

using ::testing::HasSubstr;

class EtcdSnapshotTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kPage = 512;

  void put(const std::string& key, const std::string& value, int64_t lease = 0) {
    mvccpb::KeyValue& record = live_[key];
    record.set_key(key);
    record.set_value(value);
    record.set_lease(lease);
    record.set_mod_revision(++revision_);
    if (record.version() == 0) record.set_create_revision(revision_);
    record.set_version(record.version() + 1);
    buckets_["key"][encode_revision({revision_, 0})] = record.SerializeAsString();
  }
  void erase(const std::string& key) {
    mvccpb::KeyValue record;
    record.set_key(key);
    buckets_["key"][encode_revision({++revision_, 0}) + "t"] = record.SerializeAsString();
    live_.erase(key);
  }
  void grant(int64_t id) {
    etcdstoragepb::Lease lease;
    lease.set_id(id);
    lease.set_ttl(60);
    buckets_["lease"][mvcc::lease_key(id).substr(1)] = lease.SerializeAsString();
  }
  std::string database() const {
    BoltWriter writer(kPage);
    std::string pages;
    for (const auto& [name, records] : buckets_) {
      for (const auto& [key, value] : records) writer.add(key, value, pages);
      writer.end_bucket(name, pages);
    }
    const BoltLayout layout = writer.finish(pages);
    return first_pages(layout) + pages;
  }
  std::string refusal() const { return import_bytes(database()).status().message(); }

  std::map<std::string, std::map<std::string, std::string>> buckets_{{"key", {}}, {"meta", {}}};
  std::map<std::string, mvccpb::KeyValue> live_;
  int64_t revision_ = 1;
};

TEST_F(EtcdSnapshotTest, HistoryThatExceedsTheSortBuffer_GivesCurrentKeys_AndSurvivesAnExport) {
  grant(1);
  grant(-1);
  for (int i = 0; i < 9'000; ++i) {
    const std::string key = "key" + std::to_string(i * 7'919 % 3'001);
    i % 5 == 4 ? erase(key) : put(key, std::string(i % 1'000 == 0 ? 300'000 : 9, 'v'), i % 3 - 1);
  }
  auto store = import_bytes(database(), 100'000);
  ASSERT_TRUE(store) << store.status().message();
  etcdserverpb::RangeRequest all;
  all.set_key("a");
  all.set_range_end("z");
  const auto answer = mvcc::read_range(*store, all, nullptr);
  const auto& found = answer->as<etcdserverpb::RangeResponse>();
  EXPECT_EQ(found.header().revision(), revision_);
  ASSERT_EQ(static_cast<size_t>(found.kvs_size()), live_.size());
  for (const auto& kv : found.kvs())
    ASSERT_EQ(kv.SerializeAsString(), live_[kv.key()].SerializeAsString());
  EXPECT_EQ(mvcc::read_meta(*store)->bytes_used, store->bytes_used());

  const auto again = import_bytes(*export_bytes(*store), 1 << 20);
  EXPECT_TRUE(again->rows == store->rows);
  EXPECT_EQ(again->contents.settings, "settings");
}

TEST_F(EtcdSnapshotTest, Export_HasItsGoldenBytes) {
  grant(7);
  put("k", "v", 7);
  erase("other");
  EXPECT_EQ(crc32c(*export_bytes(*import_bytes(database()))), 1'565'243'918U);
}

TEST_F(EtcdSnapshotTest, TreesOfAnySize_HaveNoBranchWithOneChild) {
  for (size_t count = 1; count <= 40; ++count) {
    buckets_["authUsers"][std::string(3'000, 'u') + std::to_string(count)] = "";
    const std::string file = database();
    for (size_t at = 0; at < file.size();) {
      const PageHeader page = decode_page_header(std::string_view(file).substr(at));
      ASSERT_TRUE(page.type != PageType::kBranch || page.elements >= 2) << count;
      at += size_t{page.overflow + 1} * kPage;
    }
    ASSERT_EQ(import_bytes(file)->rows.size(), count + 1);
  }
}

TEST_F(EtcdSnapshotTest, Revision_ComesFromAnEmptyRecordOrACompactionMark) {
  buckets_["key"][encode_revision({50, 0})] = "";
  EXPECT_EQ(import_bytes(database())->contents.revision, 50);
  buckets_["meta"]["scheduledCompactRev"] = encode_revision({60, 0});
  EXPECT_EQ(import_bytes(database())->contents.revision, 60);
  EXPECT_EQ(import_bytes(database())->bytes_used(), 0U);
}

TEST_F(EtcdSnapshotTest, Limits_ApplyOnlyToCurrentVersions) {
  put(std::string(5'000, 'k') + "1", "v");
  erase(std::string(5'000, 'k') + "2");
  EXPECT_THAT(refusal(), HasSubstr("the length of the key"));
  erase(std::string(5'000, 'k') + "1");
  put("large", std::string(8 << 20, 'v'));
  EXPECT_THAT(refusal(), HasSubstr("value of \"large\" exceeds"));
  put("large", "no more");
  EXPECT_EQ(refusal(), "");
  for (int i = 0; i <= 1'000; ++i) buckets_["authRoles"][std::to_string(i)] = "";
  EXPECT_THAT(refusal(), HasSubstr("the number of roles"));
}

TEST_F(EtcdSnapshotTest, KeyOfAMissingLease_IsKeptWithoutIt) {
  put("k", "v", 9);
  const auto store = import_bytes(database());
  EXPECT_EQ(store->contents.keys_without_lease, 1U);
  EXPECT_EQ(mvcc::decode_head(store->rows.at("kk"))->lease, 0);
}

TEST_F(EtcdSnapshotTest, NewerEtcdOrAnotherDatabase_IsRefused) {
  for (const char* version : {"3.5.0", "3.6.0", "3.7.0"}) {
    buckets_["meta"]["storageVersion"] = version;
    EXPECT_EQ(refusal(), "");
  }
  buckets_["meta"]["storageVersion"] = "3.8.0";
  EXPECT_THAT(refusal(), HasSubstr("only etcd 3.4 to 3.7"));
  buckets_.erase("meta");
  EXPECT_THAT(refusal(), HasSubstr("not a snapshot of etcd"));
}

TEST_F(EtcdSnapshotTest, AutoCompaction_IsSuspected_IfEtcdWasCompactedWithoutKubernetes) {
  const auto is_suspected = [this] {
    return import_bytes(database())->contents.may_rely_on_auto_compaction;
  };
  put("k", "v");
  buckets_["meta"]["consistent_index"] = "any";
  EXPECT_FALSE(is_suspected());
  buckets_["meta"]["finishedCompactRev"] = encode_revision({2, 0});
  EXPECT_TRUE(is_suspected());
  const auto exported = import_bytes(*export_bytes(*import_bytes(database())));
  EXPECT_FALSE(exported->contents.may_rely_on_auto_compaction);
  put("compact_rev_key", "2");
  EXPECT_FALSE(is_suspected());
}

TEST_F(EtcdSnapshotTest, MetaPages_TheNewestValidOneCounts) {
  for (const size_t page : {0U, 1U}) {
    std::string file = database();
    const size_t at = page * kPage + kPageHeaderBytes;
    file.replace(at, kMetaBytes,
                 encode_bolt_meta({.page_bytes = kPage, .pages = 99, .transaction = 5}));
    EXPECT_THAT(import_bytes(file).status().message(), HasSubstr("of 99 pages"));
    file[at + kMetaBytes - 1] ^= 1;
    EXPECT_TRUE(import_bytes(file));
  }
}

TEST_F(EtcdSnapshotTest, BranchThatPointsToItself_IsRefused) {
  const uint64_t id = BoltWriter::kFirstPage;
  const std::string branch =
      encode_page_header({id, PageType::kBranch, 1}) + encode_fields(uint64_t{0}, id);
  EXPECT_THAT(
      import_bytes(database().replace(id * kPage, branch.size(), branch)).status().message(),
      HasSubstr("cycle"));
}

TEST_F(EtcdSnapshotTest, AnyByteChanged_WithoutAHash_IsRefusedOrGivesAConsistentStore) {
  grant(7);
  put("k", "v", 7);
  put("l", "v");
  erase("l");
  const std::string file = database();
  for (size_t at = 0; at < file.size(); ++at) {
    std::string changed = file;
    changed[at] ^= static_cast<char>(1 << at % 7);
    if (const auto store = import_bytes(changed)) {
      ASSERT_EQ(store->contents.bytes_used, store->bytes_used()) << at;
    }
    ASSERT_FALSE(import_bytes(file.substr(0, at))) << at;
  }
}

}  // namespace
}  // namespace multiraft::etcd_snapshot::testing
