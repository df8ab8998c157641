#include "watchers.h"

#include <utility>

#include "base/coverage.h"

namespace multiraft::sim {
namespace {

constexpr int64_t kPauseNs = 50 * env::kMillisecond;
constexpr size_t kBytesAtOnce = 20'000;
constexpr size_t kClientsMax = 8;

}  // namespace

Watchers::Watchers(Machines& machines, uint64_t seed)
    : machines_(machines),
      random_(seed ^ 0x3a7c4),
      executor_(machines.scheduler(), "watchers", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {}

Watchers::~Watchers() {
  clients_.clear();
  executor_.halt();
}

void Watchers::begin(const std::vector<GroupId>& groups) {
  for (const GroupId group : groups) {
    if (clients_.size() == kClientsMax) break;
    clients_.emplace_back().group = group;
    connect_later(clients_.size() - 1);
  }
}

void Watchers::post(size_t number, std::function<void()> task) {
  executor_.post([this, number, attempt = clients_[number].attempt, task = std::move(task)] {
    if (clients_[number].attempt == attempt) task();
  });
}

void Watchers::connect_later(size_t number) {
  Client& client = clients_[number];
  client.watch.reset();
  client.node = 0;
  const uint64_t attempt = ++client.attempt;
  executor_.schedule(machines_.now() + kPauseNs, [this, number, attempt] {
    if (clients_[number].attempt == attempt) connect(number);
  });
}

void Watchers::connect(size_t number) {
  Client& client = clients_[number];
  const std::vector<uint64_t> serving = machines_.serving();
  if (serving.empty()) return connect_later(number);
  client.node = serving[random_.below(serving.size())];
  SimNode& node = machines_.node(client.node);
  node.host().read(client.group, host::ReadMode::kLocal,
                   [this, number, attempt = client.attempt, &node](const host::ReadPermit& permit) {
                     if (clients_[number].attempt != attempt) return;
                     if (!permit.status)
                       return post(number, [this, number] { connect_later(number); });
                     auto feed = node.feed().open(clients_[number].group,
                                                  kv::Revision(permit.applied_index.value));
                     post(number, [this, number, applied = permit.applied_index,
                                   feed = std::move(feed)] { start(number, applied, feed); });
                   });
}

void Watchers::start(size_t number, LogIndex applied, std::shared_ptr<service::GroupFeed> feed) {
  Client& client = clients_[number];
  if (!client.from) {
    client.from = applied;
    const GroupModel* const model = machines_.agreement().model(client.group);
    client.next = model == nullptr ? 0 : model->behind(applied);
  }
  client.watch =
      service::Watch::start(std::move(feed), {"", true, kv::Revision(client.from->value)},
                            executor_, machines_.scheduler().clock(),
                            [this, number] { post(number, [this, number] { take(number); }); });
  if (!client.watch) {
    // Like a client that got status 410: read the keys again and watch from that index on.
    MR_COVERAGE("sim: history gone for a watcher");
    client.from.reset();
    return connect_later(number);
  }
  take(number);
}

void Watchers::take(size_t number) {
  Client& client = clients_[number];
  for (;;) {
    service::Watch::Batch batch;
    const service::Watch::State state = client.watch->next(kBytesAtOnce, batch);
    judge(client, batch);
    if (state != service::Watch::State::kOpen) {
      MR_COVERAGE("sim: watcher loses its watch");
      return connect_later(number);
    }
    if (batch.changes.empty()) return;
  }
}

void Watchers::judge(Client& client, const service::Watch::Batch& batch) {
  const std::string who =
      "a watcher of group " + to_string(client.group) + " at node " + std::to_string(client.node);
  const GroupModel* const model = machines_.agreement().model(client.group);
  const std::vector<KeyChange> none;
  const std::vector<KeyChange>& changes = model == nullptr ? none : model->changes();
  for (const kv::Change& change : batch.changes) {
    const LogIndex index(change.revision.value);
    if (client.next == changes.size()) {
      return machines_.violate("INVENTED: " + who + " is told of index " + to_string(index));
    }
    const KeyChange& wanted = changes[client.next++];
    const bool same_value = change.removed ? !wanted.value : wanted.value == change.value;
    if (index != wanted.index || change.key != wanted.key || !same_value) {
      return machines_.violate("WRONG: " + who + " is told of index " + to_string(index) +
                               " where index " + to_string(wanted.index) + " comes next");
    }
    client.from = index;
  }
  if (batch.through && client.next < changes.size() &&
      changes[client.next].index.value <= batch.through->value) {
    machines_.violate("LOST: " + who + " has not been told of index " +
                      to_string(changes[client.next].index));
  }
}

void Watchers::process_ended(uint64_t node) {
  for (size_t i = 0; i < clients_.size(); ++i) {
    if (clients_[i].node == node) connect_later(i);
  }
}

bool Watchers::caught_up(const registry::RegistryView& registry, std::string& missing) const {
  for (const Client& client : clients_) {
    if (!registry.group(client.group)) continue;  // It was deleted.
    const GroupModel* const model = machines_.agreement().model(client.group);
    if (model == nullptr || client.next == model->changes().size()) continue;
    missing = "a watcher of group " + to_string(client.group) + " has not been told of index " +
              to_string(model->changes()[client.next].index);
    return false;
  }
  return true;
}

}  // namespace multiraft::sim
