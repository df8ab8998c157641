// RocksDB's index of idempotency keys decides like the table of the memory engine, and what it
// reads and writes for a command does not depend on how many keys there are.

#include <gtest/gtest.h>
#include <rocksdb/iterator.h>
#include <rocksdb/perf_context.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/prng.h"
#include "base/small_limits.h"
#include "kv/rocks/idempotency_disk.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/token_hashes.h"
#include "kv/rocks/token_table.h"
#include "kv/testing/index_rows.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

/// Applies the commands in the pieces that prefetch() chooses, as the host does.
std::vector<Outcome> run_as_host(KvEngine& engine, StateMachine& machine,
                                 const std::vector<SharedBytes>& payloads, WallTime now) {
  std::vector<SharedBytes> entries;
  std::vector<Command> commands;
  for (const SharedBytes& payload : payloads) {
    entries.push_back(testing::as_entry(payload, now));
    commands.push_back({machine.applied_index() + entries.size(), Term(1), entries.back().view()});
  }
  std::vector<Outcome> outcomes;
  for (std::span<const Command> rest = commands; !rest.empty();) {
    StateMachine::Prefetch prefetch = machine.prefetch(rest);
    if (prefetch.reads) prefetch.reads();
    // The host may divide a piece further, and commits each part.
    const size_t half = prefetch.commands / 2;
    for (const size_t count : {half, prefetch.commands - half}) {
      if (count == 0) continue;
      std::vector<ApplyResult> results(count);
      const Status applied =
          machine.apply(rest.first(count), rest[count - 1].index, Term(1), results);
      EXPECT_TRUE(applied.is_ok()) << applied.to_string();
      EXPECT_TRUE(testing::commit(engine).is_ok());
      for (size_t i = 0; i < count; ++i)
        outcomes.push_back(*decode_outcome(results[i], rest[i].index));
      rest = rest.subspan(count);
    }
  }
  return outcomes;
}

using testing::db_of;
using testing::index_rows;

TEST(IndexRows, Bytes_AreGolden) {
  using namespace std::string_literals;
  IndexKeys keys(TabletId(7), GroupId(9));
  const std::string prefix = "\0\0\0\0\0\0\0\7\4\0\0\0\0\0\0\0\x09"s;
  EXPECT_EQ(keys.head(), prefix + '\0');
  EXPECT_EQ(keys.confirmation(), prefix + '\1');
  EXPECT_EQ(keys.large(5), prefix + "\2\0\0\0\0\0\0\0\5"s);
  EXPECT_EQ(keys.page(6), prefix + "\3\0\0\0\0\0\0\0\6"s);
  EXPECT_EQ(keys.table(8), prefix + "\4\0\0\0\0\0\0\0\x08"s);

  IndexHead head;
  head.applied = LogIndex(300);
  std::map<std::string, std::string> written;
  const auto put = [&](std::string_view key, std::string_view row) { written.emplace(key, row); };
  const std::string row = idempotency_row("k", "t");
  head.append({row, WallTime(2), 9, 1, true, false, Revision(3), 4}, keys, put);
  head.hash_seed = 5;
  head.set_table(6);
  const std::string hex_row = idempotency_row("kl", "9f");
  head.append({hex_row, WallTime(3), 0x4000, 2, false, true, Revision(3), 4}, keys, put);
  EXPECT_EQ(written, (decltype(written){{std::string(keys.large(0)), "\x0a"}}));
  const std::string numbers =
      "\xac\2\0\x0a\2\x89\x80\1\x80\x80\1\1\x80\x80\1\x80\x80\1\0\0\1\5\x0a\6\1\0\0"s;
  const std::string small = "\2\0\3k\0\0\1\x09\1t"s;
  const std::string large = "\1\1\3l\0\0\x0e\0\x40\0\0\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\2\x9f"s;
  std::string bytes;
  encode_index_head(head, bytes);
  EXPECT_EQ(bytes, '\4' + numbers + small + large);
  EXPECT_EQ(decode_index_head(bytes)->end(), head.end());
  EXPECT_FALSE(decode_index_head(kUnfinishedIndex));

  EXPECT_EQ(hash_of_token(5, "t"), 0xdd1b9e59U);
  EXPECT_EQ(hash_of_token(5, "0123456789abcdef0"), 0x4612913U);
  const std::vector<HashedPlace> hashes{{3, 0}, {0x01020305, 9}};
  EXPECT_EQ(encode_token_table(hashes, 10),
            std::vector{"\x0a\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\5\3\2\1\x09\0\0\0"s});
}

