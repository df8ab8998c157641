#include <absl/strings/escaping.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/limits.h"
#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

class RegistryFeeds : public ::testing::Test {
 protected:
  void SetUp() override { apply_(testing::bootstrap()); }

  FeedRecord feed(const std::string& name) const {
    const FeedRecord* const found = find_feed(*apply_.view().feeds(), name);
    return found != nullptr ? *found : FeedRecord();
  }
  std::string state(RegistryWriter::Purpose purpose = RegistryWriter::Purpose::kSnapshot) {
    RegistryWriter writer(apply_.registry.share(), purpose);
    std::string all;
    std::string piece;
    for (writer.next(1, piece); !piece.empty(); writer.next(1, piece)) all += piece;
    return all;
  }
  static std::string hex_of(const RegistryCommand& command) {
    return absl::BytesToHexString(std::string(encode_command(command).view()));
  }

  void put_writer(const std::string& user, const std::string& prefix = "") {
    const auth::Grant grant{auth::Role::kWriter, auth::Scope::kSharded, {}, prefix};
    ASSERT_TRUE(apply_(PutUser{user, {grant}}).is_ok());
  }
  static PutFeed by(const std::string& user, const std::string& name) {
    return {.name = name, .start = "a", .end = "b", .user = user, .is_by_user = true};
  }

  testing::Applied apply_;
};

TEST_F(RegistryFeeds, RepeatedCreation_ChangesOnlyTheUser) {
  ASSERT_TRUE(apply_(PutFeed{"billing", "a", "b", "shop", 5}).changed);
  FeedRecord expected = feed("billing");
  EXPECT_FALSE(apply_(PutFeed{"billing", "a", "b", "shop", 6}).changed);
  EXPECT_EQ(apply_(PutFeed{"billing", "a", "", "shop"}).code, RegistryCode::kConflict);
  EXPECT_TRUE(apply_(PutFeed{"billing", "a", "b", "", 7}).changed);
  expected.user.clear();
  EXPECT_EQ(feed("billing"), expected);
}

