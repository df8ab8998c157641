// Pins and saved rows in both engines.

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/prng.h"
#include "base/small_limits.h"
#include "kv/pins/pin_command.h"
#include "kv/pins/saved_rows.h"
#include "kv/stored_value.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

using PinAction = PinCommand::Action;
using Contents = std::map<std::string, std::string>;
/// For the keys from each boundary on, a revision.
using Revisions = std::map<std::string, Revision>;
/// A key, the revision of its change, and its new value or "none".
using Event = std::tuple<std::string, Revision, std::string>;

constexpr uint64_t kFeedId = 1;

class PinsTest : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  std::vector<RangeDescriptor> all_ranges() const {
    std::vector<RangeDescriptor> all{ranges_.descriptor("")};
    while (!all.back().end.empty()) all.push_back(ranges_.descriptor(all.back().end));
    return all;
  }
  Revisions now() const {
    Revisions revisions;
    for (const RangeDescriptor& range : all_ranges()) {
      revisions[range.start] = range.revision_at(ranges_[range.start].applied_index());
    }
    return revisions;
  }
  ResultCode run(PinAction action, const Pin& pin) {
    return ranges_.run(pin.start, encode_pin_command({action, pin})).code;
  }
  /// Runs the command in every range. `at` must have the present boundaries.
  void run_everywhere(PinAction action, Pin pin, const Revisions& at = {}) {
    for (const RangeDescriptor& range : all_ranges()) {
      pin.start = range.start;
      pin.end = range.end;
      if (!at.empty()) pin.revision = at.at(range.start);
      ASSERT_EQ(run(action, pin), ResultCode::kApplied);
    }
  }
  void take_snapshot(uint64_t id) {
    run_everywhere(PinAction::kAdd, {Pin::Kind::kOpenSnapshot, id});
    run_everywhere(PinAction::kAdvance, {Pin::Kind::kOpenSnapshot, id}, now());
  }
  void put(const std::string& key, const std::string& value) {
    ranges_.run(key, encode_put(key, value));
  }

  std::string value_at(uint64_t snapshot, const std::string& key) const {
    const auto found = ranges_[key].reader()->get_at(snapshot, key);
    if (!found) return is_pin_missing(found.status()) ? "no pin" : found.status().message();
    return *found ? std::string((*found)->value.view()) : "none";
  }
  Contents scan_at(uint64_t snapshot, bool reverse) const {
    Contents contents;
    for (const RangeDescriptor& range : all_ranges()) {
      std::string start = range.start;
      std::string end = range.end;
      const size_t before = contents.size();
      for (bool has_more = true; has_more;) {
        const Result<ScanPage> page = ranges_[range.start].scan(
            {.start = start, .end = end, .items_max = 3, .reverse = reverse, .snapshot = snapshot});
        if (!page) return {{"error", page.status().message()}};
        for (const KvItem& item : page->items) {
          EXPECT_TRUE(contents.emplace(item.key, item.value.view()).second);
        }
        has_more = page->next.has_value();
        (reverse ? end : start) = page->next.value_or("");
      }
      const Result<ScanPage> counted = ranges_[range.start].scan(
          {.start = range.start, .end = range.end, .count_only = true, .snapshot = snapshot});
      EXPECT_EQ(counted->count, contents.size() - before);
    }
    return contents;
  }
  std::vector<Event> changes_after(const Revisions& position) const {
    Revisions parts = position;
    for (const RangeDescriptor& range : all_ranges()) {
      parts.emplace(range.start, std::prev(position.upper_bound(range.start))->second);
    }
    std::vector<Event> events;
    for (auto part = parts.begin(); part != parts.end(); ++part) {
      ChangesRequest request{
          part->first,  std::next(part) == parts.end() ? "" : std::next(part)->first,
          part->second, {},
          {},           200};
      for (bool has_more = true; has_more;) {
        const Result<ChangesPage> page = ranges_[part->first].reader()->changes(request);
        if (!page) return {{"error", Revision(), page.status().message()}};
        for (const SavedChange& each : page->changes) {
          events.emplace_back(each.key, each.revision, each.etag ? each.value.view() : "none");
        }
        has_more = page->next.has_value();
        request.start = page->next.value_or("");
        request.first_key_after = page->next_after;
        request.through = page->through;
      }
    }
    return events;
  }
  /// Removes all garbage, and returns the size of the rows that remain.
  uint64_t trim() {
    uint64_t kept_bytes = 0;
    for (const RangeDescriptor& range : all_ranges()) {
      for (std::optional<std::string> from = ""; from;) {
        Result<HistoryPage> page = ranges_[range.start].reader()->inspect_history(*from);
        const Revision last = page->next ? Revision() : page->saved_through;
        const Pin all{Pin::Kind::kFeed, 1, 0, last, {}, range.start, range.end};
        ranges_.run(range.start, encode_pin_command({PinAction::kTrim, all, page->garbage}));
        kept_bytes += page->kept_bytes;
        from = page->next;
      }
    }
    return kept_bytes;
  }
  /// Returns the outcomes of its pieces.
  std::vector<Outcome> erase(std::string start, const std::string& end) {
    std::vector<Outcome> pieces;
    for (bool has_more = true; has_more;) {
      pieces.push_back(ranges_.run(start, encode_delete_range(start, end)));
      has_more = !pieces.back().results.empty();
      if (has_more) start = pieces.back().results.front().value.view();
    }
    return pieces;
  }

  testing::KeyspaceRanges ranges_{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(, PinsTest,
                         ::testing::Values(testing::EngineKind::kRocks,
                                           testing::EngineKind::kMemory),
                         [](const auto& engine) {
                           return engine.param == testing::EngineKind::kRocks ? "Rocks" : "Memory";
                         });

TEST(PinCommand, Encoding_IsFixed) {
  using std::string_view_literals::operator""sv;
  const PinCommand trim{PinAction::kTrim,
                        {Pin::Kind::kFeed, 1, 2, Revision(3), WallTime(4), "a", "b"},
                        {saved_row("a\0"sv, Revision(7))}};
  const SharedBytes bytes = encode_pin_command(trim);
  EXPECT_EQ(bytes.view(),
            "\1\x26\0\0\5\1\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0"
            "\1\0a\1\0b\1\0\15\0a\0\xff\0\0\0\0\0\0\0\0\0\7"sv);
  EXPECT_EQ(decode_pin_command(bytes), trim);
  EXPECT_EQ(version_needed(bytes), 5U);
  EXPECT_FALSE(grows(bytes)) << "a full disk must be able to drop and trim";
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_pin_command(bytes.view().substr(0, size)));
  }
}

