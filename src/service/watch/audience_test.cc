// Watches that sleep while other keys are written.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <list>
#include <string>
#include <vector>

#include "base/prng.h"
#include "env/sim/sim_environment.h"
#include "service/watch/watch.h"

namespace multiraft::service {
namespace {

class AudienceTest : public ::testing::Test {
 protected:
  static constexpr GroupId kWatched{7};

  /// Reads only when it is woken, as real clients do.
  struct Client {
    std::unique_ptr<Watch> watch;
    Watch::State state = Watch::State::kOpen;
    std::vector<uint64_t> revisions;
    uint64_t reported = 0;
    int wakes = 0;

    void read() {
      for (bool has_more = true; has_more && state == Watch::State::kOpen;) {
        Watch::Batch batch;
        state = watch->next(/*bytes_max=*/1, batch);
        for (const kv::Change& change : batch.changes) revisions.push_back(change.revision.value);
        if (batch.through) reported = batch.through->value;
        has_more = !batch.changes.empty();
      }
    }
  };

  Client& watch(const std::string& key, bool is_prefix = true) {
    Client& client = clients_.emplace_back();
    WatchRequest request{
        key, is_prefix, {}, [this, first = version_] { return version_ == first; }};
    client.watch = Watch::start(feed_.open(kWatched, kv::Revision(applied_)), std::move(request),
                                *executor_, env_.clock(), [&client] {
                                  ++client.wakes;
                                  client.read();
                                });
    client.read();
    return client;
  }
  void commit(const std::string& key) {
    const kv::Change change{kv::Revision(++applied_), key, "value"};
    feed_.committed(kWatched, kv::Revision(applied_ - 1), change.revision, {&change, 1});
  }
  void write(const std::string& key, int times = 1) {
    for (int i = 0; i < times; ++i) {
      commit(key);
      env_.run_until_idle();
    }
  }

  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_ = env_.start_executor("clients");
  WatchDispatcher feed_{{.changes_per_group = 100}};
  uint64_t applied_ = 0;
  int version_ = 0;
  std::list<Client> clients_;
};

TEST_F(AudienceTest, OtherKeys_WakeNobody_AndTrimmingThemEndsNoWatch) {
  const Client& client = watch("idle");
  write("busy", 1'000);
  EXPECT_EQ(client.wakes, 0);
  write("idle");
  EXPECT_THAT(client.revisions, ::testing::ElementsAre(1'001));
  write("busy", 1'000);
  env_.advance(Watch::kProgressNs);
  EXPECT_EQ(client.reported, 2'001U);
  EXPECT_EQ(client.state, Watch::State::kOpen);
}

TEST_F(AudienceTest, Split_EndsSleepersAtOnce_AtTheRevisionBeforeIt) {
  const Client& first = watch("idle");
  const Client& second = watch("quiet", /*is_prefix=*/false);
  write("busy", 1'000);
  ++version_;
  commit("busy");
  const Client& later = watch("idle");
  write("busy");
  for (const Client* client : {&first, &second}) {
    EXPECT_EQ(client->state, Watch::State::kLagging);
    EXPECT_EQ(client->reported, 1'000U);
  }
  write("idle");
  EXPECT_THAT(later.revisions, ::testing::ElementsAre(1'003));
}

TEST_F(AudienceTest, ChangeThatIsTrimmedBeforeItIsSeen_IsNotSkipped) {
  const Client& client = watch("idle");
  write("busy");
  commit("idle");
  for (int i = 0; i < 1'000; ++i) commit("busy");
  env_.run_until_idle();
  EXPECT_EQ(client.state, Watch::State::kLagging);
  EXPECT_EQ(client.reported, 1U);
}

TEST_F(AudienceTest, SnapshotAndRemoval_EndSleepersAtOnce) {
  const Client& first = watch("idle");
  write("busy");
  feed_.replaced(kWatched, kv::Revision(applied_ = 9));
  env_.run_until_idle();
  EXPECT_EQ(first.state, Watch::State::kLagging);
  EXPECT_EQ(first.reported, 1U);
  const Client& second = watch("idle");
  write("busy", 1'000);
  commit("busy");
  feed_.closed(kWatched);
  env_.run_until_idle();
  EXPECT_EQ(second.state, Watch::State::kGone);
  EXPECT_EQ(second.reported, applied_);
}

TEST_F(AudienceTest, WatchesThatComeAndGo_GetExactlyTheirChanges) {
  struct Expected {
    std::string key;
    bool is_prefix = false;
    Client* client = nullptr;
    std::vector<uint64_t> revisions;
  };
  Prng random(1);
  std::vector<Expected> all(20);
  for (int step = 1; step <= 20'000; ++step) {
    const std::string key = std::to_string(random.next() % 300);
    Expected& one = all[random.next() % all.size()];
    if (one.client == nullptr || random.next() % 50 == 0) {
      if (one.client != nullptr) one.client->watch.reset();
      const bool is_prefix = step % 2 == 0;
      one = {key, is_prefix, &watch(key, is_prefix), {}};
    }
    commit(key);
    for (Expected& each : all) {
      const bool matches = each.is_prefix ? key.starts_with(each.key) : key == each.key;
      if (matches) each.revisions.push_back(applied_);
    }
    if (random.next() % 10 == 0) one.client->read();
    if (step % 7 != 0) continue;
    env_.run_until_idle();
    for (const Expected& each : all) {
      ASSERT_TRUE(each.client == nullptr || each.client->revisions == each.revisions) << step;
    }
  }
}

}  // namespace
}  // namespace multiraft::service
