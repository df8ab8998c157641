// The parts of a rollback that need no cluster. tests/cluster/test_rollback_fence.py and backup_sim
// run the whole procedure.

#include <gtest/gtest.h>

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>

#include "backup/agent/rollback_note.h"
#include "backup/agent/rollback_plan.h"
#include "backup/agent/test_location.h"
#include "backup/agent/undo_copy.h"
#include "backup/agent/undo_point.h"
#include "base/base64.h"
#include "base/prng.h"
#include "env/posix/posix_env.h"
#include "registry/fence.h"

namespace multiraft::agent {
namespace {

env::Environment& rollback_env() {
  static const auto env = env::make_posix_environment();
  return *env;
}

/// Lists its rows, two in each page.
class ListingClient final : public client::Client {
 public:
  explicit ListingClient(Rows rows) : rows_(std::move(rows)), next_(rows_.begin()) {}

  Result<client::Response> call(client::Request /*request*/, client::BodySink /*sink*/) override {
    boost::json::array items;
    for (; next_ != rows_.end() && items.size() < 2; ++next_) {
      const kv::StoredValue stored = *kv::decode_stored(next_->second);
      items.push_back(boost::json::object{{"key_base64", encode_base64(next_->first)},
                                          {"value_base64", encode_base64(stored.value)},
                                          {"etag", to_string(stored.revision)}});
    }
    boost::json::object page{{"items", std::move(items)}};
    if (next_ != rows_.end()) page["next_page_token"] = "more";
    return client::Response{200, {}, boost::json::serialize(page), "test"};
  }

