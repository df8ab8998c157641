#include "clients.h"

#include <algorithm>
#include <functional>

#include "base/coverage.h"
#include "kv/command.h"

namespace multiraft::sim {
namespace {

using linearizability::Operation;
using linearizability::Outcome;

}  // namespace

Clients::Clients(Machines& machines, const Settings& settings)
    : machines_(machines),
      settings_(settings),
      random_(settings.seed ^ 0xc11e575),
      requests_(settings, settings.keys, random_),
      executor_(machines.scheduler(), "clients", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {}

Clients::~Clients() { executor_.halt(); }

void Clients::begin(std::vector<GroupId> groups, int64_t think_ns) {
  groups_ = std::move(groups);
  think_ns_ = think_ns;
  asking_ = true;
  for (uint64_t client = 1; client <= settings_.clients; ++client) {
    next(client, static_cast<int64_t>(random_.below(static_cast<uint64_t>(think_ns))));
  }
}

void Clients::next(uint64_t client, int64_t after_ns) {
  executor_.schedule(machines_.now() + after_ns, [this, client] {
    if (asking_) ask(client);
  });
}

uint64_t Clients::choose_node(GroupId group) {
  const std::vector<uint64_t> serving = machines_.serving();
  if (serving.empty()) return 0;
  const uint64_t favourite = machines_.favourite();
  if (favourite != 0 && machines_.node(favourite).serves() && random_.chance(0.5)) return favourite;
  const uint64_t leader = machines_.leader(group);
  const bool leads = std::find(serving.begin(), serving.end(), leader) != serving.end();
  if (leads && random_.chance(settings_.through_leader)) return leader;
  return serving[random_.below(serving.size())];
}

void Clients::ask(uint64_t client) {
  // A few groups get most of the requests, so that many requests use the same key at the same time.
  const size_t among = random_.chance(0.7) ? std::min<size_t>(3, groups_.size()) : groups_.size();
  const GroupId group = groups_[random_.below(among)];
  const uint64_t node = choose_node(group);
  if (node == 0) return next(client, think_ns_);
  const uint64_t number = next_number_++;
  Request request = requests_.draw_for_explicit_group(group, number);
  request.client = client;
  request.node = node;
  request.call = machines_.now();
  request.acknowledged = machines_.agreement().acknowledged_index(group);
  for (Operation& operation : request.operations) {
    operation.process = client;
    operation.call_ns = request.call.ns;
  }
  const Request& waiting = waiting_[number] = std::move(request);
  if (!waiting.is_routed) return waiting.is_read() ? read(number, waiting) : write(number, waiting);
  SimNode& asked = machines_.node(node);
  const auto worker = static_cast<uint32_t>(random_.below(asked.settings().workers));
  asked.host().executor(worker).post(
      [this, number, &asked, worker] { route(number, asked.router(worker)); });
}

void Clients::route(uint64_t number, keyspace::Router& router) {
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return;
  const Request request = found->second;  // A copy, because the request may end during the call.
  keyspace::GroupRouter& groups = router.groups();
  const Caller caller = router.local_caller();
  const auto view = machines_.node(request.node).controller().view();
  const registry::GroupRecord* const record = view->group(request.group);
  if (record != nullptr && !record->member_on(NodeId(request.node))) {
    MR_COVERAGE("sim: request through a node without the group");
  }
  if (request.is_read()) {
    return groups.read(caller, request.group, request.key, request.mode,
                       std::bind_front(&Clients::routed_read_ended, this, number));
  }
  const SharedBytes command = SharedBytes::copy_of(request.command);
  auto done = std::bind_front(&Clients::routed_write_ended, this, number);
  if (request.kind != Request::Kind::kTransaction) {
    return groups.write(caller, request.group, request.key, command, done);
  }
  groups.transact(caller, request.group, keyspace::ClientCommand(command).view()->transaction,
                  done);
}

void Clients::routed_write_ended(uint64_t number,
                                 const service::Reply<service::WriteAnswer>& reply) {
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return;
  if (!reply.is_ok()) {
    return finish(number, leaves_doubt(reply.error()) ? Outcome::kUnknown : Outcome::kFail);
  }
  if (reply.value().outcome.code == kv::ResultCode::kOtherRequest) {
    machines_.violate("WRONG: an idempotency key that was used once is taken for used twice");
  }
  requests_.settle(found->second, reply.value().outcome);
  finish(number, Outcome::kOk);
}

void Clients::routed_read_ended(uint64_t number, const service::Reply<service::ReadAnswer>& reply) {
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return;
  if (!reply.is_ok()) return finish(number, Outcome::kFail);
  Request& request = found->second;
  std::optional<std::string>& value = request.operations.front().value;
  if (reply.value().value) value = reply.value().value->view();
  report(request,
         machines_.agreement().shown(request.group, request.key, reply.position.index, value));
  finish(number, Outcome::kOk);
}

void Clients::write(uint64_t number, const Request& request) {
  machines_.node(request.node)
      .host()
      .write(request.group, SharedBytes::copy_of(request.command), executor_,
             [this, number](const host::WriteResult& result) { written(number, result); });
}

void Clients::written(uint64_t number, const host::WriteResult& result) {
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return;  // The client has given up already.
  Request& request = found->second;
  if (!result.status.is_ok()) {
    const bool unknown = result.status.code() == StatusCode::kUnknownOutcome;
    return finish(number, unknown ? Outcome::kUnknown : Outcome::kFail);
  }
  const Agreement& agreement = machines_.agreement();
  machines_.violate(
      machines_.agreement().acknowledged(request.group, result.index, request.command));
  machines_.violate(agreement.answered(request.group, result.index, result.result));
  if (const auto outcome = kv::decode_outcome(result.result, result.index)) {
    requests_.settle(request, *outcome);
  } else {
    machines_.violate("WRONG: " + outcome.status().to_string());
  }
  finish(number, Outcome::kOk);
}

void Clients::read(uint64_t number, const Request& request) {
  machines_.node(request.node)
      .host()
      .read(request.group, request.mode,
            [this, number](const host::ReadPermit& permit) { was_read(number, permit); });
}

void Clients::was_read(uint64_t number, const host::ReadPermit& permit) {
  const auto found = waiting_.find(number);
  if (found == waiting_.end()) return;
  Request& request = found->second;
  if (!permit.status) return finish(number, Outcome::kFail);
  judge_permit(request, permit);
  const bool was_read =
      request.kind == Request::Kind::kScan ? scan(request, permit) : read_key(request, permit);
  finish(number, was_read ? Outcome::kOk : Outcome::kFail);
}

bool Clients::read_key(Request& request, const host::ReadPermit& permit) {
  const auto& machine = static_cast<const kv::KvStateMachine&>(*permit.state_machine);
  const auto value = machine.get(request.key);
  if (!value) return false;
  Operation& operation = request.operations.front();
  if (*value) operation.value = std::string((*value)->value.view());
  report(request, machines_.agreement().shown(request.group, request.key, permit.applied_index,
                                              operation.value));
  requests_.learn(request.group, request.key, *value);
  return true;
}

bool Clients::scan(Request& request, const host::ReadPermit& permit) {
  const auto& machine = static_cast<const kv::KvStateMachine&>(*permit.state_machine);
  const auto page = machine.scan({});
  if (!page) return false;
  GroupModel::Content content;
  for (const kv::KvItem& item : page->items) content[item.key] = item.value.view();
  report(request,
         machines_.agreement().shown(request.group, LogIndex(page->revision.value), content));
  for (Operation& operation : request.operations) {
    const auto item = content.find(operation.key.substr(operation.key.find('/') + 1));
    if (item != content.end()) operation.value = item->second;
  }
  return true;
}

void Clients::report(const Request& request, const std::string& wrong) {
  if (wrong.empty()) return;
  const std::string mode = request.mode == host::ReadMode::kLocal   ? "locally"
                           : request.mode == host::ReadMode::kLease ? "by lease"
                                                                    : "linearizably";
  machines_.violate(wrong + " (read " + mode + " through node " + std::to_string(request.node) +
                    ")");
}

void Clients::judge_permit(const Request& request, const host::ReadPermit& permit) {
  if (request.mode != host::ReadMode::kLocal && permit.applied_index < request.acknowledged) {
    report(request, "STALE: group " + to_string(request.group) + " was read at index " +
                        to_string(permit.applied_index) + " after a write at " +
                        to_string(request.acknowledged) + " had been acknowledged");
  }
  LogIndex& seen = seen_[{request.node, request.group}];
  if (permit.applied_index < seen) {
    report(request, "BACK: group " + to_string(request.group) + " went from index " +
                        to_string(seen) + " to " + to_string(permit.applied_index));
  }
  seen = permit.applied_index;
}

void Clients::finish(uint64_t number, Outcome outcome) {
  const auto found = waiting_.find(number);
  Request request = std::move(found->second);
  waiting_.erase(found);
  ++answered_;
  if (outcome == Outcome::kUnknown) MR_COVERAGE("sim: write of unknown outcome");
  const bool local = request.is_read() && request.mode == host::ReadMode::kLocal;
  for (Operation& operation : request.operations) {
    operation.outcome = outcome;
    operation.return_ns = machines_.now().ns;
    if (machines_.traces()) {
      machines_.say(request.node, "client: " + operation.to_string().substr(0, 100));
    }
    if (!local) histories_.add(std::move(operation));
  }
  next(request.client,
       think_ns_ / 2 + static_cast<int64_t>(random_.below(static_cast<uint64_t>(think_ns_))));
}

void Clients::process_ended(uint64_t node) {
  std::erase_if(seen_, [&](const auto& seen) { return seen.first.first == node; });
  std::vector<uint64_t> lost;
  for (const auto& [number, request] : waiting_) {
    if (request.node == node) lost.push_back(number);
  }
  for (const uint64_t number : lost) finish(number, Outcome::kUnknown);
}

void Clients::check_deadlines() {
  // The time limit, measured by the slowest clock that a machine may have, plus a reserve.
  const int64_t limit_ns = 2 * settings_.request_timeout_ns() + 2 * settings_.election_ns();
  const int64_t routed_limit_ns = 2 * (keyspace::Retry::kPatienceNs + keyspace::kRemoteTimeoutNs);
  for (const auto& [number, request] : waiting_) {
    if (machines_.frozen(request.node)) continue;
    const env::MonotonicTime since = std::max(request.call, machines_.disturbed_at(request.node));
    if (machines_.now() - since <= (request.is_routed ? routed_limit_ns : limit_ns)) continue;
    machines_.violate("UNANSWERED: node " + std::to_string(request.node) + " was asked " +
                      std::to_string((machines_.now() - request.call) / env::kMillisecond) +
                      " ms ago to " + (request.is_read() ? "read" : "write") + " in group " +
                      to_string(request.group));
    return;
  }
}

Clients::ExpiringKeys Clients::expiring_keys(const registry::RegistryView& registry) const {
  ExpiringKeys keys;
  for (const GroupId group : groups_) {
    if (!registry.group(group)) continue;  // It was deleted.
    const GroupModel* const model = machines_.agreement().model(group);
    if (model == nullptr || model->changes().empty()) continue;
    for (const auto& [key, value] : model->content_at(model->changes().back().index)) {
      if (key.starts_with(kExpiringPrefix)) keys.emplace(group, key, value);
    }
  }
  return keys;
}

bool Clients::have_expired(const ExpiringKeys& keys, const registry::RegistryView& registry,
                           std::string& missing) const {
  for (const auto& left : expiring_keys(registry)) {
    if (!keys.contains(left)) continue;
    missing = std::get<1>(left) + " of group " + to_string(std::get<0>(left));
    return false;
  }
  return true;
}

bool Clients::all_expired(const registry::RegistryView& registry, std::string& missing) const {
  return have_expired(expiring_keys(registry), registry, missing);
}

std::string Clients::judge() const {
  return histories_.judge([this](const Operation& operation) {
    const GroupId group(std::strtoull(operation.key.c_str(), nullptr, 10));
    return machines_.agreement().is_applied(group, *operation.value);
  });
}

}  // namespace multiraft::sim