TEST(IndexRows, Entries_WithAnyTokenKeyAndTime_DecodeToWhatWasEncoded) {
  Prng random(1);
  std::string page;
  for (int byte = 0; byte < 256; ++byte) {
    for (const std::string digits : {"", "a", "0123456789abcdef0"}) {
      if (page.size() >= kIndexPageBytes) page.clear();
      const std::string token = digits + static_cast<char>(byte);
      const std::string row = idempotency_row(std::string(random.below(200), 'k'), token);
      IndexEntry entry;
      entry.request.row = row;
      entry.request.time = WallTime(UINT64_MAX >> random.below(64));
      entry.request.token_bytes = static_cast<uint8_t>(token.size());
      const size_t offset = page.size();
      encode_index_entry(entry, page);
      std::string buffer;
      const std::optional<IndexEntry> decoded = decode_index_entry(page, offset, &buffer);
      ASSERT_TRUE(decoded);
      EXPECT_EQ(decoded->request.row, row);
      EXPECT_EQ(decoded->request.token(), token);
      EXPECT_EQ(decoded->request.time, entry.request.time);
      EXPECT_EQ(decoded->bytes, page.size() - offset);
      EXPECT_FALSE(decode_index_entry(page.substr(0, page.size() - 1), offset, &buffer));
    }
  }
}

