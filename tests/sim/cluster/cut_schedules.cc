#include "cut_schedules.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "keyspace/history/cut_messages.h"
#include "kv/txn/step.h"
#include "random_time.h"

namespace multiraft::sim {
namespace {

/// Longer than most holds, and much shorter than the patience of a round.
constexpr int64_t kRoundDelayNsMax = 80 * env::kMillisecond;

}  // namespace

CutSchedules::CutSchedules(HistoryScene& scene, Operators& operators)
    : scene_(scene),
      machines_(scene.machines()),
      operators_(operators),
      orders_(machines_, operators, machines_.settings()),
      random_(machines_.settings().seed ^ 0xc075) {}

void CutSchedules::begin() {
  // These two rely on all other nodes being well.
  const Schedule schedule = machines_.settings().schedule;
  if (schedule == Schedule::kOlderDisk || schedule == Schedule::kOneSickNode) return;
  is_active_ = true;
  if (random_.chance(0.3)) return scene_.pause(2, [this] { depose_leader(); });
  delays_left_ = 24;
  spread_leaders();
}

/// Ranges with the same leader get each round in the same message, which hides most races.
void CutSchedules::spread_leaders() {
  if (!is_active_) return;
  const GroupId range = orders_.any_range();
  if (machines_.agreement().key_space().count() < 3) {
    orders_.split(scene_.draw_key());
  } else if (const uint64_t follower = orders_.follower_of(range)) {
    operators_.transfer(range, follower);
  }
  scene_.pause(2, [this] { spread_leaders(); });
}

// -- Rounds that take long.

void CutSchedules::sent(const std::string& host, const wire::Request& request) {
  using Stage = service::CutRequest::Stage;
  if (!is_active_ || delays_left_ == 0 || delay_ || request.kind != wire::RequestKind::kKeys)
    return;
  const auto round = keyspace::decode_cut_request(request.payload.view());
  if (!round || (round->stage != Stage::kHold && round->stage != Stage::kCheck)) return;
  if (!random_.chance(round->is_checkpoint ? 0.7 : 0.3)) return;
  // An incremental round need not name its ranges.
  const GroupId range = round->ranges.empty()
                            ? orders_.any_range()
                            : round->ranges[random_.below(round->ranges.size())].id;
  Race race = random_.chance(0.5) ? Race::kBurst : Race::kBoundaries;
  if (round->stage == Stage::kHold && random_.chance(0.7)) race = Race::kCommit;
  if (round->stage == Stage::kCheck && random_.chance(round->is_checkpoint ? 0.8 : 0.1)) {
    race = Race::kResponse;
  }
  machines_.later(0, [this, host, range, race] { delay_round(host, range, race); });
}

/// The request to the leader of this range, or its response, arrives after the holds have run out.
void CutSchedules::delay_round(const std::string& coordinator, GroupId range, Race race) {
  const uint64_t leader = machines_.leader(range);
  if (!is_active_ || delay_ || leader == 0) return;
  MR_COVERAGE("sim: a round of a cut is delayed");
  machines_.say(leader, "is slow to exchange a round of a cut with " + coordinator);
  --delays_left_;
  delay_ = {coordinator, SimNode::host_name(NodeId(leader)),
            race == Race::kCommit ? range : GroupId()};
  if (race == Race::kResponse) std::swap(delay_->from, delay_->to);
  machines_.network().set_cut(delay_->from, delay_->to, true);
  const int64_t ns = draw_ns(random_, kRoundDelayNsMax / 8, kRoundDelayNsMax);
  end_delay_after(ns);
  if (race != Race::kCommit) scene_.write_during(ns, random_.between(4, 12));
  const std::optional<std::string> key = draw_key_of(range);
  if (!key || race == Race::kResponse) return;
  if (race == Race::kBoundaries) {
    return machines_.settings().merges && random_.chance(0.3) ? operators_.merge(range)
                                                              : orders_.split(*key);
  }
  for (int i = 0; i < 6; ++i) {
    machines_.later(draw_ns(random_, ns / 3, ns), [this, race, key = *key] {
      race == Race::kCommit ? scene_.transact_with(key) : scene_.write_much(key);
    });
  }
}

/// The round then meets a transaction that has committed, but still has locks in other ranges.
void CutSchedules::sent(const wire::GroupMessage& message) {
  if (!delay_ || !delay_->ends_at_commit_in || message.group != delay_->ends_at_commit_in) return;
  const auto decides = [](const raft::Entry& entry) {
    return entry.type == raft::EntryType::kNormal &&
           kv::step_kind(entry.data.view()) == kv::Step::Kind::kDecide;
  };
  if (std::ranges::none_of(message.message.entries, decides)) return;
  delay_->ends_at_commit_in = {};
  end_delay_after(draw_ns(random_, 0, 300 * env::kMicrosecond));
}

void CutSchedules::end_delay_after(int64_t ns) {
  machines_.later(ns, [this, number = delays_left_] {
    if (!delay_ || number != delays_left_) return;
    machines_.network().set_cut(delay_->from, delay_->to, false);
    delay_.reset();
  });
}

std::optional<std::string> CutSchedules::draw_key_of(GroupId range) {
  const kv::RangeDescriptor* const owned = machines_.agreement().key_space().borders(range);
  for (int tries = 0; owned != nullptr && tries < 16; ++tries) {
    std::string key = scene_.draw_unusual_key();
    if (owned->owns(key)) return key;
  }
  return std::nullopt;
}

// -- Leaders that do not know their successors.

/// When the node continues, it has the requests of consumers. It still
/// believes that it leads, and lacks the writes that other nodes have acknowledged in the meantime.
void CutSchedules::depose_leader() {
  const uint64_t leader = orders_.leader_of(scene_.draw_key());
  if (!is_active_ || leader == 0) return;
  MR_COVERAGE("sim: a leader is deposed while it stands still");
  const int64_t election_ns = machines_.settings().election_ns();
  machines_.freeze(leader, 6 * election_ns);
  machines_.cut_off(leader, 6 * election_ns + election_ns / 2);
  machines_.later(2 * election_ns, [this, election_ns] { scene_.write_during(election_ns, 8); });
  machines_.later(3 * election_ns, [this, leader] { scene_.set_deposed_leader(leader); });
  machines_.later(6 * election_ns, [this] { scene_.set_deposed_leader(0); });
}

}  // namespace multiraft::sim
