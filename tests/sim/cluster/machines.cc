#include "machines.h"

#include <algorithm>
#include <cstdio>

#include "base/cluster_version.h"
#include "base/coverage.h"
#include "log_space_judge.h"
#include "placement_rules.h"

namespace multiraft::sim {
namespace {

constexpr int64_t kRestartNs = 100 * env::kMillisecond;
constexpr std::string_view kSnapshotThread = "snapshots";

std::string worker_thread(uint32_t worker) { return "worker-" + std::to_string(worker); }

}  // namespace

Machines::Machines(const Settings& settings, Trace trace)
    : settings_(settings),
      trace_(std::move(trace)),
      scheduler_(settings.seed),
      network_(scheduler_, settings.seed),
      api_network_(scheduler_, settings.seed ^ 0xa91),
      random_(settings.seed ^ 0x3ac41e5) {
  api_network_.set_buffer_bytes(settings.socket_buffer_bytes);
  watch_.applied = [this](NodeId, GroupId group, const Command& command) {
    violate(agreement_.applied(group, command));
  };
  watch_.leads = [this](NodeId node, GroupId group, Term term) {
    if (trace_) say(node.value, "leads group " + to_string(group) + " in term " + to_string(term));
    leaders_[group] = node.value;
    violate(agreement_.leads(node, group, term));
  };
  watch_.say = [this](NodeId node, std::string_view text) { say(node.value, text); };
  watch_.born = [this](NodeId id) {
    auto& operations = machines_.at(id.value).operations_after_birth;
    if (!operations) return;
    MR_COVERAGE("sim: power lost between a split and the log of its offspring");
    env::SimFileSystem& disk = node(id.value).disk();
    disk.crash_after(disk.operation_count() + *operations);
    operations.reset();
  };
  watch_.ends = [this] { attention_ = true; };
  watch_.store_ends = [this](NodeId id) {
    if (store_ends_) store_ends_(id.value);
  };
  for (uint64_t id = 1; id <= settings.nodes; ++id) {
    ids_.push_back(id);
    machines_[id].node = std::make_unique<SimNode>(scheduler_, network_, node_settings(id),
                                                   settings.seed * 16 + id, watch_);
  }
}

Machines::~Machines() = default;

NodeSettings Machines::node_settings(uint64_t id) {
  NodeSettings node;
  node.id = NodeId(id);
  if (id > 1) node.join = {NodeId(1)};
  if (id == 1 && settings_.upgrades) node.first_version_max = kMinimumServingVersion;
  node.engine = settings_.engine;
  node.compaction.entries = settings_.log_entries;
  node.compaction.tail_entries = settings_.log_entries / 4;
  // The other nodes keep no backlog, like those of earlier releases. Long absences need snapshots.
  if (id % 2 == 1 && log_segments_max()) {
    node.compaction.backlog_bytes_max = UINT64_MAX;  // As in the server: the disk is the limit.
  } else if (id % 2 == 1) {
    node.compaction.backlog_bytes_min = 2 * limits::kKiB;
    node.compaction.backlog_bytes_max = 16 * limits::kKiB;
  }
  node.workers = settings_.workers_of(id);
  node.workers_max = settings_.seed % 2 == 0 ? settings_.workers_max : 0;
  node.has_log_per_worker = (settings_.seed / 2 + id) % 4 == 0;
  node.varies_thread_load = settings_.seed % 7 != 0;
  node.worker_buffer_bytes = settings_.worker_buffer_bytes;
  node.range_bytes_max = settings_.range_bytes_max;
  node.history_bytes_max = settings_.saved_limits.range_bytes;
  node.merges = settings_.merges;
  node.merges_all = settings_.merges_all;
  if (settings_.compares) {
    node.compare_interval_ns =
        static_cast<int64_t>(settings_.compare_elections) * settings_.election_ns();
  }
  node.labels = labels_of(settings_, id);
  node.repairs_groups = settings_.repairs_groups;
  node.serves_stores = settings_.store;
  if (settings_.http) node.front_door = front_door_settings();
  node.leases = settings_.leases;
  node.heartbeat_ns = settings_.heartbeat_ns;
  node.election_ns = settings_.election_ns();
  node.request_timeout_ns = settings_.request_timeout_ns();
  node.log_writer = settings_.uring ? log::WriterKind::kUring : log::WriterKind::kPwrite;
  node.operation_timeout_ns = 20 * settings_.election_ns();
  node.registry_voter_patience_ns = 30 * settings_.election_ns();
  return node;
}

FrontDoorSettings Machines::front_door_settings() {
  http::Limits limits;
  limits.head_timeout_ns = limits.probe_head_timeout_ns = limits.body_window_ns =
      limits.write_grace_ns = limits.linger_ns = settings_.http_timeout_ns();
  limits.idle_timeout_ns = settings_.http_idle_ns();
  limits.pipeline_max = settings_.pipeline_max;
  limits.unsent_bytes_max = settings_.unsent_bytes_max;
  return {&api_network_, settings_.users, limits};
}

void Machines::say(uint64_t node, std::string_view text) const {
  if (!trace_) return;
  char when[32];
  std::snprintf(when, sizeof when, "%10.4f ", static_cast<double>(now().ns) / 1e9 - 1000);
  std::string line = when;
  if (node != 0) line += "node " + std::to_string(node) + ": ";
  trace_(line.append(text));
}

void Machines::violate(const std::string& what) {
  if (what.empty() || !violation_.empty()) return;
  say(0, "VIOLATION " + what);
  violation_ = what;
  violation_step_ = scheduler_.steps();
  attention_ = true;
}

// -- Time.

void Machines::later(int64_t ns, std::function<void()> what) {
  due_.emplace(now() + ns, std::move(what));
  attention_ = true;  // If a task calls this, the scheduler must not run past that time.
}

bool Machines::run_due() {
  if (due_.empty() || due_.begin()->first > now()) return false;
  const std::function<void()> what = std::move(due_.begin()->second);
  due_.erase(due_.begin());
  what();
  return true;
}

bool Machines::pass(int64_t ns) {
  const env::MonotonicTime end = now() + ns;
  while (violation_.empty()) {
    if (attention_) tend();
    if (run_due()) continue;
    if (now() >= end) break;
    const env::MonotonicTime next = due_.empty() ? end : std::min(end, due_.begin()->first);
    scheduler_.run_until([this] { return attention_; }, next - now());
  }
  return violation_.empty();
}

bool Machines::wait(const std::function<bool()>& done, int64_t limit_ns) {
  const env::MonotonicTime end = now() + limit_ns;
  while (now() < end) {
    if (!pass(settings_.heartbeat_ns)) return false;
    if (done()) return true;
  }
  return false;
}

// -- Processes.

std::vector<uint64_t> Machines::serving() {
  std::vector<uint64_t> ids;
  for (auto& [id, machine] : machines_) {
    if (machine.node->serves()) ids.push_back(id);
  }
  return ids;
}

uint64_t Machines::leader(GroupId group) const {
  const auto found = leaders_.find(group);
  return found == leaders_.end() ? 0 : found->second;
}

void Machines::tend() {
  attention_ = false;
  for (auto& [id, machine] : machines_) tend(id, machine);
}

void Machines::tend(uint64_t id, Machine& machine) {
  SimNode& node = *machine.node;
  if (!node.running()) return;
  if (node.must_end()) {
    MR_COVERAGE("sim: power lost at an operation of the disk");
    crash(id, env::kAllCrashModes[random_.below(6)], kRestartNs);
  } else if (node.rejoins()) {
    if (damaged_ != id) return violate("OLDER: node " + std::to_string(id) + " gives up its state");
    MR_COVERAGE("sim: node with an older disk rejoins");
    end(id, machine, [](SimNode& n) { n.stop(); });
    give_up_replicas(id, machine);
  } else if (!node.failure().is_ok()) {
    const Status failure = node.failure();
    end(id, machine, [](SimNode& n) { n.crash(env::CrashMode::kKeepAll, 0); });
    const bool corrupt = failure.code() == StatusCode::kCorruption;
    if (corrupt && damaged_ == id) {
      MR_COVERAGE("sim: damage found while the node runs");
      give_up_replicas(id, machine);
    } else if (failure.code() == StatusCode::kConflict && damaged_ == id) {
      // The machine had an old copy of a disk that was replaced since.
      MR_COVERAGE("sim: replaced disk came back");
      wipe(id);
      start_later(id, kRestartNs);
    } else if (machine.disk_errors && !corrupt) {
      MR_COVERAGE("sim: process ended by its disk");
      start_later(id, kRestartNs);
    } else {
      violate("REFUSED: node " + std::to_string(id) + ": " + failure.to_string());
    }
  } else if (node.removed()) {
    MR_COVERAGE("sim: node left its cluster");
    end(id, machine, [](SimNode& n) { n.stop(); });
    machine.left = true;
  }
}

void Machines::end(uint64_t id, Machine& machine, const std::function<void(SimNode&)>& how) {
  machine.node->environment().freeze(false);
  machine.node->environment().hang_disk(false);
  machine.frozen = false;
  how(*machine.node);
  ++machine.starts;
  if (ended_) ended_(id);
}

void Machines::start(uint64_t id) {
  Machine& machine = machines_.at(id);
  if (machine.node->running()) return;
  say(id, "starts");
  machine.disturbed_at = now();
  machine.node->disk().on_crash([this] { attention_ = true; });
  const Status status = machine.node->start();
  if (status.is_ok()) {
    if (started_ && machine.node->serves()) started_(id);
    return;
  }
  say(id, "does not start: " + status.to_string());
  if (machine.node->left()) {
    machine.left = true;
  } else if (damaged_ == id && status.code() == StatusCode::kCorruption) {
    MR_COVERAGE("sim: damage found at a start");
    give_up_replicas(id, machine);
  } else if (machine.disk_errors) {
    start_later(id, 10 * kRestartNs);
  } else {
    violate("REFUSED: node " + std::to_string(id) + ": " + status.to_string());
  }
}

void Machines::start_later(uint64_t id, int64_t ns) {
  later_in_process(id, ns, [this, id] { start(id); });
}

void Machines::later_in_process(uint64_t id, int64_t ns, std::function<void()> what) {
  later(ns, [this, id, start = machines_.at(id).starts, what = std::move(what)] {
    if (machines_.at(id).starts == start) what();
  });
}

/// Does what the log line advises the operator to do.
void Machines::give_up_replicas(uint64_t id, Machine& machine) {
  machine.old_disk = false;
  const Status status = machine.node->give_up_replicas();
  if (!status) {
    say(id, "cannot be repaired: " + status.to_string());
    machine.node->wipe();
  }
  start_later(id, kRestartNs);
}

void Machines::crash(uint64_t id, env::CrashMode mode, int64_t down_ns) {
  say(id, "loses its power, keeps: " + std::string(env::crash_mode_name(mode)));
  Machine& machine = machines_.at(id);
  const uint64_t seed = random_.next();
  end(id, machine, [&](SimNode& node) { node.crash(mode, seed); });
  if (down_ns >= 0) start_later(id, down_ns);
}

void Machines::restart(uint64_t id, int64_t down_ns) {
  Machine& machine = machines_.at(id);
  if (!machine.node->running()) return;
  say(id, "is stopped");
  end(id, machine, [](SimNode& node) { node.stop(); });
  if (machine.node->disk().crashed()) return crash(id, env::CrashMode::kKeepAll, down_ns);
  if (down_ns >= 0) start_later(id, down_ns);
}

void Machines::drain_and_restart(uint64_t id, int64_t drain_ns, int64_t down_ns) {
  if (!node(id).serves()) return;
  say(id, "begins to stop");
  node(id).begin_drain();
  later_in_process(id, drain_ns, [this, id, down_ns] { restart(id, down_ns); });
}

void Machines::stall_worker(uint64_t id, uint32_t worker, int64_t ns) {
  Machine& machine = machines_.at(id);
  if (!machine.node->running() || machine.frozen) return;
  say(id, "has its " + worker_thread(worker) + " stalled for " +
              std::to_string(ns / env::kMillisecond) + " ms");
  machine.frozen = true;
  machine.node->environment().set_paused(worker_thread(worker), true);
  later(ns, [this, id, start = machine.starts] { resume(id, start); });
}

void Machines::hold_snapshots(uint64_t id, int64_t ns) {
  if (!node(id).running()) return;
  say(id, "gets no Raft snapshot for " + std::to_string(ns / env::kMillisecond) + " ms");
  node(id).environment().set_paused(kSnapshotThread, true);
  later_in_process(id, ns,
                   [this, id] { node(id).environment().set_paused(kSnapshotThread, false); });
}

void Machines::freeze(uint64_t id, int64_t ns) {
  Machine& machine = machines_.at(id);
  if (!machine.node->running() || machine.frozen) return;
  say(id, "stands still for " + std::to_string(ns / env::kMillisecond) + " ms");
  machine.frozen = true;
  machine.node->environment().freeze(true);
  later(ns, [this, id, start = machine.starts] { resume(id, start); });
}

void Machines::resume(uint64_t id, uint64_t start) {
  Machine& machine = machines_.at(id);
  if (machine.starts != start || !machine.frozen) return;
  say(id, "goes on");
  machine.frozen = false;
  machine.disturbed_at = now();
  machine.node->environment().freeze(false);
  for (uint32_t worker = 0; worker < machine.node->settings().workers; ++worker) {
    machine.node->environment().set_paused(worker_thread(worker), false);
  }
}

void Machines::hang_disk(uint64_t id, int64_t ns) {
  Machine& machine = machines_.at(id);
  if (!machine.node->running()) return;
  say(id, "has a disk that hangs for " + std::to_string(ns / env::kMillisecond) + " ms");
  machine.node->environment().hang_disk(true);
  later_in_process(id, ns, [this, id] { node(id).environment().hang_disk(false); });
}

void Machines::fill_disk(uint64_t id, uint64_t free_bytes, int64_t ns) {
  env::SimFileSystem& disk = node(id).disk();
  say(id, "has a disk that is nearly full");
  expect_disk_errors(id);
  machines_.at(id).full_disks.push_back({disk.used_bytes() + free_bytes, now() + ns});
  disk.set_space_limit(disk.used_bytes() + free_bytes);
  later(ns, [this, id] { node(id).disk().set_space_limit(std::nullopt); });
}

std::optional<uint64_t> Machines::size_of_full_disk(uint64_t id, env::MonotonicTime since) const {
  std::optional<uint64_t> least;
  for (const FullDisk& disk : machines_.at(id).full_disks) {
    if (disk.until >= since) least = std::min(least.value_or(UINT64_MAX), disk.size_bytes);
  }
  return least;
}

void Machines::stall_engine(uint64_t id, int64_t ns) {
  if (!node(id).running()) return;
  say(id, "has an engine that takes nothing for " + std::to_string(ns / env::kMillisecond) + " ms");
  node(id).engine().set_stalled(true);
  later(ns, [this, id] {
    if (node(id).running()) node(id).engine().set_stalled(false);
  });
}

void Machines::slow_engine(uint64_t id, int64_t command_ns, int64_t ns) {
  if (!node(id).serves()) return;
  say(id, "has an engine that needs " + std::to_string(command_ns / env::kMillisecond) +
              " ms per command");
  node(id).engine().set_slow(true);
  pace_engine(id, command_ns, now() + ns);
}

void Machines::pace_engine(uint64_t id, int64_t command_ns, env::MonotonicTime end) {
  if (now() >= end) return node(id).engine().set_slow(false);
  node(id).engine().allow_command();
  later_in_process(id, command_ns, [=, this] { pace_engine(id, command_ns, end); });
}

void Machines::set_clock_rate(uint64_t id, int64_t permille) {
  say(id, "has a clock that goes at " + std::to_string(permille) + "/1000");
  node(id).environment().set_clock_rate(permille);
  fastest_clock_ = std::max(fastest_clock_, permille);
  slowest_clock_ = std::min(slowest_clock_, permille);
}

void Machines::cut(uint64_t from, uint64_t to, int64_t ns) {
  if (from == to) return;
  say(from, "does not reach node " + std::to_string(to) + " any more");
  const std::string a = SimNode::host_name(NodeId(from));
  const std::string b = SimNode::host_name(NodeId(to));
  network_.set_cut(a, b, true);
  // Where connections did not survive, what was held up is lost.
  later(ns, [this, a, b, breaks = random_.chance(0.3)] {
    if (breaks) network_.break_connections(a, b);
    network_.set_cut(a, b, false);
  });
}

void Machines::cut_off(uint64_t id, int64_t ns) {
  for (const uint64_t other : ids_) {
    cut(id, other, ns);
    cut(other, id, ns);
  }
}

bool Machines::move(uint64_t id) {
  if (moved_ != 0 && moved_ != id) return false;
  moved_ = id;
  SimNode& moving = node(id);
  moving.set_port(static_cast<uint16_t>(moving.settings().port + 1));
  say(id, "will be found at port " + std::to_string(moving.settings().port));
  return true;
}

bool Machines::damage(uint64_t id) {
  if (damaged_ != 0 && damaged_ != id) return false;
  damaged_ = id;
  return true;
}

void Machines::scrap(uint64_t id) {
  crash(id, env::CrashMode::kKeepNone, -1);
  say(id, "is gone for good");
  machines_.at(id).left = true;
}

void Machines::replace_disk(uint64_t id, std::unique_ptr<env::SimFileSystem> copy) {
  say(id, "finds an older copy of its disk");
  machines_.at(id).node->replace_disk(std::move(copy));
  machines_.at(id).old_disk = true;
}

void Machines::wipe(uint64_t id) {
  Machine& machine = machines_.at(id);
  machine.old_disk = false;
  say(id, "gets an empty disk");
  machine.node->wipe();
  machine.left = false;
}

void Machines::heal() {
  network_.mend_all();
  network_.set_delay({});
  network_.set_loss(0);
  for (auto& [id, machine] : machines_) {
    env::SimEnvironment& machine_env = machine.node->environment();
    machine_env.set_clock_rate(1000);
    machine.node->disk().set_space_limit(std::nullopt);
    machine.node->disk().crash_after(UINT64_MAX);
    if (machine.frozen) resume(id, machine.starts);
    machine_env.hang_disk(false);
    machine_env.set_paused(kSnapshotThread, false);
    if (!machine.node->running()) {
      if (!machine.left) start_later(id, 0);
    } else {
      machine.node->engine().set_stalled(false);
      machine.node->engine().set_slow(false);
      machine.disturbed_at = now();
    }
  }
}

}  // namespace multiraft::sim
