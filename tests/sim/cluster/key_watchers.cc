#include "key_watchers.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coverage.h"
#include "random_time.h"

namespace multiraft::sim {

KeyWatchers::KeyWatchers(Machines& machines, const Settings& settings)
    : machines_(machines), settings_(settings), random_(settings.seed ^ 0x3a7c5) {}

/// One client watches all keys, the other one key or a few.
void KeyWatchers::begin() {
  clients_.resize(2);
  keyspace::WatchSpec& some = clients_.back().spec;
  some.start = "k" + std::to_string(random_.below(settings_.range_keys));
  some.end = std::max(some.start, "k" + std::to_string(random_.below(settings_.range_keys))) + '\0';
  for (Client& client : clients_) connect_later(client);
}

// -- Connections.

void KeyWatchers::connect_later(Client& client) {
  client.stream.reset();
  client.node = 0;
  ++client.attempt;
  machines_.later(draw_elections(random_, settings_, 1), [this, &client] { connect(client); });
}

void KeyWatchers::connect(Client& client) {
  if (has_ended_) return;
  const std::vector<uint64_t> serving = machines_.serving();
  if (serving.empty()) return connect_later(client);
  client.node = serving[random_.below(serving.size())];
  SimNode& node = machines_.node(client.node);
  client.worker = static_cast<uint32_t>(random_.below(node.settings().workers));
  node.host().executor(client.worker).post([this, &client, &node, attempt = client.attempt] {
    node.router(client.worker)
        .watches()
        .open(
            node.router(client.worker).local_caller(), client.spec,
            [this, &client, attempt] {
              if (attempt == client.attempt) read(client);
            },
            [this, &client, attempt](auto reply) {
              if (attempt == client.attempt) opened(client, std::move(reply));
            });
  });
}

void KeyWatchers::leave_later(Client& client) {
  machines_.later(draw_elections(random_, settings_, 8), [this, &client, attempt = client.attempt] {
    if (is_calm_ || attempt != client.attempt || !machines_.node(client.node).serves()) return;
    machines_.node(client.node).host().executor(client.worker).post([this, &client, attempt] {
      if (attempt == client.attempt) connect_later(client);
    });
  });
}

void KeyWatchers::end() {
  has_ended_ = true;
  for (Client& client : clients_) connect_later(client);
}

void KeyWatchers::process_ended(uint64_t node) {
  for (Client& client : clients_) {
    if (client.node == node) connect_later(client);
  }
}

void KeyWatchers::opened(Client& client,
                         service::Reply<std::unique_ptr<keyspace::ChangeStream>> reply) {
  if (!reply.is_ok()) return failed(client, reply.error());
  client.stream = std::get<0>(std::move(reply.result));
  leave_later(client);
  if (client.spec.from.size() > 1) MR_COVERAGE("sim: watch of several ranges goes on elsewhere");
  // It may begin a little in the past, but no write that is still to come may be missed.
  if (client.spec.from.empty()) client.spec.from = client.stream->position();
  client.judge.emplace(machines_.agreement().key_space(), client.spec.start, client.spec.end,
                       client.spec.from);
}

void KeyWatchers::failed(Client& client, const service::Error& error) {
  machines_.say(client.node, "ends a watch: " + error.detail);
  if (error.reason == keyspace::kCompacted) {
    MR_COVERAGE("sim: watcher of keys learns that the history is gone");
    client.spec.from.clear();
  }
  connect_later(client);
}

// -- Changes.

void KeyWatchers::read(Client& client) {
  for (;;) {
    keyspace::ChangeBatch batch;
    const size_t bytes_max = random_.chance(0.3) ? 1 : 64 * limits::kKiB;
    const std::optional<service::Error> error = client.stream->next(bytes_max, batch);
    for (const kv::Change& change : batch.changes) violate(client, client.judge->take(change));
    if (batch.progress) {
      client.spec.from = client.stream->position();
      violate(client, client.judge->take(client.spec.from));
    }
    if (error) return failed(client, *error);
    if (batch.changes.empty() && !batch.progress) return;
  }
}

void KeyWatchers::violate(const Client& client, const std::string& wrong) {
  if (!wrong.empty()) machines_.violate(wrong + " (node " + std::to_string(client.node) + ")");
}

bool KeyWatchers::caught_up(std::string& missing) const {
  missing = "a watch of keys does not open";
  return std::ranges::all_of(clients_, [&](const Client& client) {
    return client.stream && client.judge->has_everything(missing);
  });
}

}  // namespace multiraft::sim