TEST_F(RegistryFeeds, Creation_EndsWithThePinning_OrAfterAMinute) {
  apply_(PutFeed{"f", "", "", "", 1'000});
  EXPECT_TRUE(feed("f").is_being_created(0));
  EXPECT_TRUE(feed("f").is_being_created(60'999));
  EXPECT_FALSE(feed("f").is_being_created(61'000));
  apply_(FeedPinned{feed("f").number});
  EXPECT_FALSE(feed("f").is_being_created(1'000));
}

TEST_F(RegistryFeeds, Number_IsNotReusedWithTheName) {
  apply_(PutFeed{"f"});
  const uint64_t first = feed("f").number;
  EXPECT_EQ(first, apply_.view().lasting_version());
  EXPECT_TRUE(apply_(DeleteFeed{"f"}).changed);
  EXPECT_EQ(apply_(DeleteFeed{"f"}).code, RegistryCode::kNotFound);
  apply_(PutFeed{"f"});
  EXPECT_GT(feed("f").number, first);
  EXPECT_EQ(apply_(FeedPinned{first}).code, RegistryCode::kNotFound);
}

TEST_F(RegistryFeeds, RestoredRegistry_KeepsItsFeeds_AndHasPassedThoseThatItMissed) {
  apply_(PutFeed{"kept"});
  const FeedRecord kept = feed("kept");
  const RestoreRegistry restore{NodeId(1), testing::uuid_of(1),
                                restored_replica(apply_.view(), NodeId(1)), state()};
  apply_.index += 1'000'000;
  apply_(PutFeed{"missed"});
  const uint64_t missed = feed("missed").number;
  apply_ = {};
  ASSERT_TRUE(apply_(restore).is_ok());
  EXPECT_THAT(*apply_.view().feeds(), ::testing::ElementsAre(kept));
  EXPECT_GT(apply_.view().lasting_version(), missed);
  apply_(PutFeed{"new"});
  EXPECT_GT(feed("new").number, missed);
}

TEST_F(RegistryFeeds, BadNameSpanOrUser_IsRefused) {
  const std::string too_long(limits::kKeyBytesMax + 1, 'k');
  for (const PutFeed& command :
       {PutFeed{""}, PutFeed{".f"}, PutFeed{"a/b"}, PutFeed{std::string(65, 'f')},
        PutFeed{"f", "b", "b"}, PutFeed{"f", too_long}, PutFeed{"f", "", too_long},
        PutFeed{"f", "", "", "no name"}}) {
    EXPECT_EQ(apply_(command).code, RegistryCode::kInvalid) << command.name;
  }
  EXPECT_TRUE(apply_(PutFeed{"9a._-Z" + std::string(58, 'f'), "", "", "admin"}).is_ok());
}

TEST_F(RegistryFeeds, NumberOfFeeds_IsLimited) {
  for (size_t i = 0; i < kFeedsMax; ++i) ASSERT_TRUE(apply_(PutFeed{std::to_string(i)}).is_ok());
  EXPECT_EQ(apply_(PutFeed{"more"}).code, RegistryCode::kExhausted);
  EXPECT_TRUE(apply_(PutFeed{"0", "", "", "shop"}).changed);
}

TEST_F(RegistryFeeds, SizeOfAllBoundaries_IsLimited) {
  const std::string start(limits::kKeyBytesMax, 'k');
  for (size_t i = 0; i < kFeedSpanBytesMax / start.size(); ++i) {
    ASSERT_TRUE(apply_(PutFeed{std::to_string(i), start}).is_ok());
  }
  EXPECT_EQ(apply_(PutFeed{"more", "k"}).code, RegistryCode::kExhausted);
}

TEST_F(RegistryFeeds, OlderCluster_OrRemovedUser_CannotCreateOne) {
  const CheckedCommand checked{{"ann"}, std::string(encode_command(PutFeed{"f"}).view())};
  EXPECT_EQ(apply_(checked).code, RegistryCode::kDenied);
  apply_ = {};
  apply_(testing::bootstrap(1, 1, {1, 4}));
  EXPECT_EQ(apply_(PutFeed{"f"}).code, RegistryCode::kConflict);
}

TEST_F(RegistryFeeds, Commands_HaveTheDocumentedBytes) {
  EXPECT_EQ(hex_of(PutFeed{"f", "a", "b", "u", 9}),
            "0135"
            "0100000066010000006101000000620100000075"
            "0900000000000000");
  EXPECT_EQ(hex_of(DeleteFeed{"f"}), "01360100000066");
  EXPECT_EQ(hex_of(FeedPinned{7}), "01370700000000000000");
}

TEST_F(RegistryFeeds, Snapshot_EndsWithTheFeeds_AndABackupHasNone) {
  const size_t bytes_without = state().size();
  apply_(PutFeed{"f", "a", "b", "u", 9});
  apply_(FeedPinned{3});
  EXPECT_EQ(absl::BytesToHexString(state().substr(bytes_without)),
            "01000000"
            "01000000660300000000000000"
            "010000006101000000620100000075"
            "09000000000000000100000000000000");
  EXPECT_EQ(*RegistryReader::read(state())->feeds(), *apply_.view().feeds());
  apply_(SetNodeLabels{NodeId(1), testing::uuid_of(1), "zone=a"});
  EXPECT_TRUE(RegistryReader::read(state(RegistryWriter::Purpose::kBackup))->feeds()->empty());
}

TEST_F(RegistryFeeds, Restart_IsStored_AndNotEndedByTheCopyOfAnEarlierOne) {
  apply_(PutFeed{"f"});
  const uint64_t number = feed("f").number;
  apply_(SetFeedConsumer{number, {}, {9, 9, 9}});
  apply_(NoteFeedRestart{number});
  const uint64_t first = feed("f").open_restart;
  EXPECT_EQ(feed("f").consumer.owner, 9u);
  apply_(NoteFeedRestart{number, 0, true});
  EXPECT_EQ(feed("f").consumer.owner, 0u);
  EXPECT_EQ(*RegistryReader::read(state())->feeds(), *apply_.view().feeds());
  EXPECT_FALSE(apply_(NoteFeedRestart{number, first}).changed);
  EXPECT_TRUE(apply_(NoteFeedRestart{number, feed("f").open_restart}).changed);
  EXPECT_EQ(feed("f").open_restart, 0u);
  EXPECT_EQ(hex_of(NoteFeedRestart{7, 8, true}).substr(4), "0700000000000000080000000000000001");
}

TEST_F(RegistryFeeds, Feed_BecomesCompact_AndStaysSo) {
  apply_(PutFeed{"f"});
  const uint64_t number = feed("f").number;
  EXPECT_TRUE(apply_(PutFeed{.name = "f", .makes_compact = true}).changed);
  EXPECT_FALSE(apply_(PutFeed{"f"}).changed);
  EXPECT_TRUE(feed("f").is_compact);
  EXPECT_EQ(feed("f").number, number);
}

TEST_F(RegistryFeeds, Session_GoesToOneOfTwoOpenings_WhileAClaimMayBeRepeated) {
  apply_(PutFeed{"f"});
  const SetFeedConsumer opening{feed("f").number, {}, {9, 9, 0}};
  EXPECT_TRUE(apply_(opening).changed);
  EXPECT_EQ(apply_(opening).code, RegistryCode::kStaleDecision);
  const SetFeedConsumer claim{opening.number, opening.wanted, {9, 9, 9}};
  EXPECT_TRUE(apply_(claim).changed);
  EXPECT_TRUE(apply_(claim).is_ok());
}

TEST_F(RegistryFeeds, KindAndConsumer_HaveTheDocumentedBytes) {
  const PutFeed compact{.name = "f", .makes_compact = true};
  EXPECT_EQ(hex_of(compact), hex_of(PutFeed{"f"}) + "01");
  EXPECT_EQ(version_needed(compact), 6u);
  apply_(PutFeed{"f"});
  const size_t bytes_without = state().size();
  const SetFeedConsumer opening{3, {}, {4, 5, 6, 7}};
  const std::string consumer = "0400000000000000050000000000000006000000000000000700000000000000";
  EXPECT_EQ(hex_of(opening), "013c0300000000000000" + std::string(64, '0') + consumer);
  apply_(compact);
  apply_(opening);
  EXPECT_EQ(absl::BytesToHexString(state().substr(bytes_without)), "0000000001" + consumer);
  EXPECT_EQ(*RegistryReader::read(state())->feeds(), *apply_.view().feeds());
}

TEST_F(RegistryFeeds, Parts_MustAscendWithinTheSpan_AndNeverChange) {
  using Keys = std::vector<std::string>;
  const auto put = [&](Keys keys) {
    return apply_(PutFeed{.name = "f", .start = "b", .end = "y", .boundaries = std::move(keys)});
  };
  Keys many;
  while (many.size() < kFeedPartsMax) many.push_back("c" + std::to_string(100 + many.size()));
  for (const Keys& keys : {Keys{"b"}, Keys{"y"}, Keys{""}, Keys{"d", "c"}, Keys{"c", "c"}, many}) {
    EXPECT_EQ(put(keys).code, RegistryCode::kInvalid);
  }
  many.pop_back();
  EXPECT_TRUE(put(many).changed);
  EXPECT_TRUE(put({}).is_ok());
  EXPECT_EQ(put({"c"}).code, RegistryCode::kConflict);
  EXPECT_EQ(feed("f").boundaries(), many);
}

TEST_F(RegistryFeeds, EachPart_HasItsConsumer_AndEndsTheRestartForItself) {
  apply_(PutFeed{.name = "f", .boundaries = {"m"}});
  const uint64_t number = feed("f").number;
  EXPECT_EQ(apply_(SetFeedConsumer{number, {}, {9, 9, 9}}).code, RegistryCode::kInvalid);
  EXPECT_EQ(apply_(SetFeedConsumer{number, {}, {9, 9, 9}, 2}).code, RegistryCode::kInvalid);
  EXPECT_TRUE(apply_(SetFeedConsumer{number, {}, {9, 9, 9}, 1}).changed);
  EXPECT_EQ(feed("f").consumer_of(0), FeedConsumer());
  apply_(NoteFeedRestart{number});
  const uint64_t restart = feed("f").open_restart;
  EXPECT_TRUE(apply_(NoteFeedRestart{number, restart, false, 1}).changed);
  EXPECT_EQ(feed("f").open_restart, restart);
  EXPECT_EQ(*RegistryReader::read(state())->feeds(), *apply_.view().feeds());
  EXPECT_TRUE(RegistryReader::read(state(RegistryWriter::Purpose::kBackup))->feeds()->empty());
  EXPECT_TRUE(apply_(NoteFeedRestart{number, restart, false, 0}).changed);
  EXPECT_EQ(feed("f").open_restart, 0u);
}

TEST_F(RegistryFeeds, User_ChangesOnlyItsOwnFeeds_WhichEndWithIt) {
  put_writer("shop", "a");
  put_writer("shop.eu", "a");
  put_writer("other", "z");
  put_writer("backup-x");
  apply_(PutFeed{"shop.audit", "a", "b", "shop"});
  ASSERT_TRUE(apply_(by("shop.eu", "shop.eu.index")).changed);
  ASSERT_TRUE(apply_(by("shop", "shop.index")).changed);
  EXPECT_TRUE(apply_(by("shop", "shop.audit")).is_ok());
  EXPECT_FALSE(apply_(PutFeed{"shop.index", "a", "b", ""}).changed);
  PutFeed conversion = by("shop", "shop.audit");
  conversion.makes_compact = true;
  for (const RegistryCommand& command : std::vector<RegistryCommand>{
           by("shop", "shopping"), by("shop", "shop.eu.index"), by("other", "other.index"),
           by("nobody", "nobody.index"), by("backup-x", "backup-x.y"), conversion,
           DeleteFeed{"shop.audit", "shop"}, DeleteFeed{"shop.eu.index", "shop"}}) {
    EXPECT_EQ(apply_(command).code, RegistryCode::kDenied);
  }
  EXPECT_EQ(*RegistryReader::read(state())->feeds(), *apply_.view().feeds());
  apply_(DeleteUser{"shop"});
  EXPECT_EQ(feed("shop.index").number, 0u);
  EXPECT_NE(feed("shop.audit").number, 0u);
  EXPECT_TRUE(apply_(DeleteFeed{"shop.eu.index", "shop.eu"}).changed);
}

TEST_F(RegistryFeeds, Users_LeaveRoomForOperatorsAndBackups) {
  for (size_t i = 0; i <= kUserFeedsMax / kFeedsPerUserMax; ++i) {
    const std::string user = "u" + std::to_string(i);
    put_writer(user);
    for (size_t j = 0; j <= kFeedsPerUserMax; ++j) {
      const bool fits = j < kFeedsPerUserMax && i < kUserFeedsMax / kFeedsPerUserMax;
      EXPECT_EQ(apply_(by(user, user + "." + std::to_string(j))).code,
                fits ? RegistryCode::kOk : RegistryCode::kExhausted);
    }
  }
  EXPECT_TRUE(apply_(PutFeed{"backup-1"}).changed);
}

TEST_F(RegistryFeeds, BoundariesOfParts_CountTowardsTheBytesOfAUser) {
  put_writer("shop");
  PutFeed large = by("shop", "shop.large");
  for (char c = 'a'; c <= 'z'; ++c) large.boundaries.push_back("a" + std::string(500, c));
  EXPECT_EQ(apply_(large).code, RegistryCode::kExhausted);
  large.is_by_user = false;
  EXPECT_TRUE(apply_(large).changed);
}

TEST_F(RegistryFeeds, Sharing_HasTheDocumentedBytes_AndNeedsVersion7) {
  const PutFeed divided{.name = "f", .boundaries = {"m"}};
  const std::pair<RegistryCommand, std::string> cases[] = {
      {divided, hex_of(PutFeed{"f"}) + "0001000000010000006d00"},
      {DeleteFeed{"f", "u"}, hex_of(DeleteFeed{"f"}) + "0100000075"},
      {SetFeedConsumer{.part = 0}, hex_of(SetFeedConsumer{}) + "0100000000"},
      {NoteFeedRestart{.part = 2}, hex_of(NoteFeedRestart{}) + "0102000000"}};
  for (const auto& [command, hex] : cases) {
    EXPECT_EQ(hex_of(command), hex);
    EXPECT_EQ(version_needed(command), 7u);
    EXPECT_EQ(*decode_command(encode_command(command).view()), command);
  }
  apply_(divided);
  const std::string unused(66, '0');
  EXPECT_THAT(absl::BytesToHexString(state()),
              ::testing::EndsWith("0200000000000000" + unused + "010000006d" + unused + "00"));
}

TEST_F(RegistryFeeds, SnapshotWithImpossibleFeeds_IsRefused) {
  for (const FeedTable& feeds : {FeedTable{}, FeedTable{{"f", 0}}, FeedTable{{"/", 1}},
                                 FeedTable{{"b", 1}, {"a", 2}}, FeedTable{{"a", 1}, {"b", 1}}}) {
    EXPECT_FALSE(RegistryReader::read(state() + encode_fields(feeds)));
  }
  EXPECT_TRUE(RegistryReader::read(state() + encode_fields(FeedTable{{"a", 2}, {"b", 1}})));
}

}  // namespace
}  // namespace multiraft::registry
