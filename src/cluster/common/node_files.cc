#include "cluster/common/node_files.h"

#include <algorithm>
#include <utility>

namespace multiraft::cluster {
namespace {

std::string seal_path(const std::string& state_dir, ReplicaId replica) {
  return state_dir + "/sealed-" + std::to_string(replica.serial());
}

}  // namespace

Result<state_dir::KnownNodes> read_known_nodes(env::FileSystem& fs, const std::string& state_dir) {
  const std::string path = state_dir + "/peers";
  auto exists = fs.exists(path);
  if (!exists) return exists.status();
  if (!*exists) return state_dir::KnownNodes{};
  auto bytes = fs.read_file(path);
  if (!bytes) return bytes.status();
  return state_dir::decode_known_nodes(*bytes);
}

Result<bool> is_sealed(env::FileSystem& fs, const std::string& state_dir, ReplicaId replica) {
  Result<bool> exists = fs.exists(seal_path(state_dir, replica));
  // The last process may have ended before the marker was durable.
  if (exists && *exists) MR_RETURN_IF_ERROR(fs.sync_directory(state_dir));
  return exists;
}

NodeFiles::NodeFiles(NodeContext& context, state_dir::NodeIdentity& identity,
                     std::atomic<uint32_t>& serial_floor)
    : context_(context),
      identity_(identity),
      serial_floor_(serial_floor),
      addresses_path_(identity.state_dir() + "/peers"),
      facts_(identity.facts()),
      durable_floor_(facts_.serial_floor),
      thread_(context.env.start_blocking_executor("node-files")) {
  auto addresses = read_known_nodes(context_.env.file_system(), identity_.state_dir());
  if (addresses) {
    addresses_ = std::move(*addresses);
  } else {
    // Not fatal: other nodes will connect, or the registry will have the addresses.
    context_.log(raft::LogLevel::kWarn,
                 addresses_path_ + ": ignored: " + addresses.status().message());
  }
}

NodeFiles::~NodeFiles() { close(); }

void NodeFiles::close() { thread_->stop(); }

void NodeFiles::change(const std::function<void(state_dir::SavedIdentity&)>& change, Task durable) {
  change(facts_);
  serial_floor_.store(facts_.serial_floor);
  write_facts(std::move(durable));
}

void NodeFiles::write_facts(Task durable) {
  auto done =
      context_.guard_posted<Status>([this, floor = facts_.serial_floor,
                                     durable = std::move(durable)](const Status& status) mutable {
        if (!status) facts_not_written(status);
        if (durable) unwritten_.push_back(std::move(durable));
        if (!status) return;
        durable_floor_ = floor;
        // These facts include all earlier changes.
        for (Task& task : std::exchange(unwritten_, {})) task();
      });
  thread_->post(
      [this, facts = facts_, done = std::move(done)]() mutable { done(identity_.save(facts)); });
}

void NodeFiles::facts_not_written(const Status& status) {
  const bool lacks_space = status.code() == StatusCode::kNoSpace;
  const bool may_pass = lacks_space || status.code() == StatusCode::kOverloaded;
  // A node that is no member must not keep serving its old data while it waits.
  if (!may_pass || facts_.phase != state_dir::NodePhase::kMember) {
    return context_.listener.on_fatal(status);
  }
  if (unwritten_.empty()) {
    context_.log(raft::LogLevel::kWarn,
                 "the node file cannot be written, and the node keeps trying: " + status.message() +
                     (lacks_space ? ". Free some disk space" : ""));
  }
  if (std::exchange(will_retry_, true)) return;
  context_.after(context_.timing.election_ns, [this] {
    will_retry_ = false;
    if (!unwritten_.empty()) write_facts(nullptr);
  });
}

void NodeFiles::set_phase(state_dir::NodePhase phase, Task durable) {
  change([phase](state_dir::SavedIdentity& facts) { facts.phase = phase; }, std::move(durable));
}

void NodeFiles::raise_floor(uint32_t floor, Task raised) {
  if (floor <= durable_floor_) return raised();
  change(
      [floor](state_dir::SavedIdentity& facts) {
        facts.serial_floor = std::max(facts.serial_floor, floor);
      },
      std::move(raised));
}

void NodeFiles::save_addresses(state_dir::KnownNodes addresses, Task tried) {
  if (addresses.nodes == addresses_.nodes) {
    if (tried) tried();
    return;
  }
  addresses_ = std::move(addresses);
  addresses_.boots = context_.host.transport().boots();
  write_addresses(std::move(tried));
}

void NodeFiles::save_boots() {
  std::vector<wire::BootRecord> boots = context_.host.transport().boots();
  if (boots == addresses_.boots) return;
  addresses_.boots = std::move(boots);
  write_addresses(nullptr);
}

void NodeFiles::save_seal(ReplicaId replica, Callback<void(Status)> durable) {
  thread_->post([&fs = context_.env.file_system(), path = seal_path(identity_.state_dir(), replica),
                 done = context_.guard_posted(std::move(durable))]() mutable {
    done(fs.write_file_atomically(path, {}));
  });
}

void NodeFiles::if_sealed(ReplicaId replica, Task act) {
  auto done = context_.guard_posted<Result<bool>>(
      [this, act = std::move(act)](const Result<bool>& found) mutable {
        if (!found) return context_.listener.on_fatal(found.status());
        if (*found) act();
      });
  thread_->post([this, replica, done = std::move(done)]() mutable {
    done(is_sealed(context_.env.file_system(), identity_.state_dir(), replica));
  });
}

void NodeFiles::remove_seal(ReplicaId replica) {
  thread_->post([&fs = context_.env.file_system(),
                 path = seal_path(identity_.state_dir(), replica)] { (void)fs.remove(path); });
}

void NodeFiles::write_addresses(Task tried) {
  auto done =
      context_.guard_posted<Status>([this, tried = std::move(tried)](const Status& status) mutable {
        if (!status) {
          context_.log(raft::LogLevel::kWarn, "addresses not saved: " + status.message());
        }
        if (tried) tried();
      });
  thread_->post(
      [&fs = context_.env.file_system(), path = addresses_path_,
       bytes = state_dir::encode_known_nodes(addresses_),
       done = std::move(done)]() mutable { done(fs.write_file_atomically(path, bytes)); });
}

}  // namespace multiraft::cluster
