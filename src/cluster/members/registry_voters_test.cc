#include "cluster/members/registry_voters.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace multiraft::cluster {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

ReplicaId r(uint32_t n) { return ReplicaId::make(NodeId(n), n); }

/// The members of group 0. All are live unless a test changes that.
class Members {
 public:
  Members& voters(std::initializer_list<uint32_t> nodes) { return add(nodes, {{}, true, false}); }
  Members& learners(std::initializer_list<uint32_t> nodes) {
    return add(nodes, {{}, false, false});
  }
  Members& leaving(std::initializer_list<uint32_t> nodes) { return add(nodes, {{}, true, true}); }
  Members& dead(std::initializer_list<uint32_t> nodes) {
    dead_.insert(nodes.begin(), nodes.end());
    return *this;
  }
  Members& silent(std::initializer_list<uint32_t> nodes) {
    silent_.insert(nodes.begin(), nodes.end());
    return *this;
  }
  /// Node n is in the zone of the n-th letter.
  Members& zones(std::string_view letters) {
    for (size_t i = 0; i < letters.size(); ++i) {
      topology_.add(NodeId(i + 1), *placement::Labels::parse(std::string("zone=") + letters[i]));
    }
    return *this;
  }
  std::vector<uint64_t> chosen_by(uint32_t leader) {
    const auto health = [this](ReplicaId id) {
      const auto node = static_cast<uint32_t>(id.node().value);
      return dead_.contains(node)     ? Health::kDead
             : silent_.contains(node) ? Health::kSilent
                                      : Health::kLive;
    };
    std::vector<uint64_t> nodes;
    for (ReplicaId id : choose_registry_voters(record_, r(leader), health, topology_)) {
      nodes.push_back(id.node().value);
    }
    return nodes;
  }

 private:
  Members& add(std::initializer_list<uint32_t> nodes, registry::MemberRecord member) {
    for (uint32_t n : nodes) {
      member.replica = r(n);
      record_.members.push_back(member);
    }
    std::sort(record_.members.begin(), record_.members.end(),
              [](const auto& a, const auto& b) { return a.replica < b.replica; });
    return *this;
  }
  registry::GroupRecord record_;
  placement::Topology topology_;
  std::set<uint32_t> dead_;
  std::set<uint32_t> silent_;
};

TEST(RegistryVoters, Number_FollowsTheNodes) {
  EXPECT_EQ(registry_voters_for(1, 1), 1u);
  EXPECT_EQ(registry_voters_for(2, 2), 1u);
  EXPECT_EQ(registry_voters_for(3, 3), 3u);
  EXPECT_EQ(registry_voters_for(4, 4), 3u);
  EXPECT_EQ(registry_voters_for(5, 5), 5u);
  EXPECT_EQ(registry_voters_for(100, 100), 5u);
}

TEST(RegistryVoters, Number_LeavesOutTheDeadWhereThatToleratesMore) {
  EXPECT_EQ(registry_voters_for(3, 2), 3u);  // One voter would not tolerate more failures.
  EXPECT_EQ(registry_voters_for(5, 4), 5u);
  EXPECT_EQ(registry_voters_for(5, 3), 3u);
  EXPECT_EQ(registry_voters_for(6, 3), 3u);
}

TEST(RegistryVoters, NothingSpeaksAgainstThoseOfToday_TheyStay) {
  EXPECT_THAT(Members().voters({2, 3, 4}).learners({1}).chosen_by(2), ElementsAre(2, 3, 4));
  EXPECT_THAT(Members().voters({1, 2, 3}).learners({4}).silent({3}).chosen_by(1),
              ElementsAre(1, 2, 3));
  EXPECT_THAT(Members().voters({1, 2, 3}).dead({3}).chosen_by(1), ElementsAre(1, 2, 3));
}

TEST(RegistryVoters, DeadVoter_GivesItsPlaceToALiveLearner) {
  EXPECT_THAT(Members().voters({1, 2, 3}).learners({4}).dead({3}).chosen_by(1),
              ElementsAre(1, 2, 4));
  EXPECT_THAT(Members().voters({1, 2, 3}).learners({4}).dead({3, 4}).chosen_by(1),
              ElementsAre(1, 2, 3));
  // This also holds if there are too few live learners for all dead voters.
  EXPECT_THAT(
      Members().voters({1, 2, 3, 4, 5}).learners({6, 7}).dead({4, 5}).silent({7}).chosen_by(1),
      ElementsAre(1, 2, 3, 6, 7));
}

