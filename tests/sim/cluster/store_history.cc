#include "store_history.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"

namespace multiraft::sim {

void StoreHistory::record(const Events& events) {
  const int64_t revision = last() + 1;
  State state = state_at(last());
  for (const mvccpb::Event& event : events) machines_.violate(apply(event, revision, state));
  revisions_.push_back({events, std::move(state)});
  newest_told_ = std::max(newest_told_, revision);
  while (!checks_.empty() && checks_.begin()->first <= revision) {
    machines_.violate(checks_.extract(checks_.begin()).mapped()());
  }
}

std::string StoreHistory::apply(const mvccpb::Event& event, int64_t revision, State& state) {
  const mvccpb::KeyValue& now = event.kv();
  const std::string what = "revision " + std::to_string(now.mod_revision()) + " of the store";
  if (now.mod_revision() != revision) {
    return "LOST: " + what + " follows revision " + std::to_string(revision - 1);
  }
  const auto before = state.find(now.key());
  if (event.type() == mvccpb::Event::DELETE) {
    if (before == state.end()) return "WRONG: " + what + " deletes a key that does not exist";
    if (before->second.lease() != 0) lease_ended(before->second.lease());
    state.erase(before);
    return "";
  }
  if (unseen_values_.erase(now.value()) == 0) {
    return "TWICE: " + what + " writes " + now.value() + ", which was refused or written before";
  }
  const bool is_new = before == state.end();
  if (now.version() != (is_new ? 1 : before->second.version() + 1) ||
      now.create_revision() != (is_new ? revision : before->second.create_revision())) {
    return "WRONG: " + what + " has a version or creation that does not follow from the one before";
  }
  state[now.key()] = now;
  return "";
}

void StoreHistory::told(int64_t revision, Check check) {
  if (revision < 1) return machines_.violate("WRONG: the store answers without a revision");
  newest_told_ = std::max(newest_told_, revision);
  if (revision <= last()) return machines_.violate(check());
  checks_.emplace(revision, std::move(check));
}

std::string StoreHistory::new_value() {
  return *unseen_values_.insert("v" + std::to_string(++values_)).first;
}

void StoreHistory::refused(const std::string& value) {
  if (unseen_values_.erase(value) != 0) return;
  machines_.violate("INVENTED: the store has refused " + value + ", and written it");
}

void StoreHistory::lease_renewed(int64_t id, env::MonotonicTime sent, int64_t ttl_s) {
  Lease& lease = leases_[id];
  lease.renewed = std::max(lease.renewed, sent);
  lease.ttl_s = ttl_s;
  judge(id, lease);
}

void StoreHistory::lease_ended(int64_t id) {
  MR_COVERAGE("sim: a lease of the store ends");
  Lease& lease = leases_[id];
  if (!lease.ended) lease.ended = machines_.now();
  judge(id, lease);
}

/// Nobody revokes a lease, and a node with a fast clock may count its time to live.
void StoreHistory::judge(int64_t id, const Lease& lease) {
  const int64_t promised_ns = lease.ttl_s * env::kSecond * 1000 / machines_.fastest_clock();
  if (!lease.ended || *lease.ended >= lease.renewed + promised_ns) return;
  machines_.violate("EARLY: lease " + std::to_string(id) + " has ended " +
                    std::to_string((lease.ended->ns - lease.renewed.ns) / env::kMillisecond) +
                    " ms after a renewal");
}

}  // namespace multiraft::sim