TEST_P(PinsTest, HotKeyUnderSnapshots_SavesOneRowForEach) {
  put("k", "0");
  take_snapshot(7);
  for (int i = 1; i <= 20; ++i) put("k", std::to_string(i));
  take_snapshot(8);
  for (int i = 21; i <= 40; ++i) put("k", std::to_string(i));
  EXPECT_EQ(value_at(7, "k"), "0");
  EXPECT_EQ(value_at(8, "k"), "20");
  const Result<HistoryPage> page = ranges_["k"].reader()->inspect_history("");
  EXPECT_TRUE(page->garbage.empty());
  EXPECT_EQ(page->kept_bytes, 2 * (saved_row("k", Revision()).size() + sizeof(Revision)) + 3);
}

TEST_P(PinsTest, RowsOfOneKeyOnSeveralPages_OnlyTheFirstCountsForASnapshot) {
  const SmallLimits one_row([](std::string_view name, size_t usual, size_t) {
    return name == "rows per trim" ? 1 : usual;
  });
  put("k", "0");
  take_snapshot(7);
  run_everywhere(PinAction::kAdd, {Pin::Kind::kFeed, kFeedId});
  for (int i = 1; i <= 9; ++i) put("k", std::to_string(i));
  run_everywhere(PinAction::kDrop, {Pin::Kind::kFeed, kFeedId});
  EXPECT_EQ(trim(), saved_row("k", Revision()).size() + sizeof(Revision) + 1);
  EXPECT_EQ(value_at(7, "k"), "0");
}