TEST(RegistryVoters, FewerAreNeeded_TheSilentOneGoesAndNotALiveOne) {
  EXPECT_THAT(Members().voters({1, 2, 3, 5}).leaving({4}).silent({1}).chosen_by(2),
              ElementsAre(2, 3, 5));
}

TEST(RegistryVoters, ZoneThatReturns_GetsAVoteBackAtOnce) {
  Members members;
  members.zones("abcabcabc").voters({1, 2, 4, 5, 7}).learners({3, 6, 8, 9});
  EXPECT_THAT(members.chosen_by(1), ElementsAre(1, 2, 3, 4, 5));
  EXPECT_THAT(members.silent({3, 6, 9}).chosen_by(1), ElementsAre(1, 2, 4, 5, 7));
  EXPECT_THAT(Members().zones("abca").voters({1, 3, 4}).learners({2}).chosen_by(4),
              ElementsAre(2, 3, 4));
}

TEST(RegistryVoters, DeadVoter_IsReplacedInItsZoneOrElseInAnother) {
  Members members;
  members.zones("abcabcabc").voters({1, 2, 3, 4, 5}).learners({6, 7, 8, 9});
  EXPECT_THAT(members.dead({3, 6}).chosen_by(1), ElementsAre(1, 2, 4, 5, 9));
  EXPECT_THAT(members.dead({9}).chosen_by(1), ElementsAre(1, 2, 4, 5, 7));
}

TEST(RegistryVoters, SpreadVoters_StayWhileOneRestarts) {
  EXPECT_THAT(
      Members().zones("abcabc").voters({2, 3, 4, 5, 6}).learners({1}).silent({4}).chosen_by(2),
      ElementsAre(2, 3, 4, 5, 6));
}

TEST(RegistryVoters, UnevenZones_HaveThreeVotersIfFiveWouldNotSurvive) {
  EXPECT_THAT(Members().zones("aaabc").voters({1, 2, 3, 4, 5}).chosen_by(2), ElementsAre(2, 4, 5));
  EXPECT_THAT(Members().zones("aaabc").voters({2, 4, 5}).learners({1, 3}).chosen_by(4),
              ElementsAre(2, 4, 5));
  EXPECT_THAT(Members().zones("aaabb").voters({1, 2, 3}).learners({4, 5}).chosen_by(1),
              ElementsAre(1, 2, 3, 4, 5));
}

TEST(RegistryVoters, TwoNodesRemain_TheLeaderVotes) {
  EXPECT_THAT(Members().voters({1, 2}).leaving({3}).chosen_by(2), ElementsAre(2));
}

TEST(RegistryVoters, VoterThatLeaves_WaitsForADeadLearner_OnlyWhileItIsAliveItself) {
  Members members;
  members.voters({1, 2}).leaving({3}).learners({4});
  EXPECT_THAT(members.silent({4}).chosen_by(1), ElementsAre(1, 2, 4));
  EXPECT_THAT(members.dead({4}).chosen_by(1), ElementsAre(1, 2, 4));
  EXPECT_THAT(members.dead({3, 4}).chosen_by(1), ElementsAre(1));
}

TEST(RegistryVoters, VoterThatLeaves_WaitsForNoDeadLearner_IfThreeVotersRemain) {
  EXPECT_THAT(Members().voters({1, 2, 3, 4}).leaving({5}).learners({6}).dead({6}).chosen_by(1),
              ElementsAre(1, 2, 3));
}

TEST(RegistryVoters, LeaderThatLeaves_IsNotChosen) {
  EXPECT_THAT(Members().leaving({1}).learners({2}).chosen_by(1), ElementsAre(2));
  EXPECT_THAT(Members().leaving({1}).chosen_by(1), IsEmpty());
}

}  // namespace
}  // namespace multiraft::cluster
