#include "cluster/lifecycle/node_search.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coverage.h"
#include "base/sorted_ids.h"

namespace multiraft::cluster {
namespace {

/// Nodes call one that they miss twice a second.
constexpr int64_t kAllHaveCalledNs = 1'500 * env::kMillisecond;
constexpr int64_t kStrangerKeptNs = 5 * env::kSecond;
constexpr int64_t kLoadedNs = 10 * env::kSecond;
constexpr size_t kStrangersMax = 64;

/// The -join of such a node may name a lost node, which the operator starts as a cluster of its own
/// to read its copies. That must not stop the survivor.
bool has_survived_recovery(const NodeContext& context, const NodeFiles& files) {
  if (files.facts().former_cluster) return false;  // This node is the one that has left.
  return files.facts().registry_floor != 0 || context.view()->restorations() > 0;
}

}  // namespace

void NodeSearch::on_leader_lost() {
  if (std::exchange(looking_, true)) return;
  hints_.clear();  // Only needed for the start.
  // Usually there is a new leader soon.
  context_.after(2 * context_.timing.election_ns, [this] { look(); });
}

/// Most nodes may have moved since they last heard from each other. So each node asks all that it
/// can reach, and those of -join, for the addresses of the others.
void NodeSearch::look() {
  const bool others = !addresses_.others().empty();
  const bool in_contact = context_.registry_state.leader != raft::kNoReplica && others;
  if (in_contact || (hints_.empty() && !others)) {
    looking_ = false;
    rumours_.clear();
    backoff_.reset();
    return;
  }
  looking_ = true;
  Task again = [this] { context_.after(backoff_.next_ns(context_.random), [this] { look(); }); };
  hints_are_next_ = !hints_are_next_;
  if (!hints_.empty() && (hints_are_next_ || !others)) {
    ask_hint(std::move(again));
  } else {
    ask_known(std::move(again));
  }
}

void NodeSearch::ask_hint(Task done) {
  next_hint_ = (next_hint_ + 1) % hints_.size();
  const env::Address& hint = hints_[next_hint_];
  ask_for_members(hint, [this, text = hint.to_string(),
                         done = std::move(done)](const Status& status) mutable {
    const bool is_foreign = transport::is_other_cluster(status);
    // The node learns of a recovery only when it has loaded its copy of the registry.
    const bool is_loading = context_.view()->empty() && context_.now() - started_ < kLoadedNs;
    if (is_foreign && is_loading) return done();
    if (is_foreign && !has_survived_recovery(context_, files_)) {
      MR_COVERAGE("meta: -join leads to another cluster than the state");
      return other_cluster_("-join " + text + " belongs to another cluster than the state " +
                            "directory (" + status.message() + "). To leave the old cluster and " +
                            "join the new one, start with an empty state directory");
    }
    if (is_foreign) {
      context_.log(raft::LogLevel::kWarn,
                   "-join " + text + " is ignored, because it now belongs to another cluster");
    }
    // All nodes may be started with the same list.
    if (is_foreign || transport::leads_back(status)) {
      hints_.erase(hints_.begin() + static_cast<std::ptrdiff_t>(next_hint_));
      next_hint_ = 0;
    }
    done();
  });
}

/// Tries the address that a third node has named, or else a known one.
void NodeSearch::ask_known(Task done) {
  NodeId node;
  std::optional<env::Address> address;
  if (!rumours_.empty()) {
    const auto rumour = rumours_.extract(rumours_.begin());
    node = rumour.key();
    if (auto parsed = env::Address::parse(rumour.mapped())) address = *parsed;
  } else {
    const auto& others = addresses_.others();
    auto next = others.upper_bound(last_asked_);
    if (next == others.end()) next = others.begin();
    node = last_asked_ = next->first;
    address = any_address_of(node);
  }
  if (!address) return done();
  MR_COVERAGE("meta: asks nodes that it knows where the others are");
  ask_for_members({*address, node}, [done = std::move(done)](const Status&) mutable { done(); });
}

/// The search repeats its questions, so each address gets its turn. One that answers becomes the
/// node's latest.
std::optional<env::Address> NodeSearch::any_address_of(NodeId node) {
  const std::vector<env::Address> addresses = addresses_.addresses_of(node);
  if (addresses.empty()) return std::nullopt;
  return addresses[context_.random.below(addresses.size())];
}

void NodeSearch::query_members(const transport::Callee& callee,
                               Callback<void(Result<Members>)> done) {
  context_.call(callee, wire::RequestKind::kAdmin, encode(AdminRequest(MembersQuery{})),
                context_.timing.election_ns,
                [done = std::move(done)](const Result<wire::Response>& response) mutable {
                  done(read_answer<MembersQuery>(response));
                });
}

void NodeSearch::ask_for_members(const transport::Callee& callee,
                                 Callback<void(const Status&)> done) {
  query_members(callee, [this, address = callee.address,
                         done = std::move(done)](Result<Members> members) mutable {
    if (!members) return done(members.status());
    // The node may not know yet that its own address has changed.
    for (state_dir::NodeAddress& node : members->nodes) {
      if (node.node == members->self) node.raft_address = address.to_string();
    }
    members_known(*members);
    done(Status::ok());
  });
}

LogIndex NodeSearch::registry_version() const {
  return std::max(context_.view()->version(), files_.addresses().version);
}

void NodeSearch::members_known(const Members& members) {
  // About third nodes it knows no more than this node, unless its registry is newer. Then these
  // nodes are asked themselves.
  const bool newer = members.version > registry_version();
  const auto& others = addresses_.others();
  for (const state_dir::NodeAddress& node : members.nodes) {
    const auto known = others.find(node.node);
    if (newer || known == others.end()) {
      addresses_.learn({node});
    } else if (node.node == members.self) {
      addresses_.heard(node.node, node.raft_address);
    } else if (looking_ && known->second != node.raft_address) {
      rumours_[node.node] = node.raft_address;
    }
  }
}

void NodeSearch::ask_about_stranger(NodeId stranger) {
  const env::MonotonicTime now = context_.now();
  std::erase_if(strangers_, [&](const auto& each) { return now - each.second > kStrangerKeptNs; });
  if (strangers_.size() < kStrangersMax || strangers_.contains(stranger))
    strangers_[stranger] = now;
  // It may have joined while this node was away.
  const auto& others = addresses_.others();
  if (asking_about_stranger_ || others.empty()) return;
  auto chosen = others.begin();
  std::advance(chosen, static_cast<std::ptrdiff_t>(context_.random.below(others.size())));
  const std::optional<env::Address> address = any_address_of(chosen->first);
  if (!address) return;
  MR_COVERAGE("meta: asks who a node is that it does not know");
  asking_about_stranger_ = true;
  ask_for_members({*address, chosen->first},
                  [this](const Status&) { asking_about_stranger_ = false; });
}

/// All nodes that know both may be lost. A node that was removed calls too, but its registry is not
/// newer, and so its answer is ignored.
void NodeSearch::ask_stranger(NodeId stranger, const env::Address& address) {
  if (context_.registry_state.leader != raft::kNoReplica || !strangers_.contains(stranger)) return;
  if (std::exchange(asking_stranger_, true)) return;
  query_members({address, stranger}, [this](const Result<Members>& members) {
    asking_stranger_ = false;
    if (!members || members->version <= registry_version()) return;
    for (const state_dir::NodeAddress& node : members->nodes) {
      if (!addresses_.others().contains(node.node)) addresses_.learn({node});
    }
  });
}

void NodeSearch::find_unlisted(Callback<void(std::vector<NodeId>)> done) {
  if (const int64_t early_ns = kAllHaveCalledNs - (context_.now() - started_); early_ns > 0) {
    return context_.after(
        early_ns, [this, done = std::move(done)]() mutable { find_unlisted(std::move(done)); });
  }
  std::vector<NodeId> heard_of = addresses_.other_ids();
  std::erase_if(heard_of, [&](NodeId node) { return context_.view()->node(node) != nullptr; });
  addresses_.ask_each(
      heard_of, IdentityProbe{}, context_.timing.election_ns,
      [this, done = std::move(done)](const Answers<Result<StateDirId>>& all) mutable {
        std::vector<NodeId> running;
        for (const auto& [node, identity] : all) {
          if (identity) insert_id(running, node);
        }
        for (const auto& [node, called] : strangers_) {
          if (context_.now() - called <= kStrangerKeptNs) insert_id(running, node);
        }
        std::erase_if(running, [&](NodeId node) { return context_.view()->node(node) != nullptr; });
        done(std::move(running));
      });
}

}  // namespace multiraft::cluster