TEST(TokenHashes, Places_BeyondFourBytes_AreFound_UntilTheyAreDropped) {
  constexpr uint64_t kKept = 100;
  const auto place_of = [](uint64_t i) { return (uint64_t{1} << 32) - 20'000 + 70 * i; };
  const auto is_found = [&](const TokenHashes& hashes, uint64_t i) {
    return std::ranges::count(hashes.find(hash_of_token(0, std::to_string(i))), place_of(i)) == 1;
  };
  TokenHashes hashes;
  for (uint64_t i = 0; i < 1'000; ++i) {
    hashes.add(hash_of_token(0, std::to_string(i)), place_of(i));
    if (i < kKept) continue;
    ASSERT_TRUE(is_found(hashes, i - kKept));
    hashes.drop(place_of(i - kKept));
    ASSERT_FALSE(is_found(hashes, i - kKept));
  }
}

/// Their places are `first` and the following ones.
std::vector<HashedPlace> sorted_hashes(size_t count, EntryPlace first = 0) {
  std::vector<HashedPlace> hashes;
  for (size_t i = 0; i < count; ++i) {
    hashes.push_back({hash_of_token(0, std::to_string(i)), static_cast<uint32_t>(first + i)});
  }
  std::ranges::sort(hashes, {}, &HashedPlace::hash);
  return hashes;
}

TEST(TokenTable, Places_BeyondFourBytes_AreFound_UnlessTheyAreForgotten) {
  const EntryPlace first = (uint64_t{1} << 32) - 1'000;
  IndexHead head;
  head.begin = first + 100;
  head.table_end = first + 3'000;
  const std::vector<std::string> rows =
      encode_token_table(sorted_hashes(3'000, first), head.table_end);
  ASSERT_GT(rows.size(), 1U);
  for (size_t i = 0; i < 3'100; ++i) {
    const uint32_t hash = hash_of_token(0, std::to_string(i));
    const auto row = TokenTableRow::decode(rows[table_row_of(hash, rows.size())], head);
    ASSERT_TRUE(row);
    ASSERT_EQ(row->find(hash), i >= 100 && i < 3'000 ? EntryPlaces{first + i} : EntryPlaces());
  }
  EXPECT_FALSE(TokenTableRow::decode(rows[0] + 'x', head));
  ++head.table_end;
  EXPECT_FALSE(TokenTableRow::decode(rows[0], head)) << "it belongs to an earlier table";
}

TEST(TokenFilter, OfAnySize_PassesAllItsHashes_AndFewerOthersIfItIsLarger) {
  constexpr size_t kCount = 10'000;
  const std::vector<HashedPlace> hashes = sorted_hashes(kCount);
  for (const auto& [bits, percent_max] :
       {std::pair<size_t, size_t>{0, 100}, {1, 66}, {4, 18}, {8, 5}, {100, 2}}) {
    const TokenFilter filter(hashes, kCount * bits / 8);
    EXPECT_LE(filter.bytes(), kCount * std::min(bits, TokenFilter::kBitsPerTokenMax) / 8);
    for (const HashedPlace hashed : hashes) ASSERT_TRUE(filter.may_contain(hashed.hash));
    size_t passed = 0;
    for (size_t i = kCount; i < 2 * kCount; ++i) {
      if (filter.may_contain(hash_of_token(0, std::to_string(i)))) ++passed;
    }
    EXPECT_LE(100 * passed, percent_max * kCount) << bits << " bits";
  }
}

// -- The same history in both engines.

/// The parameter is the seed. It also chooses whether the budget is none, small or ample.
class IndexHistory : public ::testing::TestWithParam<uint64_t> {
 protected:
  std::string any_key() {
    std::string key(1, static_cast<char>('a' + random_.below(8)));
    if (random_.chance(0.1)) key.append(random_.below(500), random_.chance(0.5) ? 'x' : '\0');
    return key;
  }

  /// Tokens recur, so that some are retries, some are reused, and some occur in several ranges.
  SharedBytes any_command(const std::string& key) {
    if (!sent_.empty() && random_.chance(0.25)) {
      return sent_[sent_.size() - 1 - random_.below(std::min<size_t>(sent_.size(), 60))];
    }
    if (random_.chance(0.1)) return encode_put(key, std::string(random_.below(300), 'v'));
    if (step_ >= kUnstampedSteps && random_.chance(0.05))
      return encode_sweep(key, random_.chance(0.5));
    const std::string token = std::to_string(random_.chance(0.3) ? random_.below(30) : ++tokens_);
    const std::string end = key + "z";
    Stamp stamp{now_, 0, false, random_.chance(0.05)};
    stamp.keeps_long = !stamp.saves_memory && GetParam() % 4 < 2 && random_.chance(0.9);
    SharedBytes command = encode_put(key, std::string(random_.below(300), 'v'), {.token = token});
    if (random_.chance(0.3)) {
      command = encode_transaction(
          {{}, {{Operation::Kind::kGet, key}, {Operation::Kind::kPut, end, "v"}}, {}, token});
    } else if (random_.chance(0.3)) {
      // Parts of one deletion have the same token in one range.
      command = encode_delete_range(key, end, std::to_string(random_.below(3)) + " deletion");
      stamp.fingerprint = 77;
      stamp.resumes = !stamp.saves_memory && random_.chance(0.5);
    }
    const bool is_stamped = step_ >= kUnstampedSteps && random_.chance(0.9);
    return sent_.emplace_back(is_stamped ? with_stamp(command, stamp) : command);
  }

  void run_commands() {
    now_ = now_ + (random_.chance(0.02) ? 3'000'000 : random_.below(4'000));
    std::string key = any_key();
    std::vector<SharedBytes> commands;
    for (uint64_t i = random_.between(1, 12); i > 0; --i) {
      if (const std::string other = any_key(); rocks_.id_of(other) == rocks_.id_of(key))
        key = other;
      commands.push_back(any_command(key));
    }
    const std::vector<Outcome> expected = testing::outcomes_of(memory_[key], commands, now_);
    const std::vector<Outcome> actual =
        random_.chance(0.8) ? run_as_host(*rocks_.engine, rocks_[key], commands, now_)
                            : testing::outcomes_of(rocks_[key], commands, now_);
    ASSERT_TRUE(testing::commit(*rocks_.engine).is_ok());
    ASSERT_TRUE(actual == expected);
    ASSERT_EQ(testing::hash_of(rocks_[key]), testing::hash_of(memory_[key]));
    for (const Outcome& outcome : expected) codes_.insert(outcome.code);
  }

  /// The command for which the pool spills never comes, and the pool may be late.
  void abandon_spill(const std::string& key) {
    Task spill = testing::spill_task(rocks_[key]);
    if (!spill) return;
    for (uint64_t i = random_.chance(0.5) ? 0 : 12; i > 0; --i) run_commands();
    std::exchange(spill, nullptr)();
    if (random_.chance(0.5)) rocks_.restart();
  }

  void split_or_merge() {
    const std::string border(1, "ceg"[random_.below(3)]);
    const bool exists = rocks_.descriptor(border).start == border;
    for (const std::string& key : {std::string(1, static_cast<char>(border[0] - 1)), border}) {
      if (Task spill = testing::spill_task(rocks_[key]); spill && random_.chance(0.7)) spill();
    }
    for (testing::KeyspaceRanges* ranges : {&rocks_, &memory_}) {
      exists ? ranges->merge(border) : ranges->split(border);
    }
  }

  /// An older release applies entries, and leaves the indexes as they were.
  void downgrade_and_upgrade() {
    const std::map<std::string, std::string> before = index_rows(*rocks_.engine);
    for (int i = 0; i < 3; ++i) run_commands();
    rocksdb::WriteBatch batch;
    std::set<std::string> prefixes;
    for (const auto& row : index_rows(*rocks_.engine))
      prefixes.insert(row.first.substr(0, kTabletPrefixBytes));
    for (const std::string& prefix : prefixes)
      ASSERT_TRUE(batch.DeleteRange(prefix, prefix + '\xff').ok());
    for (const auto& [key, row] : before) ASSERT_TRUE(batch.Put(key, row).ok());
    ASSERT_TRUE(db_of(*rocks_.engine).Write(unlogged(false), &batch).ok());
    rocks_.restart();
  }

  void expect_intact_index(GroupId group) {
    rocksdb::DB& db = db_of(*rocks_.engine);
    std::string position;
    ASSERT_TRUE(db.Get({}, position_key(group), &position).ok());
    const Status verified = verify_index(db, group, *decode_position(position));
    EXPECT_TRUE(verified.is_ok()) << verified.to_string();
  }

  static constexpr int kUnstampedSteps = 40;
  static constexpr int kDowngradableSteps = 300;
  const SmallLimits limits_{[](std::string_view name, size_t usual, size_t) -> size_t {
    if (name == "idempotency memory") return std::array<size_t, 3>{0, 100, usual}[GetParam() % 3];
    if (name == "tokens per table") return 8;
    if (name == "hashes per row") return 4;
    if (name == "inline bytes") return GetParam() % 2 == 0 ? usual : 4'000;
    if (name == "sorted inline rows") return 1'000;
    if (name == "idempotency keys") return 25;
    if (name == "merged idempotency keys") return 40;
    if (name == "long idempotency keys") return 60;
    if (name == "large answer") return 100;
    return name == "idempotency answers" ? 600 : usual;
  }};
  Prng random_{GetParam()};
  testing::KeyspaceRanges memory_{testing::EngineKind::kMemory};
  testing::KeyspaceRanges rocks_{testing::EngineKind::kRocks, {}, 4U};
  WallTime now_{1'000'000};
  int step_ = 0;
  uint64_t tokens_ = 100;
  std::vector<SharedBytes> sent_;
  std::set<ResultCode> codes_;
};

INSTANTIATE_TEST_SUITE_P(Seeds, IndexHistory, ::testing::Range<uint64_t>(0, 6));

TEST_P(IndexHistory, WithRestartsSplitsMergesAndSnapshots_BothEnginesAgree) {
  for (; step_ < 900 && !HasFailure(); ++step_) {
    SCOPED_TRACE("seed " + std::to_string(GetParam()) + ", step " + std::to_string(step_));
    const std::string key = any_key();
    if (step_ == kDowngradableSteps) rocks_.upgrade();
    switch (random_.below(80)) {
      case 0:
        rocks_.restart();
        break;
      case 1:
        rocks_.move(key);
        break;
      case 2:
        ASSERT_TRUE(testing::restore(rocks_[key], testing::take_snapshot(memory_[key])).is_ok());
        break;
      case 3:
        step_ < kDowngradableSteps ? downgrade_and_upgrade() : abandon_spill(key);
        break;
      case 4:
      case 5:
        split_or_merge();
        break;
      default:
        run_commands();
    }
    expect_intact_index(rocks_.id_of(key));
  }
  for (const ResultCode code :
       {ResultCode::kOtherRequest, ResultCode::kForgotten, ResultCode::kResponseDropped}) {
    EXPECT_TRUE(codes_.contains(code)) << static_cast<int>(code);
  }
}

// -- Costs, crashes and removals.

/// The parameter says whether there is a budget for buffers and filters. Groups keep 1,000 keys.
class IndexCosts : public testing::RocksTest, public ::testing::WithParamInterface<bool> {
 protected:
  static constexpr size_t kKeys = 1'000;
  static constexpr size_t kBudgetBytes = 64 * limits::kKiB;
  static constexpr size_t kTableBytes = kKeys * sizeof(HashedPlace);

  struct Work {
    uint64_t bytes_read = 0;
    uint64_t bytes_iterated = 0;
    uint64_t rows_written = 0;
  };

  SharedBytes request(uint64_t number) const {
    const std::string token = std::string(26, 'f') + std::to_string(100'000 + number);
    return with_stamp(encode_put(key(static_cast<int>(number % 97)), "v", {.token = token}),
                      {time_of(number)});
  }
  /// So slow that the oldest key is never recent.
  static WallTime time_of(uint64_t number) { return WallTime(1'000'000 + 20 * number); }
  Outcome send(StateMachine& machine, uint64_t number) {
    return run_as_host(*engine_, machine, {request(number)}, time_of(written_)).front();
  }
  /// Executes new requests, each in a commit of its own.
  Work write(StateMachine& machine, size_t count) {
    const uint64_t sequence = db_of(*engine_).GetLatestSequenceNumber();
    rocksdb::PerfContext& counts = *rocksdb::get_perf_context();
    counts.Reset();
    for (size_t i = 0; i < count; ++i, ++written_) {
      const Outcome outcome = send(machine, written_);
      EXPECT_TRUE(outcome.code == ResultCode::kApplied && !outcome.replayed);
    }
    EXPECT_EQ(counts.internal_delete_skipped_count, 0U);
    // Without statistics, RocksDB's iter_read_bytes counts only the rows that seeks find.
    return {counts.get_read_bytes,
            (counts.iter_seek_count + counts.iter_next_count) * kIndexPageBytes,
            db_of(*engine_).GetLatestSequenceNumber() - sequence};
  }
  Outcome send_token(const std::string& token) {
    const WallTime now = time_of(written_);
    const SharedBytes command = with_stamp(encode_put("k", token, {.token = token}), {now});
    return run_as_host(*engine_, *machine_, {command}, now).front();
  }
  IndexHead stored_head() { return *decode_index_head(index_rows(*engine_).begin()->second); }
  void restart() {
    ASSERT_TRUE(engine_->flush().is_ok());
    crash();
    machine_ = testing::open_group(*engine_);
  }
  void SetUp() override {
    start();
    machine_ = testing::open_group(*engine_);
    write(*machine_, 2 * kKeys);
  }

  const SmallLimits limits_{[](std::string_view name, size_t usual, size_t) -> size_t {
    if (name == "idempotency memory") return GetParam() ? kBudgetBytes : 0;
    if (name == "tokens per table") return kKeys;
    return name == "idempotency keys" ? kKeys : usual;
  }};
  uint64_t written_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Budget, IndexCosts, ::testing::Bool());

TEST_P(IndexCosts, WriteToAFullWindow_ReadsAtMostOneRowOfTheTable_AndWritesFewRows) {
  const Work work = write(*machine_, kKeys);
  EXPECT_LT(work.bytes_read + work.bytes_iterated, (GetParam() ? 150 : 4 * limits::kKiB) * kKeys);
  // The value, the position and the head; at times a page, the horizon or the table.
  EXPECT_LT(work.rows_written, 3 * kKeys + (GetParam() ? kKeys / 2 : 3 * kKeys / 4));
}

TEST_P(IndexCosts, FirstWriteAfterARestart_BuildsNothing_AndReadsTheTableAndTheBufferedPages) {
  write(*machine_, 5);
  testing::run(*engine_, *machine_, {encode_put("without", "a token")});
  restart();
  const Work work = write(*machine_, 1);
  EXPECT_LE(work.rows_written, 12U);
  EXPECT_LT(work.bytes_read, 2 * kTableBytes + 4 * limits::kKiB);
  EXPECT_LE(work.bytes_iterated, GetParam() ? 25 * kKeys : 6 * limits::kKiB);
  EXPECT_EQ(send(*machine_, written_ - kKeys - 1).code, ResultCode::kForgotten);
  for (uint64_t i = written_ - kKeys; i < written_; ++i) ASSERT_TRUE(send(*machine_, i).replayed);
}

TEST_P(IndexCosts, OldestPagesOnTheDisk_AreReadManyAtATime) {
  restart();
  write(*machine_, 1);
  const Work work = write(*machine_, kKeys / 2);
  // Each process has its own seed for the hashes, so the count varies a little.
  EXPECT_LE(rocksdb::get_perf_context()->iter_seek_count, kKeys / 2 / 50);
  EXPECT_LT(work.bytes_iterated, 40 * kKeys / 2);
}

TEST_P(IndexCosts, ManyGroups_StayWithinTheBudget_AndRecognizeEveryRetry) {
  constexpr size_t kGroups = 12;
  std::vector<std::unique_ptr<KvStateMachine>> others;
  for (uint64_t group = 2; group < 2 + kGroups; ++group) {
    write(*others.emplace_back(testing::open_group(*engine_, group)), kKeys);
  }
  const size_t least_bytes = (kGroups + 1) * (kKeys / 64 + 1) * TokenHashes::kBytesPerToken;
  EXPECT_LE(engine_->idempotency_memory().used_bytes, GetParam() ? kBudgetBytes : least_bytes);
  for (size_t i = 0; i < kGroups * kKeys; i += 7) {
    ASSERT_TRUE(send(*others[i / kKeys], 2 * kKeys + i).replayed) << i;
  }
  uint64_t bytes = 0;
  for (size_t i = 0; i < 600; ++i) {
    const Work work = write(*others[i % others.size()], 1);
    bytes += work.bytes_read + work.bytes_iterated;
  }
  EXPECT_LT(bytes, 600 * (GetParam() ? 500 : 4 * limits::kKiB));
  others.clear();
  machine_.reset();
  EXPECT_EQ(engine_->idempotency_memory().used_bytes, 0U);
}

TEST_P(IndexCosts, TokensWithTheSameHash_AreEachExecutedOnce) {
  const uint64_t seed = stored_head().hash_seed;
  std::map<uint32_t, std::string> seen;
  std::vector<std::string> tokens;  // In pairs.
  for (uint64_t i = 0; tokens.size() < 4; ++i) {
    const std::string token = "token " + std::to_string(i);
    const auto [other, is_new] = seen.emplace(hash_of_token(seed, token), token);
    if (!is_new) tokens.insert(tokens.end(), {other->second, token});
  }
  const auto expect_executed = [&](const std::string& token) {
    const Outcome outcome = send_token(token);
    EXPECT_TRUE(outcome.code == ResultCode::kApplied && !outcome.replayed) << token;
  };
  // The second token meets the first in the buffer, and the fourth meets the third in the table.
  for (size_t i = 0; i < 3; ++i) expect_executed(tokens[i]);
  write(*machine_, kKeys / 2 + 1);
  expect_executed(tokens[3]);
  for (int round = 0; round < 2; ++round, restart()) {
    for (const std::string& token : tokens) EXPECT_TRUE(send_token(token).replayed) << token;
  }
}

TEST_P(IndexCosts, RowOfTheTable_ThatIsLost_FailsTheCommand_InsteadOfExecutingItAgain) {
  const TabletId tablet = tablet_of(index_rows(*engine_).begin()->first);
  const std::string row(IndexKeys(tablet, GroupId(1)).table(0));
  ASSERT_TRUE(db_of(*engine_).Delete(unlogged(false), row).ok());
  restart();
  const SharedBytes entry = testing::as_entry(request(written_ - kKeys), time_of(written_));
  const Command command{machine_->applied_index() + 1, Term(1), entry.view()};
  machine_->prefetch({&command, 1}).reads();
  ApplyResult result;
  EXPECT_EQ(machine_->apply({&command, 1}, command.index, Term(1), {&result, 1}).code(),
            StatusCode::kCorruption);
}

TEST_P(IndexCosts, Prefetch_AfterAnIdleHour_LeavesNothingForApplyToRead) {
  restart();
  // A compaction would replace the files whose blocks the prefetch has cached.
  ASSERT_TRUE(db_of(*engine_).WaitForCompact({}).ok());
  const WallTime later = time_of(written_) + uint64_t{1'000} * limits::kIdempotencySeconds;
  const SharedBytes entry =
      testing::as_entry(with_stamp(encode_put("k", "v", {.token = "late"}), {later}), later);
  const Command command{machine_->applied_index() + 1, Term(1), entry.view()};
  StateMachine::Prefetch prefetch = machine_->prefetch({&command, 1});
  ASSERT_TRUE(prefetch.reads != nullptr);
  prefetch.reads();
  rocksdb::get_perf_context()->Reset();
  ApplyResult result;
  ASSERT_TRUE(machine_->apply({&command, 1}, command.index, Term(1), {&result, 1}).is_ok());
  EXPECT_EQ(rocksdb::get_perf_context()->block_read_count, 0U);
  ASSERT_TRUE(testing::commit(*engine_).is_ok());
  EXPECT_LE(index_rows(*engine_).size(), 1U) << "only the head is left";
}

TEST_P(IndexCosts, PowerLoss_AfterAnIndexWasBuilt_ReplaysToTheSameState) {
  ASSERT_TRUE(testing::restore(*machine_, testing::take_snapshot(*machine_, 1 << 20)).is_ok());
  const uint64_t end = written_ + 100;
  // The rows of a build become durable, but no command uses them.
  const SharedBytes entry = testing::as_entry(request(written_), time_of(written_));
  const Command command{machine_->applied_index() + 1, Term(1), entry.view()};
  machine_->prefetch({&command, 1}).reads();
  restart();
  write(*machine_, end - written_);
  const uint64_t hash = testing::hash_of(*machine_);
  crash();
  machine_ = testing::open_group(*engine_);
  written_ = machine_->applied_index().value;
  for (; written_ < end; ++written_) send(*machine_, written_);
  EXPECT_EQ(testing::hash_of(*machine_), hash);
  EXPECT_TRUE(send(*machine_, end - kKeys).replayed);
}

TEST_P(IndexCosts, Build_ThatRunsAfterTheRemovalOfItsGroup_WritesNothing) {
  ASSERT_TRUE(testing::restore(*machine_, testing::take_snapshot(*machine_, 1 << 20)).is_ok());
  const SharedBytes entry = testing::as_entry(request(written_), time_of(written_));
  const Command command{machine_->applied_index() + 1, Term(1), entry.view()};
  StateMachine::Prefetch prefetch = machine_->prefetch({&command, 1});
  machine_.reset();
  ASSERT_TRUE(engine_->destroy(GroupId(1)).is_ok());
  prefetch.reads();
  EXPECT_TRUE(index_rows(*engine_).empty());
}

TEST(IndexRows, OfARangeThatLeavesASharedTablet_AreDeleted) {
  testing::KeyspaceRanges ranges(testing::EngineKind::kRocks);
  ranges.split("m");
  ranges.run("z", encode_put("z", "v", {.token = "moved"}));
  ASSERT_FALSE(index_rows(*ranges.engine).empty());
  ranges.move("z");
  EXPECT_TRUE(index_rows(*ranges.engine).empty());
  ranges.run("z", encode_put("z", "v", {.token = "absorbed"}));
  ranges.merge("m");
  EXPECT_TRUE(index_rows(*ranges.engine).empty());
}

class LeftoverRows : public testing::RocksTest {
 protected:
  /// Restarts with a database that has no group, but has this row.
  Status start_with(const std::string& row) {
    EXPECT_TRUE(db_of(*engine_).Put(unlogged(false), row, "x").ok());
    EXPECT_TRUE(engine_->flush().is_ok());
    engine_.reset();
    Result<std::unique_ptr<KvEngine>> engine = make_rocksdb_engine(options());
    if (!engine) return engine.status();
    engine_ = std::move(*engine);
    return Status::ok();
  }
};

TEST_F(LeftoverRows, OfRemovedRanges_DoNotPreventAStart_UnlikeThoseOfThePreview) {
  const TabletId tablet(5);
  ASSERT_TRUE(start_with(std::string(IndexKeys(tablet, GroupId(1)).head())).is_ok());
  ASSERT_TRUE(start_with(TabletPrefix(tablet, Space::kExpiry).with("12345678key")).is_ok());
  EXPECT_GT(static_cast<RocksEngine&>(*engine_).new_tablet().value, tablet.value);
  EXPECT_EQ(start_with(TabletPrefix(TabletId(1), uint8_t{0}).with("")).code(),
            StatusCode::kUnsupported);
}

}  // namespace
}  // namespace multiraft::kv
