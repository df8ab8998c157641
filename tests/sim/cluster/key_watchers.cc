#include "key_watchers.h"

#include <utility>

#include "base/coverage.h"

namespace multiraft::sim {
namespace {

constexpr size_t kClients = 2;
/// Other members may have a longer history.
constexpr int kRefusalsMax = 3;

}  // namespace

KeyWatchers::KeyWatchers(Machines& machines, const Settings& settings)
    : machines_(machines), settings_(settings), random_(settings.seed ^ 0x3a7c5) {}

void KeyWatchers::begin() {
  for (size_t i = 0; i < kClients; ++i) {
    clients_.push_back({"k" + std::to_string(random_.below(settings_.range_keys))});
  }
  for (Client& client : clients_) ask(client);
}

void KeyWatchers::ask(Client& client) {
  if (over_) return;
  const auto pause_ns =
      static_cast<int64_t>(random_.below(static_cast<uint64_t>(settings_.election_ns())));
  machines_.later(pause_ns, [this, &client] { ask(client); });
  const std::vector<uint64_t> serving = machines_.serving();
  if (serving.empty()) return;
  machines_.node(serving[random_.below(serving.size())])
      .post([this, &client, attempt = ++client.attempt](service::Service& service) {
        const std::optional<service::KeyRange> range = service.ranges().find(client.key);
        if (!range || attempt != client.attempt) return;
        service.watch(
            Caller(), range->id, {.key = client.key, .from = client.position, .confirm = true},
            [] {},
            [this, &client, attempt](service::Reply<service::WatchAnswer> reply) {
              if (attempt == client.attempt && reply.is_ok()) take(client, std::move(reply));
            });
      });
}

void KeyWatchers::take(Client& client, service::Reply<service::WatchAnswer> reply) {
  const auto& watch = std::get<service::WatchAnswer>(reply.result).watch;
  if (!watch) {
    if (++client.refusals >= kRefusalsMax) client.position.reset();
    return;
  }
  client.refusals = 0;
  if (!client.position) client.position = kv::Revision(reply.position.index.value);
  service::Watch::Batch batch;
  (void)watch->next(SIZE_MAX, batch);
  const KeySpace& truth = machines_.agreement().key_space();
  for (const kv::Change& change : batch.changes) {
    MR_COVERAGE("sim: watcher of a key receives a change");
    if (truth.next_change(client.key, *client.position) != change.revision) {
      return machines_.violate("WRONG: a watcher of key \"" + client.key + "\" at revision " +
                               to_string(*client.position) + " receives revision " +
                               to_string(change.revision));
    }
    client.position = change.revision;
  }
  if (!batch.through) return;
  const std::optional<kv::Revision> next = truth.next_change(client.key, *client.position);
  if (next && *next <= *batch.through) {
    machines_.violate("LOST: a watcher of key \"" + client.key + "\" does not receive revision " +
                      to_string(*next));
  }
  client.position = batch.through;
}

}  // namespace multiraft::sim
