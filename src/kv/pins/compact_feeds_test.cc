// Compact feeds in both engines.

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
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

constexpr uint64_t kCompactId = 1;

class CompactFeedTest : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  using Action = PinCommand::Action;
  using Keys = std::map<std::string, std::string>;
  using Position = std::map<std::string, Revision>;

  std::vector<RangeDescriptor> all_ranges() const {
    std::vector<RangeDescriptor> all{ranges_.descriptor("")};
    while (!all.back().end.empty()) all.push_back(ranges_.descriptor(all.back().end));
    return all;
  }
  Revision revision_of(const std::string& key) const {
    return ranges_.descriptor(key).revision_at(ranges_[key].applied_index());
  }
  void run_everywhere(Action action, Pin pin) {
    for (const RangeDescriptor& range : all_ranges()) {
      pin.start = range.start;
      pin.end = range.end;
      pin.revision = revision_of(range.start);
      ASSERT_EQ(ranges_.run(pin.start, encode_pin_command({action, pin})).code,
                ResultCode::kApplied);
    }
  }
  void add_feed() { run_everywhere(Action::kAdd, {.id = kCompactId, .compact_from = Revision(1)}); }
  void put(const std::string& key, const std::string& value) {
    ranges_.run(key, encode_put(key, value));
  }
  void put_many(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) put(prefix + std::to_string(i), "v");
  }
  TxnId lock(const std::string& key, const std::string& value) {
    const Transaction part{{}, {{Operation::Kind::kPut, key, value}}, {}};
    TxnId id{key, {}};
    id.begun = ranges_.run(key, encode_step({.kind = Step::Kind::kBegin, .id = id, .part = part}))
                   .revision;
    return id;
  }
  void commit(const TxnId& id) {
    const Decision decision{true, {{id.home, key_after(id.home), id.begun}}};
    ranges_.run(id.home,
                encode_step({.kind = Step::Kind::kCommit, .id = id, .decision = decision}));
  }
  void load(const std::string& key, const std::string& value) {
    const std::string stored = std::string(ValueHead(Revision(1)).view()) + value;
    ranges_.run(key, encode_load({Revision(1), {{key, stored}}}));
  }

  Keys present() const {
    Keys keys;
    for (const RangeDescriptor& range : all_ranges()) {
      const Result<ScanPage> page =
          ranges_[range.start].scan({.start = range.start, .end = range.end});
      for (const KvItem& item : page->items) keys.emplace(item.key, item.value.view());
    }
    return keys;
  }
  /// Brings `copy_` up to date, and returns the number of events.
  size_t catch_up() {
    const ChangesMode mode = position_.empty() ? ChangesMode::kAllKeys : ChangesMode::kChangedKeys;
    position_.emplace("", Revision());
    for (const RangeDescriptor& range : all_ranges()) {
      position_.emplace(range.start, std::prev(position_.upper_bound(range.start))->second);
    }
    size_t events = 0;
    for (auto part = position_.begin(); part != position_.end(); ++part) {
      const std::string end = std::next(part) == position_.end() ? "" : std::next(part)->first;
      for (std::optional<std::string> from = part->first; from;) {
        const Result<ChangesPage> page = ranges_[*from].reader()->changes(
            {*from, end, part->second, {}, {}, 200, mode, {kCompactId}});
        EXPECT_TRUE(page.is_ok()) << page.status().to_string();
        if (!page) return events;
        apply(*page);
        events += page->deleted_spans.size() + page->changes.size();
        from = page->next;
      }
      part->second = revision_of(part->first);
    }
    return events;
  }
  void apply(const ChangesPage& page) {
    for (const DeletedSpan& span : page.deleted_spans) {
      copy_.erase(copy_.lower_bound(span.start),
                  span.end.empty() ? copy_.end() : copy_.lower_bound(span.end));
    }
    for (const SavedChange& each : page.changes) {
      copy_.erase(each.key);
      if (each.etag) copy_[each.key] = each.value.view();
    }
  }
  /// Removes all garbage, and returns the size of the rows that remain.
  uint64_t trim() {
    uint64_t kept_bytes = 0;
    for (const RangeDescriptor& range : all_ranges()) {
      for (std::optional<std::string> from = ""; from;) {
        const Result<HistoryPage> page = ranges_[range.start].reader()->inspect_history(*from);
        const Pin all{.id = 1, .start = range.start, .end = range.end};
        ranges_.run(range.start, encode_pin_command({Action::kTrim, all, page->garbage}));
        kept_bytes += page->kept_bytes;
        from = page->next;
      }
    }
    return kept_bytes;
  }

  testing::KeyspaceRanges ranges_{GetParam()};
  Keys copy_;
  Position position_;
};

INSTANTIATE_TEST_SUITE_P(, CompactFeedTest,
                         ::testing::Values(testing::EngineKind::kRocks,
                                           testing::EngineKind::kMemory),
                         [](const auto& engine) {
                           return engine.param == testing::EngineKind::kRocks ? "Rocks" : "Memory";
                         });

