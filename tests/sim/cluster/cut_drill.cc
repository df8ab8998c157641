#include "cut_drill.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/span.h"
#include "keyspace/history/cut_messages.h"
#include "kv/txn/step.h"

namespace multiraft::sim {
namespace {

/// Enough for an idle cluster to commit and apply an entry, or to complete a round of a cut.
constexpr int64_t kDrillStepNs = 3 * env::kMillisecond;
constexpr int kDrillStepsMax = 30;

bool commits_transaction(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal) return false;
  const auto kind = kv::step_kind(entry.data.view());
  return kind == kv::Step::Kind::kDecide || kind == kv::Step::Kind::kCommit;
}

}  // namespace

CutDrill::CutDrill(HistoryScene& scene, Operators& operators, Wiretap& wiretap)
    : scene_(scene),
      machines_(scene.machines()),
      operators_(operators),
      wiretap_(wiretap),
      orders_(machines_, operators, machines_.settings()) {}

void CutDrill::run(int64_t limit_ns) {
  for (const auto race : {&CutDrill::replace_surveyed_leader, &CutDrill::commit_between_holds}) {
    if (!machines_.violation().empty()) return;
    const std::optional<Cast> cast = draw_cast();
    if (!cast) continue;
    (this->*race)(*cast);
    end_race(limit_ns);
  }
}

std::optional<CutDrill::Cast> CutDrill::draw_cast() {
  const int64_t election_ns = machines_.settings().election_ns();
  const uint64_t border = scene_.random().between(1, machines_.settings().range_keys - 1);
  Cast cast{HistoryScene::unusual_key(border - 1), HistoryScene::unusual_key(border)};
  if (orders_.range_of(cast.low) == orders_.range_of(cast.high) &&
      !orders_.split_and_wait(cast.high, 3 * election_ns)) {
    return std::nullopt;
  }
  const auto has_two_leaders = [&] {
    cast.low_range = orders_.range_of(cast.low);
    cast.low_leader = machines_.leader(cast.low_range);
    cast.high_leader = orders_.leader_of(cast.high);
    return cast.low_leader != 0 && cast.high_leader != 0 && cast.low_leader != cast.high_leader;
  };
  if (!has_two_leaders()) operators_.transfer(cast.low_range, orders_.follower_of(cast.low_range));
  if (!machines_.wait(has_two_leaders, election_ns)) return std::nullopt;
  return cast;
}

// -- The races.

/// While the survey is on its way to it, the leader of the low range hands over, and hears
/// nothing of the election. Its successor commits a write, and then the high range commits one. The
/// former leader still passes the hold and the check, so only the terms of the other voters show
/// that the position has the second write without the first.
///
/// An earlier election would not do: a range refuses a position that precedes the snapshot's pin.
void CutDrill::replace_surveyed_leader(const Cast& cast) {
  const uint64_t coordinator = cast.high_leader;
  uint64_t successor = coordinator;
  for (int tries = 0; successor == coordinator && tries < 8; ++tries) {
    successor = orders_.follower_of(cast.low_range);
  }
  if (successor == 0 || successor == coordinator) return;
  at_next_round(coordinator, Stage::kSurvey,
                [=, this](int64_t) { set_cut(coordinator, cast.low_leader, true); });
  take_snapshot(coordinator, cast);
  // The last appends of the pin must not be answered in the next term.
  if (!step_until([this] { return !on_round_; }) || !machines_.pass(kDrillStepNs)) return;

  const auto hands_over = [range = cast.low_range](const wire::GroupMessage& sent) {
    return sent.group == range && sent.message.type == raft::MessageType::kTimeoutNow;
  };
  wiretap_.at_next_message(hands_over, [=, this] {
    for (const uint64_t node : machines_.ids()) {
      if (node != cast.low_leader) set_cut(node, cast.low_leader, true);
    }
  });
  operators_.transfer(cast.low_range, successor);
  if (!step_until([&] { return machines_.leader(cast.low_range) == successor; })) return;

  const auto write = [this](uint64_t node, const std::string& key) {
    scene_.write_at(node, {key});
    return step_until([&] { return scene_.truth().exists(key); });
  };
  if (!write(successor, cast.low) || !write(cast.high_leader, cast.high)) return;
  MR_COVERAGE("sim: a leader is replaced during a survey");
  set_cut(coordinator, cast.low_leader, false);
  machines_.pass(kDrillStepNs);
}

