#pragma once
// What all workers of a node share.

#include <atomic>
#include <cstdint>
#include <utility>

#include "env/blocking_pool.h"
#include "env/env.h"
#include "host/disk/disk_guard.h"
#include "host/listener.h"
#include "host/options.h"
#include "host/snapshot/snapshot_store.h"
#include "host/worker/flush_pacer.h"
#include "host/worker/nursery.h"
#include "host/worker/state_remover.h"
#include "nodes/liveness/pulse_board.h"
#include "transport/transport.h"

namespace multiraft::host {

class Worker;

/// The node as seen by its workers. Any thread.
class SharedParts {
 public:
  virtual ~SharedParts() = default;
  SharedParts(const SharedParts&) = delete;
  SharedParts& operator=(const SharedParts&) = delete;

  const HostOptions& options() const { return options_; }
  env::Environment& env() { return env_; }
  HostListener& listener() { return listener_; }
  nodes::PulseBoard& pulses() { return pulses_; }

  virtual uint32_t worker_of(GroupId group) const = 0;
  virtual Worker& worker(uint32_t index) = 0;
  virtual transport::Transport& transport() = 0;
  virtual SnapshotStore& snapshots() = 0;
  virtual StateRemover& remover() = 0;
  virtual Nursery& nursery() = 0;
  virtual env::BlockingPool& pool() = 0;
  virtual const DiskGuard& disk() const = 0;
  virtual FlushPacer& flushes() = 0;
  /// Number of snapshots that all workers are sending at the moment.
  virtual std::atomic<uint32_t>& snapshots_sending() = 0;

 protected:
  SharedParts(HostOptions options, env::Environment& env, HostListener& listener)
      : options_(std::move(options)),
        env_(env),
        listener_(listener),
        pulses_(options_.workers, options_.identity.incarnation) {}

  HostOptions options_;
  env::Environment& env_;
  HostListener& listener_;
  nodes::PulseBoard pulses_;
};

}  // namespace multiraft::host