TEST(CompactFeedFormats, AreFixed) {
  using std::string_view_literals::operator""sv;
  const PinCommand add{PinCommand::Action::kAdd,
                       {.id = 2, .start = "a", .compact_from = Revision(1)}};
  const SharedBytes command = encode_pin_command(add);
  EXPECT_EQ(command.view(),
            "\1\x26\0\0\1\x11\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
            "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\0a\0\0\0\0"sv);
  EXPECT_EQ(decode_pin_command(command), add);
  EXPECT_EQ(version_needed(command), 6U);
  for (const auto action : {PinCommand::Action::kAdvanceKeys, PinCommand::Action::kExtend}) {
    EXPECT_EQ(version_needed(encode_pin_command({action, {.id = 2}})), 6U);
  }
  EXPECT_EQ(saved_row("k", inverted(Revision(7))), "k\0\0\xff\xff\xff\xff\xff\xff\xff\xf8"sv);

  RangeDescriptor range;
  range.marks.note_late_value(Revision(3), Revision(5));
  range.marks.note_span({"a", "b", Revision(6), /*deletes=*/true});
  std::string bytes;
  encode_descriptor(range, bytes);
  EXPECT_TRUE(
      bytes.starts_with("\x84\6\0\0\0\0\0\0\0\1\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0"
                        "\1\1\6\0\0\0\0\0\0\0\1\0a\1\0b\0"sv));
  for (size_t size = 0; size <= bytes.size(); ++size) {
    ByteReader in(std::string_view(bytes).substr(0, size));
    RangeDescriptor decoded;
    EXPECT_EQ(decode_descriptor(in, decoded) && decoded == range, size == bytes.size());
  }
}

TEST_P(CompactFeedTest, Overwrites_SaveNothing_AndOnlyTheLastValueIsSent) {
  put_many("k", 20);
  add_feed();
  EXPECT_EQ(catch_up(), 20u);
  for (int i = 0; i < 10; ++i) put("k3", std::to_string(i));
  EXPECT_FALSE(ranges_[""].reader()->saved_through());
  EXPECT_EQ(catch_up(), 1u);
  EXPECT_EQ(copy_, present());
}

