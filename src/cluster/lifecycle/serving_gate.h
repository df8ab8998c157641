#pragma once
// Keeps clients away from a cluster that is below kMinimumServingVersion
// (docs/adr/0016-the-cluster-version.md). HTTP, stores and the library all ask this gate, so the
// code behind it may use every feature of that version without a check.
//
// Requests of other nodes and background work do not ask, because the removal of a node and a
// recovery need them.

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "base/version_range.h"
#include "registry/machine.h"
#include "state_dir/node_identity.h"

namespace multiraft::cluster {

/// Why a node does not serve yet. The parts are those of a problem in health.
struct VersionWait {
  std::string summary;
  std::string advice;
  std::string command;

  std::string text() const { return summary + ". " + advice + ": " + command; }
};

/// `view` may be empty.
VersionWait explain_version_wait(const registry::RegistryView& view, uint32_t minimum);

/// One per node. Any thread.
class ServingGate {
 public:
  /// `saved` is the node file at the start. `registry` must outlive the gate.
  ServingGate(const registry::RegistryEngine& registry, const state_dir::SavedIdentity& saved,
              const VersionRange& supported);

  uint32_t minimum() const { return minimum_; }
  /// True once the node file, the registry or another node has shown that the cluster has the
  /// minimum version. It then stays true, and takes no lock.
  bool has_minimum() const;
  /// Another node has confirmed the minimum version.
  void confirm() { has_minimum_ = true; }
  /// Returns nothing if clients may be served.
  std::optional<VersionWait> wait() const;

 private:
  const registry::RegistryEngine& registry_;
  const uint32_t minimum_;
  const bool was_member_;
  mutable std::atomic<bool> has_minimum_;
};

}  // namespace multiraft::cluster