TEST_P(PinsTest, KeysOutsideOfThePin_AreNeitherSavedNorReadable) {
  const Pin pin{Pin::Kind::kOpenSnapshot, 7, 0, Revision(2), {}, "b", "c"};
  ASSERT_EQ(run(PinAction::kAdd, pin), ResultCode::kApplied);
  EXPECT_EQ(value_at(7, "b"), "no pin") << "an open snapshot cannot be read";
  ASSERT_EQ(run(PinAction::kAdvance, pin), ResultCode::kApplied);
  put("a", "v");
  put("c", "v");
  EXPECT_EQ(value_at(7, "b"), "none");
  EXPECT_EQ(value_at(7, "c"), "no pin");
  EXPECT_FALSE(ranges_["b"].reader()->saved_through());
}

TEST_P(PinsTest, LateCommandsAfterADrop_DoNotReviveTheSnapshot) {
  put("k", "old");
  Pin pin{Pin::Kind::kOpenSnapshot, 7};
  run(PinAction::kAdd, pin);
  pin.revision = now().at("");
  run(PinAction::kDrop, pin);
  put("k", "new");
  run(PinAction::kAdd, pin);
  EXPECT_EQ(run(PinAction::kAdvance, pin), ResultCode::kEnded);
  EXPECT_EQ(value_at(7, "k"), "no pin");
}