/// A transaction locks the high range after its hold has run out, and commits in the low range
/// before the hold arrives there. Its finish step is later than the check. No range has then
/// changed since its report, so only the lock shows that the position has half of the transaction.
void CutDrill::commit_between_holds(const Cast& cast) {
  std::vector<uint64_t> others = machines_.serving();
  std::erase(others, cast.low_leader);
  std::erase(others, cast.high_leader);
  if (others.empty()) return;
  const uint64_t coordinator = others[scene_.random().below(others.size())];
  const auto commits = [range = cast.low_range](const wire::GroupMessage& sent) {
    return sent.group == range && std::ranges::any_of(sent.message.entries, commits_transaction);
  };
  wiretap_.at_next_message(commits, [=, this] {
    MR_COVERAGE("sim: a transaction commits between two holds");
    set_cut(cast.low_leader, cast.high_leader, true);
    machines_.later(kDrillStepNs, [=, this] { set_cut(coordinator, cast.low_leader, false); });
    machines_.later(3 * kDrillStepNs,
                    [=, this] { set_cut(cast.low_leader, cast.high_leader, false); });
  });
  at_next_round(coordinator, Stage::kHold, [=, this](int64_t hold_ns) {
    set_cut(coordinator, cast.low_leader, true);
    machines_.later(hold_ns + kDrillStepNs, [=, this] {
      scene_.write_at(cast.low_leader, {cast.low, cast.high});
    });
  });
  take_snapshot(coordinator, cast);
  machines_.wait([this] { return !is_snapshot_open_; }, env::kSecond);
}

// -- Their steps.

void CutDrill::at_next_round(uint64_t node, Stage stage, OnRound notice) {
  awaited_host_ = SimNode::host_name(NodeId(node));
  awaited_stage_ = stage;
  on_round_ = std::move(notice);
}

void CutDrill::sent(const std::string& host, const wire::Request& request) {
  if (!on_round_ || host != awaited_host_ || request.kind != wire::RequestKind::kKeys) return;
  const auto round = keyspace::decode_cut_request(request.payload.view());
  if (round && round->stage == awaited_stage_) std::exchange(on_round_, nullptr)(round->hold_ns);
}

bool CutDrill::step_until(const std::function<bool()>& done) {
  for (int steps = 0; steps < kDrillStepsMax && machines_.pass(env::kMillisecond); ++steps) {
    if (done()) return true;
  }
  return false;
}

void CutDrill::take_snapshot(uint64_t coordinator, const Cast& cast) {
  is_snapshot_open_ = true;
  scene_.take_snapshot_at(coordinator, {cast.low, key_after(cast.high)}, /*ttl_seconds=*/1,
                          [this](const auto&) { is_snapshot_open_ = false; });
}

void CutDrill::end_race(int64_t limit_ns) {
  on_round_ = nullptr;
  wiretap_.at_next_message(nullptr, nullptr);
  machines_.network().mend_all();
  std::string missing;
  const auto has_ended = [&] {
    missing = "a snapshot is not answered";
    return !is_snapshot_open_ && scene_.have_writes_ended(missing);
  };
  if (!machines_.wait(has_ended, limit_ns)) {
    machines_.violate("STUCK: a race with a cut does not end: " + missing);
  }
}

void CutDrill::set_cut(uint64_t from, uint64_t to, bool is_cut) {
  machines_.say(from,
                (is_cut ? "is slow to reach node " : "again reaches node ") + std::to_string(to));
  machines_.network().set_cut(SimNode::host_name(NodeId(from)), SimNode::host_name(NodeId(to)),
                              is_cut);
}

}  // namespace multiraft::sim