TEST_P(CompactFeedTest, RepeatedDeletions_KeepOneTombstone_UntilItIsAcknowledged) {
  add_feed();
  put("k", "v");
  catch_up();
  for (int i = 0; i < 5; ++i) {
    put("k", std::string(1'000, 'v'));
    ranges_.run("k", encode_delete("k"));
  }
  EXPECT_EQ(trim(), saved_row("k", Revision()).size() + sizeof(Revision));
  ranges_.move("");
  EXPECT_EQ(catch_up(), 1u);
  EXPECT_TRUE(copy_.empty());
  run_everywhere(Action::kAdvance, {.id = kCompactId});
  EXPECT_EQ(trim(), 0u);
}

TEST_P(CompactFeedTest, DeletedSpan_IsOneEntry_AndOneEventPerRange) {
  put_many("a/", 1'500);
  put("b", "stays");
  add_feed();
  catch_up();
  EXPECT_TRUE(ranges_.run("", encode_delete_range("a/", "a0")).results.empty())
      << "no piece is left";
  EXPECT_EQ(trim(), 0u);
  put("a/7", "again");
  ranges_.split("a/5");
  ranges_.restart();
  EXPECT_EQ(catch_up(), 3u);
  EXPECT_EQ(copy_, (Keys{{"a/7", "again"}, {"b", "stays"}}));
}

TEST_P(CompactFeedTest, ValueWithTheRevisionOfItsLock_IsFoundFromALaterPosition) {
  put_many("k", 20);
  add_feed();
  const TxnId id = lock("t", "late");
  put("u", "v");
  catch_up();
  commit(id);
  EXPECT_LE(catch_up(), 2u);
  EXPECT_EQ(copy_["t"], "late");
}

TEST_P(CompactFeedTest, LoadedRow_IsFoundDespiteItsOldEtag) {
  put_many("k", 20);
  add_feed();
  catch_up();
  load("l", "loaded");
  EXPECT_EQ(catch_up(), 1u);
  EXPECT_EQ(copy_, present());
}

TEST_P(CompactFeedTest, ConvertedFeed_HasTheChangesFromBeforeItsConversion) {
  put_many("k", 20);
  run_everywhere(Action::kAdd, {.id = kCompactId});
  const TxnId id = lock("t", "late");
  catch_up();
  commit(id);
  ranges_.run("", encode_delete("k1"));
  load("l", "loaded");
  add_feed();
  ranges_.run("", encode_delete("k2"));
  trim();
  const ChangesRequest every_change{"", "", position_.at(""), {}};
  EXPECT_TRUE(is_pin_missing(ranges_[""].reader()->changes(every_change).status()));
  EXPECT_EQ(catch_up(), 4u);
  EXPECT_EQ(copy_, present());
}

TEST_P(CompactFeedTest, PositionBeforeThePin_OrOfAnotherFeed_IsRefused) {
  add_feed();
  ChangesRequest request{.start = "",
                         .end = "",
                         .after = revision_of(""),
                         .through = {},
                         .mode = ChangesMode::kChangedKeys,
                         .feeds = {kCompactId + 1}};
  EXPECT_TRUE(is_pin_missing(ranges_[""].reader()->changes(request).status()));
  request.feeds = {kCompactId};
  EXPECT_TRUE(ranges_[""].reader()->changes(request).is_ok());
  put("k", "v");
  run_everywhere(Action::kAdvance, {.id = kCompactId});
  EXPECT_TRUE(is_pin_missing(ranges_[""].reader()->changes(request).status()));
}

TEST_P(CompactFeedTest, Tombstones_DoNotShowInASnapshot) {
  add_feed();
  put("k", "first");
  ranges_.run("k", encode_delete("k"));
  put("k", "second");
  run_everywhere(Action::kAdd, {Pin::Kind::kOpenSnapshot, 7});
  run_everywhere(Action::kAdvance, {Pin::Kind::kOpenSnapshot, 7});
  put("z", "later");
  const auto found = ranges_[""].reader()->get_at(7, "k");
  EXPECT_TRUE(found && *found && (*found)->value.view() == "second");
  for (const bool reverse : {false, true}) {
    EXPECT_EQ(ranges_[""].scan({.reverse = reverse, .snapshot = 7})->items.size(), 1u);
  }
}

TEST_P(CompactFeedTest, AcknowledgementOfSomeKeys_ReleasesOnlyTheirRows) {
  run_everywhere(Action::kAdd, {.id = kCompactId});
  put("a", "v");
  put("z", "v");
  const uint64_t both = trim();
  const Pin first_half{.id = kCompactId, .revision = revision_of(""), .end = "m"};
  ranges_.run("", encode_pin_command({Action::kAdvanceKeys, first_half}));
  EXPECT_EQ(2 * trim(), both);
  run_everywhere(Action::kAdvance, {.id = kCompactId});
  EXPECT_EQ(ranges_.descriptor("").pins.parts().size(), 1u);
}

TEST_P(CompactFeedTest, AcknowledgementOfAShare_ReleasesItsRows_HoweverManyThereAre) {
  constexpr uint64_t kShares = 64;
  const auto key_of = [](uint64_t share) { return std::to_string(100 + share); };
  run_everywhere(Action::kAdd, {.id = kCompactId});
  for (uint64_t share = 0; share < kShares; ++share) put(key_of(share), "v");
  const uint64_t all = trim();
  for (uint64_t share = 0; share < kShares; ++share) {
    const Pin keys{.id = kCompactId,
                   .revision = revision_of(""),
                   .start = key_of(share),
                   .end = key_of(share + 1)};
    const SharedBytes command = encode_pin_command({Action::kAdvanceShare, keys});
    EXPECT_EQ(version_needed(command), 7U);
    ranges_.run("", command);
    EXPECT_EQ(trim(), all / kShares * (kShares - share - 1));
  }
}

TEST_P(CompactFeedTest, RandomChanges_ThroughSplitsMergesMovesAndRestarts_ReachTheCopy) {
  const SmallLimits few_marks([](std::string_view name, size_t usual, size_t) -> size_t {
    return name == "tombstones for a span" ? 1 : name == "bytes of marked spans" ? 40 : usual;
  });
  constexpr uint64_t kSeed = 1;
  Prng random(kSeed);
  const auto any_key = [&] {
    return std::string{static_cast<char>('a' + random.below(6)),
                       static_cast<char>(random.below(4))};
  };
  add_feed();
  for (int step = 0; step < 1'500; ++step) {
    const std::string key = any_key();
    const std::string value = std::to_string(step);
    const RangeDescriptor range = ranges_.descriptor(key);
    const uint64_t choice = random.below(100);
    if (choice < 55) {
      put(key, value);
    } else if (choice < 65) {
      ranges_.run(key, encode_delete(key));
    } else if (choice < 77) {
      const std::string end = {key[0], '\xff'};
      ranges_.run(key, encode_delete_range(key, range.owns(key, end) ? end : range.end));
    } else if (choice < 83) {
      load(key, value);
    } else if (choice < 86) {
      const TxnId id = lock(key, value);
      if (random.chance(0.5)) catch_up();
      commit(id);
    } else if (choice < 89) {
      if (key != range.start) ranges_.split(key);
    } else if (choice < 92) {
      if (!range.start.empty()) ranges_.merge(range.start);
    } else if (choice < 93) {
      random.chance(0.7) ? ranges_.move(key) : ranges_.restart();
    } else if (choice < 96) {
      trim();
    } else {
      catch_up();
      ASSERT_EQ(copy_, present()) << "seed " << kSeed << ", step " << step;
      if (random.chance(0.5)) run_everywhere(Action::kAdvance, {.id = kCompactId});
    }
  }
}

}  // namespace
}  // namespace multiraft::kv