TEST_P(PinsTest, ExpiryThatCrossesARenewal_KeepsTheSnapshot) {
  take_snapshot(7);
  run_everywhere(PinAction::kRenew, {Pin::Kind::kSnapshot, 7, 0, {}, WallTime(9'000)});
  run_everywhere(PinAction::kDrop, {Pin::Kind::kSnapshot, 7, 0, {}, WallTime(8'999)});
  EXPECT_EQ(run(PinAction::kRenew, {Pin::Kind::kSnapshot, 7, 3}), ResultCode::kEnded)
      << "another user names it";
  EXPECT_EQ(value_at(7, "k"), "none");
  run_everywhere(PinAction::kDrop, {Pin::Kind::kSnapshot, 7, 0, {}, WallTime(9'000)});
  EXPECT_EQ(value_at(7, "k"), "no pin");
}

TEST_P(PinsTest, TooManySnapshots_AreRefusedPerUserAndPerRange) {
  uint64_t id = 0;
  const auto add = [&](uint64_t owner) {
    return run(PinAction::kAdd, {Pin::Kind::kOpenSnapshot, ++id, owner});
  };
  while (id < kSnapshotsPerOwnerMax) ASSERT_EQ(add(5), ResultCode::kApplied);
  EXPECT_EQ(add(5), ResultCode::kTooLarge);
  while (id <= kSnapshotsMax) ASSERT_EQ(add(0), ResultCode::kApplied);
  EXPECT_EQ(add(6), ResultCode::kTooLarge);
  EXPECT_EQ(run(PinAction::kAdd, {Pin::Kind::kFeed, kFeedId}), ResultCode::kApplied);
}

TEST_P(PinsTest, Feed_NeverMovesBackOrBeyondItsRange) {
  const Revisions before = now();
  run_everywhere(PinAction::kAdd, {Pin::Kind::kFeed, kFeedId});
  const Revisions first = now();
  put("k", "1");
  const Revisions second = now();
  put("k", "2");
  run_everywhere(PinAction::kAdd, {Pin::Kind::kFeed, kFeedId});
  EXPECT_EQ(std::get<0>(changes_after(before).at(0)), "error");
  EXPECT_EQ(changes_after(first).size(), 2u);
  EXPECT_EQ(run(PinAction::kAdvance, {Pin::Kind::kFeed, kFeedId, 0, Revision(99)}),
            ResultCode::kEnded);
  run_everywhere(PinAction::kAdvance, {Pin::Kind::kFeed, kFeedId}, second);
  run_everywhere(PinAction::kAdvance, {Pin::Kind::kFeed, kFeedId}, first);
  EXPECT_EQ(std::get<0>(changes_after(first).at(0)), "error");
  EXPECT_EQ(changes_after(second).size(), 1u);
}

TEST_P(PinsTest, CatchUp_ContinuesWithinAKey_AfterItsFirstPageIsAcknowledged) {
  run_everywhere(PinAction::kAdd, {Pin::Kind::kFeed, kFeedId});
  const Revision first = now().at("");
  put("k", "1");
  const Revisions second = now();
  put("k", "2");
  run_everywhere(PinAction::kAdvance, {Pin::Kind::kFeed, kFeedId}, second);
  ChangesRequest request{"k", std::string("k") + '\0', first, {}, second.at("")};
  const Result<ChangesPage> page = ranges_[""].reader()->changes(request);
  ASSERT_TRUE(page.is_ok()) << page.status().to_string();
  ASSERT_EQ(page->changes.size(), 1u);
  EXPECT_EQ(page->changes.front().value.view(), "2");
  request.end = "l";
  EXPECT_TRUE(is_pin_missing(ranges_[""].reader()->changes(request).status()));
}

TEST_P(PinsTest, UnsafeRecovery_DropsAllPins) {
  take_snapshot(7);
  run_everywhere(PinAction::kAdd, {Pin::Kind::kFeed, kFeedId});
  KvStateMachine& range = ranges_[""];
  ASSERT_TRUE(range.apply({}, range.applied_index() + 1, Term(1), {}).is_ok());
  ASSERT_TRUE(testing::commit(*ranges_.engine).is_ok());
  EXPECT_EQ(ranges_.descriptor("").pins.parts().size(), 2u);
  ASSERT_TRUE(range.apply({}, range.applied_index() + (uint64_t{1} << 32), Term(1), {}).is_ok());
  ASSERT_TRUE(testing::commit(*ranges_.engine).is_ok());
  EXPECT_TRUE(ranges_.descriptor("").pins.empty());
}

TEST_P(PinsTest, DeletionOfLargeValues_ProceedsInPieces) {
  for (char key = 'a'; key < 'g'; ++key) put({key}, std::string(limits::kMiB, key));
  take_snapshot(7);
  EXPECT_EQ(erase("", "").size(), 2u);
  EXPECT_TRUE(ranges_[""].scan({})->items.empty());
  EXPECT_EQ(value_at(7, "f"), std::string(limits::kMiB, 'f'));
}

TEST_P(PinsTest, FinishExpiryAndLoad_SaveTheirRows) {
  ranges_.run("e", encode_put("e", "brief", {.ttl_seconds = 1}));
  put("t", "old");
  take_snapshot(7);
  run_everywhere(PinAction::kAdd, {Pin::Kind::kFeed, kFeedId});
  const Revisions start = now();
  ranges_.move("");  // The stream has saved rows after those of the expiry index.
  const Transaction part{{}, {{Operation::Kind::kPut, "t", "new"}}, {}};
  TxnId id{"t", {}};
  id.begun =
      ranges_.run("t", encode_step({.kind = Step::Kind::kBegin, .id = id, .part = part})).revision;
  const Decision decision{true, {{"t", key_after("t"), id.begun}}};
  const Revision committed =
      ranges_.run("t", encode_step({.kind = Step::Kind::kCommit, .id = id, .decision = decision}))
          .revision;
  ranges_.move("");
  ranges_.run("e", encode_expire({{WallTime(2'000), "e"}}), WallTime(3'000));
  const std::string stored = std::string(ValueHead(Revision(1)).view()) + "loaded";
  ranges_.run("l", encode_load({Revision(500), {{"l", stored}}}));
  EXPECT_EQ(scan_at(7, false), (Contents{{"e", "brief"}, {"t", "old"}}));
  EXPECT_EQ(changes_after(start), (std::vector<Event>{{"e", committed + 1, "none"},
                                                      {"l", Revision(501), "loaded"},
                                                      {"t", committed, "new"}}));
}

/// Random writes under snapshots and a feed, against a model.
class PinsModelTest : public PinsTest {
 protected:
  std::string any_key() {
    // Zero bytes and keys that begin with other keys test the order of saved rows.
    static const std::string kEndings[] = {"", std::string(1, '\0'), std::string("\0\0", 2),
                                           "\xff"};
    return static_cast<char>('a' + random_.below(5)) + kEndings[random_.below(4)];
  }
  void note(const std::string& key, Revision revision, const std::string& value) {
    const bool exists = value != "none";
    if (exists) contents_[key] = value;
    if (exists || contents_.erase(key) > 0) events_.emplace_back(key, revision, value);
  }

  void write(const std::string& key) {
    const std::string value = "v" + std::to_string(++writes_);
    const uint64_t choice = random_.below(10);
    if (choice < 6) return note(key, ranges_.run(key, encode_put(key, value)).revision, value);
    if (choice < 8) return note(key, ranges_.run(key, encode_delete(key)).revision, "none");
    if (choice < 9) {
      const Transaction twice{
          {}, {{Operation::Kind::kPut, key, "first"}, {Operation::Kind::kPut, key, value}}, {}};
      return note(key, ranges_.run(key, encode_transaction(twice)).revision, value);
    }
    const std::string end = ranges_.descriptor(key).end;
    for (const Outcome& piece : erase(key, end)) {
      const std::string rest(piece.results.empty() ? end : piece.results.front().value.view());
      for (const auto& entry : Contents(contents_)) {
        const std::string& each = entry.first;
        if (each >= key && (rest.empty() || each < rest)) note(each, piece.revision, "none");
      }
    }
  }

  void reshape(const std::string& key) {
    const uint64_t choice = random_.below(8);
    const std::string start = ranges_.descriptor(key).start;
    if (choice < 3 && key != start) ranges_.split(key);
    if (choice >= 3 && choice < 6 && !start.empty()) ranges_.merge(start);
    if (choice == 6) ranges_.move(key);
    if (choice == 7) ranges_.restart();
  }

  void change_pins() {
    if (random_.below(3) == 0) {
      position_ = now();
      events_.clear();
      run_everywhere(PinAction::kAdvance, {Pin::Kind::kFeed, kFeedId}, position_);
    } else if (snapshots_.size() < 3) {
      take_snapshot(++snapshots_taken_);
      snapshots_[snapshots_taken_] = contents_;
    } else {
      const auto dropped = std::next(snapshots_.begin(), static_cast<int>(random_.below(3)));
      run_everywhere(PinAction::kDrop, {Pin::Kind::kSnapshot, dropped->first});
      snapshots_.erase(dropped);
    }
    trim();
  }

  void compare() {
    for (const auto& [id, expected] : snapshots_) {
      EXPECT_EQ(scan_at(id, false), expected);
      EXPECT_EQ(scan_at(id, true), expected);
      const std::string key = any_key();
      EXPECT_EQ(value_at(id, key), expected.contains(key) ? expected.at(key) : "none");
    }
    std::ranges::sort(events_);
    EXPECT_EQ(changes_after(position_), events_);
  }

  static constexpr uint64_t kSeed = 1;
  Prng random_{kSeed};
  Contents contents_;
  std::map<uint64_t, Contents> snapshots_;
  Revisions position_;
  std::vector<Event> events_;
  uint64_t writes_ = 0;
  uint64_t snapshots_taken_ = 0;
};

INSTANTIATE_TEST_SUITE_P(, PinsModelTest,
                         ::testing::Values(testing::EngineKind::kRocks,
                                           testing::EngineKind::kMemory));

TEST_P(PinsModelTest, RandomHistory_IsReadExactly_AndLeavesNothing) {
  SCOPED_TRACE("seed " + std::to_string(kSeed));
  const SmallLimits small([](std::string_view name, size_t usual, size_t) {
    return name == "keys per piece of a deletion" || name == "rows per trim" ? 3 : usual;
  });
  run_everywhere(PinAction::kAdd, {Pin::Kind::kFeed, kFeedId});
  position_ = now();
  for (int round = 0; round < 120 && !HasFailure(); ++round) {
    const std::string hot = any_key();
    for (int i = 0; i < 16; ++i) write(round % 5 == 0 ? hot : any_key());
    random_.below(2) == 0 ? reshape(any_key()) : change_pins();
    compare();
  }
  run_everywhere(PinAction::kDrop, {Pin::Kind::kFeed, kFeedId});
  for (const auto& each : snapshots_)
    run_everywhere(PinAction::kDrop, {Pin::Kind::kSnapshot, each.first});
  EXPECT_EQ(trim(), 0u);
  for (const RangeDescriptor& range : all_ranges()) {
    EXPECT_FALSE(ranges_[range.start].reader()->saved_through());
    ranges_.move(range.start);  // A snapshot with a stray saved row would be refused.
  }
}

}  // namespace
}  // namespace multiraft::kv
