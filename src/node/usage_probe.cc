#include "node/usage_probe.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/reader_of.h"
#include "registry/types.h"

namespace multiraft::node {
namespace {

using nodes::GroupUsage;

constexpr int64_t kUsageCheckNs = env::kSecond;

/// On the thread of the group's worker. Calls `done` on any thread.
void find_usage(host::NodeHost& host, const host::ReadPermit& permit,
                Callback<void(GroupUsage)> done) {
  if (!permit.status) return done(GroupUsage::kUnknown);
  auto scan = [reader = kv::reader_of(*permit.state_machine), done = std::move(done)]() mutable {
    const Result<kv::ScanPage> page = reader->scan({.items_max = 1, .keys_only = true});
    if (!page) return done(GroupUsage::kUnknown);
    done(page->items.empty() && !page->next ? GroupUsage::kUnused : GroupUsage::kUsed);
  };
  host.pool().post(env::BlockingPool::Lane::kUrgent, std::move(scan));
}

}  // namespace

void UsageProbe::start(host::NodeHost& host, const env::Clock& clock,
                       const service::WatchDispatcher& feed) {
  host_ = &host;
  clock_ = &clock;
  feed_ = &feed;
  is_running_ = true;
  host.executor(0).post(if_alive(lifetime_, [this] { check(); }));
}

void UsageProbe::stop() {
  if (std::exchange(is_running_, false))
    host_->executor(0).run_and_wait([this] { lifetime_.end(); });
}

void UsageProbe::check() {
  // Keys such as locks may come and go between two checks.
  if (feed_->has_changes(registry::kDefaultGroup)) return finish(GroupUsage::kUsed, {});
  host_->status(registry::kDefaultGroup, host_->executor(0),
                if_alive(lifetime_, [this](const Result<host::ReplicaStatus>& replica) {
                  if (!replica) return finish(GroupUsage::kUnknown, {});
                  if (!replica->last_index) return finish(GroupUsage::kUnused, {});
                  const LogIndex applied = replica->raft.applied_index;
                  if (applied < replica->last_index) return read_log(applied);
                  read_state(applied);
                }));
}

/// An entry that is not applied here may be a write that the leader has acknowledged.
void UsageProbe::read_log(LogIndex applied) {
  const auto is_command = [](const raft::Entry& entry) {
    return entry.type == raft::EntryType::kNormal && !entry.data.empty();
  };
  host_->unapplied_entries(
      registry::kDefaultGroup, host_->executor(0),
      if_alive(lifetime_, [this, applied, is_command](Result<std::vector<raft::Entry>> entries) {
        if (entries && std::ranges::none_of(*entries, is_command)) return read_state(applied);
        finish(GroupUsage::kUnknown, {});
      }));
}

void UsageProbe::read_state(LogIndex applied) {
  if (applied == checked_) return finish(usage(), checked_);
  Callback<void(GroupUsage)> done = if_alive(lifetime_, [this, applied](GroupUsage found) {
    finish(found, found == GroupUsage::kUnknown ? LogIndex() : applied);
  });
  host_->read(
      registry::kDefaultGroup, host::ReadMode::kLocal,
      [host = host_, done = env::posted_to(host_->executor(0), std::move(done))](
          const host::ReadPermit& permit) mutable { find_usage(*host, permit, std::move(done)); });
}

void UsageProbe::finish(GroupUsage usage, LogIndex applied) {
  usage_.store(usage);
  checked_ = applied;
  if (usage == GroupUsage::kUsed) return;
  host_->executor(0).run_at(clock_->now() + kUsageCheckNs,
                            if_alive(lifetime_, [this] { check(); }));
}

}  // namespace multiraft::node
