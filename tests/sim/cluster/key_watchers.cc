#include "key_watchers.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/coverage.h"
#include "random_time.h"

namespace multiraft::sim {
namespace {

kv::Revision revision_of(const std::map<std::string, kv::Revision>& all, const std::string& key) {
  const auto found = all.find(key);
  return found == all.end() ? kv::Revision() : found->second;
}

/// The revision through which the position covers the key.
kv::Revision covered(const keyspace::WatchPosition& position, const std::string& key) {
  const auto next = position.upper_bound(key);
  return next == position.begin() ? kv::Revision() : std::prev(next)->second;
}

}  // namespace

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
  client.delivered = client.at_position;
  ++client.attempt;
  machines_.later(draw_elections(random_, settings_, 1), [this, &client] { connect(client); });
}

void KeyWatchers::connect(Client& client) {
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
  if (!client.spec.from.empty()) return;
  // It may begin a little in the past, but no write that is still to come may be missed.
  client.spec.from = client.stream->position();
  for (const std::string& key : truth().keys(client.spec.start, client.spec.end)) {
    client.delivered[key] = truth().last_change(key, covered(client.spec.from, key));
  }
  client.at_position = client.delivered;
}

void KeyWatchers::failed(Client& client, const service::Error& error) {
  machines_.say(client.node, "ends a watch: " + error.detail);
  if (error.reason == keyspace::kCompacted) {
    MR_COVERAGE("sim: watcher of keys learns that the history is gone");
    client.spec.from.clear();
    client.at_position.clear();
  }
  connect_later(client);
}

// -- Changes.

void KeyWatchers::read(Client& client) {
  for (;;) {
    keyspace::ChangeBatch batch;
    const size_t bytes_max = random_.chance(0.3) ? 1 : 64 * limits::kKiB;
    const std::optional<service::Error> error = client.stream->next(bytes_max, batch);
    for (const kv::Change& change : batch.changes) take(client, change);
    if (batch.progress) take_position(client);
    if (error) return failed(client, *error);
    if (batch.changes.empty() && !batch.progress) return;
  }
}

void KeyWatchers::take(Client& client, const kv::Change& change) {
  MR_COVERAGE("sim: watcher of a key receives a change");
  const std::string key(change.key);
  const keyspace::WatchSpec& spec = client.spec;
  if (key < spec.start || (!spec.end.empty() && key >= spec.end)) {
    return violate(client, "WRONG", "receives key \"" + key + "\", which it does not watch");
  }
  kv::Revision& last = client.delivered[key];
  if (truth().next_change(key, last) != change.revision) {
    return violate(client, change.revision <= last ? "TWICE" : "LOST",
                   "receives revision " + to_string(change.revision) + " of key \"" + key +
                       "\" after revision " + to_string(last));
  }
  last = change.revision;
  std::optional<std::string> value;
  if (!change.removed) value = change.value;
  if (!truth().acknowledged(key, change.revision, value).empty()) {
    violate(client, "WRONG", "receives another value than key \"" + key + "\" got");
  }
}

/// A position must cover the changes so far, and no others.
void KeyWatchers::take_position(Client& client) {
  client.spec.from = client.stream->position();
  client.at_position = client.delivered;
  for (const std::string& key : truth().keys(client.spec.start, client.spec.end)) {
    const kv::Revision through = covered(client.spec.from, key);
    const kv::Revision last = revision_of(client.delivered, key);
    if (truth().last_change(key, through) == last) continue;
    return violate(client, through < last ? "TWICE" : "LOST",
                   "is at position " + to_string(through) + " for key \"" + key +
                       "\", of which it has received revision " + to_string(last));
  }
}

void KeyWatchers::violate(const Client& client, const std::string& kind, const std::string& what) {
  machines_.violate(kind + ": a watcher of keys on node " + std::to_string(client.node) + " " +
                    what);
}

bool KeyWatchers::caught_up(std::string& missing) const {
  for (const Client& client : clients_) {
    missing = "a watch of keys does not open";
    if (!client.stream) return false;
    for (const std::string& key : truth().keys(client.spec.start, client.spec.end)) {
      missing = "a watcher lacks a change of key \"" + key + "\"";
      if (truth().next_change(key, revision_of(client.delivered, key))) return false;
    }
  }
  return true;
}

}  // namespace multiraft::sim