 private:
  const Rows rows_;
  Rows::const_iterator next_;
};

SpanDigest digest_of_rows(const Rows& rows, const KeySpan& span) {
  SpanDigest digest;
  for (const auto& [key, row] : rows) {
    if (span.contains(key)) digest.add(key, row_checksum(*kv::decode_stored(row)));
  }
  return digest;
}

std::vector<std::string> planned_keys(const RollbackPlan& plan, RollbackPlan::Stage stage) {
  std::vector<std::string> keys;
  RollbackPlan::Cursor cursor(plan, stage);
  for (auto batch = cursor.next_batch(2); !batch->empty(); batch = cursor.next_batch(2)) {
    for (const PlannedWrite& write : *batch) keys.push_back(write.key);
  }
  return keys;
}

TEST(RollbackPlan, WritesThatFreeSpace_ComeFirst) {
  TestLocation location;
  const Rows saved{{"a", test_row(1, "lost")},
                   {"b", test_row(2, "same")},
                   {"d", test_row(3, "small")},
                   {"e", test_row(4, "was large")}};
  const Rows present{{"b", test_row(7, "same")},     {"c", test_row(8, "new")},
                     {"d", test_row(9, "inflated")}, {"e", test_row(10, "cut")},
                     {"f", test_row(11, "new")},     {"g", test_row(12, "new")}};
  const Point start = location.add_base(1'000, {}, saved);
  const auto base = storage::subdirectory(location.storage, location.base_of.at(start.segment));
  const auto source = PointSource::open_saved(*base);
  const RollbackScope scope{.replaces = true};
  SavedKeys keys(rollback_env(), **source, scope, testing::TempDir());
  ASSERT_EQ(*keys.check(), 4u);
  ListingClient client(present);
  LiveKeys live(client, {}, "");
  RollbackPlan plan(rollback_env(), testing::TempDir());
  const Result<SpanComparison> found = compare_span(
      keys, live, scope, 2'000,
      [&](Difference, const PlannedWrite& write, const LiveKey* replaced) {
        return plan.add(write, replaced);
      },
      [] {});
  ASSERT_TRUE(found.is_ok()) << found.status().message();
  EXPECT_EQ(found->writes, 6u);
  EXPECT_EQ(found->removals, 5u);
  EXPECT_EQ(found->live, digest_of_rows(present, {}));
  using Keys = std::vector<std::string>;
  EXPECT_EQ(planned_keys(plan, RollbackPlan::Stage::kDeletions), (Keys{"c", "f", "g"}));
  EXPECT_EQ(planned_keys(plan, RollbackPlan::Stage::kShrinking), (Keys{"d"}));
  EXPECT_EQ(planned_keys(plan, RollbackPlan::Stage::kGrowing), (Keys{"a", "e"}));
}

TEST(UndoCopy, IsASavedBackup_OfItsSpanOnly) {
  const Rows rows{{"k/1", test_row(5, "")},
                  {"k/2", test_row(6, std::string(limits::kValueBytesMax, 'x'))},
                  {"k/\xff", test_row(7, "last")}};
  storage::MemoryStorage storage;
  ListingClient client(rows);
  const UndoCopy copy{"undo/1", ClusterId(5), 1'000, KeySpan::with_prefix("k/")};
  LiveKeys live(client, copy.span, "");
  const Result<uint64_t> saved = save_undo_copy(storage, copy, live);
  ASSERT_TRUE(saved.is_ok()) << saved.status().message();
  EXPECT_EQ(*saved, 3u);

  const auto directory = storage::subdirectory(storage, copy.directory);
  const auto source = PointSource::open_saved(*directory);
  ASSERT_TRUE(source.is_ok()) << source.status().message();
  Rows read;
  const auto keep = [&](std::string_view key, std::string_view row) {
    read.emplace(key, row);
    return Status::ok();
  };
  EXPECT_TRUE((*source)->read_keys(copy.span, keep).is_ok());
  // A copy keeps no ETags.
  Rows expected;
  for (const auto& [key, row] : rows)
    expected[key] = test_row(1, std::string(kv::decode_stored(row)->value));
  EXPECT_TRUE(read == expected);
  // Keys that the copy never had must not pass for keys that did not exist.
  EXPECT_EQ((*source)->read_keys({"k/", "l"}, keep).code(), StatusCode::kConflict);
  EXPECT_EQ((*source)->read_keys({"a", "k0"}, keep).code(), StatusCode::kConflict);
}

TEST(UndoCopy, TooManyCopies_AreRefused) {
  storage::MemoryStorage storage;
  for (size_t i = 0; i < kUndoCopiesMax; ++i) storage.put("undo/" + std::to_string(i) + "/x", "");
  ListingClient client({});
  LiveKeys live(client, {}, "");
  EXPECT_EQ(save_undo_copy(storage, {"undo/new"}, live).status().code(), StatusCode::kConflict);
}

TEST(UndoPointFinder, FollowsChangesAndNewBases_AndAcceptsOnlyTheSameKeysAndETags) {
  constexpr uint64_t kSeed = 1;
  Prng random(kSeed);
  const KeySpan span{"k2", "k7"};
  backup::Clients clients(rollback_env(), {}, {});
  TestLocation location;
  UndoPointFinder finder(clients, location.storage, span, testing::TempDir());
  Rows rows;
  Point last = location.add_base(1'000);
  for (uint64_t step = 1; step <= 60; ++step) {
    if (step % 20 == 0) last = location.add_base(last.time_ms + 10, last, rows, {"k4"});
    Rows changes;
    for (int i = 0; i < 3; ++i) {
      changes["k" + std::to_string(random.between(0, 9))] =
          random.between(0, 2) == 0 ? "" : test_row(step, "v");
    }
    for (const auto& [key, row] : changes) rows[key] = row;
    std::erase_if(rows, [](const auto& item) { return item.second.empty(); });
    last = location.add_changes(last, last.time_ms + 10, changes);
    if (step % 3 == 1) continue;
    const Result<bool> is_found = finder.wait_for(digest_of_rows(rows, span), last.time_ms, 0);
    ASSERT_TRUE(is_found && *is_found) << step << " " << is_found.status().message();
    EXPECT_EQ(finder.point(), last);
    Rows later = rows;
    later["k3"] = test_row(step + 1, "v");
    EXPECT_FALSE(*finder.wait_for(digest_of_rows(later, span), last.time_ms, 0)) << step;
  }
  // This would outlast the test's time limit, but the agent has been silent for an hour.
  EXPECT_FALSE(*finder.wait_for({1, 1}, last.time_ms + 3'600'000, 3'600 * env::kSecond));
}

TEST(RollbackNote, AdmitsOnlyTheRollbackAndItsUndo) {
  const RollbackScope scope{.source = {"a", "b"}, .replaces = true};
  const uint64_t id = rollback_id(ClusterId(5), 1'000, scope);
  const uint64_t undo_id = rollback_id(ClusterId(5), 2'000, scope);
  const std::string note = note_during_writes({id, "forth"}, {{undo_id, "back"}});
  EXPECT_TRUE(note_admits(note, id));
  EXPECT_TRUE(note_admits(note, undo_id));
  EXPECT_FALSE(note_admits(note_before_writes({id, "forth"}), undo_id));
  EXPECT_FALSE(note_admits(note, rollback_id(ClusterId(6), 1'000, scope)));
  for (const RollbackScope& other :
       {RollbackScope{{"a", "c"}, "", "", true}, RollbackScope{{"a", "b"}, "a", "z", true},
        RollbackScope{{"a", "b"}, "", "", false}, RollbackScope{{"a", "b"}, "", "", true, 0}}) {
    EXPECT_FALSE(note_admits(note, rollback_id(ClusterId(5), 1'000, other)));
  }
}

// A later release must be able to continue the rollback of this one.
TEST(RollbackNote, Tag_HasGoldenBytes) {
  const uint64_t id = rollback_id(ClusterId(5), 1'000, {.source = {"a", "b"}, .replaces = true});
  const std::string note = note_before_writes({id, "forth"});
  EXPECT_EQ(note.substr(note.rfind('[')), "[rollback 4493c0dc70ab4919]");
}

TEST(RollbackNote, LongCommands_NeverExceedTheLimit) {
  for (size_t bytes = 0; bytes < 3'000; ++bytes) {
    const std::string command(bytes, 'x');
    const std::string note = note_during_writes({1, command}, {{2, command}});
    ASSERT_LE(note.size(), registry::kFenceNoteBytesMax);
    ASSERT_TRUE(note_admits(note, 2));
  }
}

}  // namespace
}  // namespace multiraft::agent
