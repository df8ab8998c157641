#include "upkeep/revision_raiser.h"

#include <algorithm>
#include <utility>

#include "kv/command.h"
#include "kv/reader_of.h"
#include "kv/revision_floor.h"
#include "upkeep/pins/history_use.h"

namespace multiraft::upkeep {
namespace {

constexpr size_t kGroupsRaisedAtOnce = 256;
constexpr int64_t kRaiseAgainNs = 100 * env::kMillisecond;

}  // namespace

RevisionRaiser::RevisionRaiser(host::NodeHost& host, const env::Clock& clock, Options options)
    : host_(host), clock_(clock), executor_(host.executor(0)), options_(std::move(options)) {
  executor_.post(if_alive(*lifetime_, [this] { begin_round(); }));
}

RevisionRaiser::~RevisionRaiser() {
  executor_.run_and_wait([this] { lifetime_.reset(); });
}

void RevisionRaiser::begin_round_later() {
  executor_.run_at(clock_.now() + kRaiseAgainNs, if_alive(*lifetime_, [this] { begin_round(); }));
}

/// Ranges may split and merge meanwhile, so this continues until a round finds nothing to do.
void RevisionRaiser::begin_round() {
  host_.list(executor_, if_alive(*lifetime_, [this](const std::vector<host::ReplicaStatus>& all) {
               std::set<GroupId> groups = std::exchange(children_, {});
               for (const host::ReplicaStatus& replica : all) groups.insert(replica.group);
               std::erase_if(groups, [this](GroupId id) {
                 return !id || done_.contains(id) || options_.is_raised(id);
               });
               if (groups.empty()) return options_.on_done();
               round_ = {};
               round_.left.assign(groups.begin(), groups.end());
               continue_round();
             }));
}

void RevisionRaiser::continue_round() {
  while (!round_.left.empty() && round_.running < kGroupsRaisedAtOnce) {
    ++round_.running;
    read(round_.left.back());
    round_.left.pop_back();
  }
  if (round_.running > 0) return;
  if (round_.failed == 0) return begin_round();
  options_.on_waiting(round_.failed, round_.last_failed, round_.why);
  begin_round_later();
}

void RevisionRaiser::read(GroupId group) {
  auto then = env::posted_to(
      executor_, if_alive(*lifetime_, [this, group](const Found& found) { raise(group, found); }));
  host_.read(group, host::ReadMode::kLinearizable,
             [then = std::move(then)](const host::ReadPermit& permit) mutable {
               if (!permit.status) return then(Found{permit.status});
               const kv::RangeDescriptor range = kv::reader_of(*permit.state_machine)->descriptor();
               then(Found{Status::ok(), range.revision_at(permit.applied_index), range});
             });
}

void RevisionRaiser::raise(GroupId group, const Found& found) {
  if (!found.status) return end_group(group, found.status);
  // If the nodes were given different times, they would otherwise outbid each other forever.
  if (found.range.kind == kv::RangeDescriptor::Kind::kStore || loaded_.contains(group) ||
      kv::follows_copy_floor(found.revision, options_.restored_ms)) {
    done_.insert(group);
    if (found.range.last_child) children_.insert(found.range.last_child);
    return end_group(group, Status::ok());
  }
  // A consumer may have seen writes that the copies lack, and must not continue from its position.
  // The pins go first, one per round, because a raised group is not looked at again.
  const kv::Pins& pins = found.range.pins;
  const kv::Revision floor = kv::copy_floor(found.revision, options_.restored_ms);
  SharedBytes command = pins.empty() ? kv::encode_load({std::min(floor, kv::kLoadFloorMax)})
                                     : encode_pin_drop(PinName::of(pins.parts()[0]), found.range);
  auto written = [this, group, is_load = pins.empty()](const host::WriteResult& result) {
    if (!result.status) return end_group(group, result.status);
    if (result.result.code != static_cast<uint64_t>(kv::ResultCode::kApplied)) {
      return end_group(group, {StatusCode::kUnavailable, "the range is being merged"});
    }
    // The next round reads it again, to see whether it has split just before.
    if (is_load) loaded_.insert(group);
    end_group(group, Status::ok());
  };
  host_.write(group, std::move(command), executor_, if_alive(*lifetime_, std::move(written)));
}

void RevisionRaiser::end_group(GroupId group, const Status& status) {
  --round_.running;
  if (!status) {
    ++round_.failed;
    round_.last_failed = group;
    round_.why = status;
  }
  continue_round();
}

}  // namespace multiraft::upkeep
