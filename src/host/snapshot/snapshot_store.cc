#include "host/snapshot/snapshot_store.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"
#include "base/small_limits.h"

namespace multiraft::host {
namespace {

constexpr std::string_view kStatePrefix = "state-";

/// `name` as state_name() makes it; nullopt for any other name.
std::optional<GroupId> group_of_state(std::string_view name) {
  if (!name.starts_with(kStatePrefix)) return std::nullopt;
  name.remove_prefix(kStatePrefix.size());
  uint64_t group = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), group);
  if (error != std::errc() || end == name.data() + name.size() || *end != '-') return std::nullopt;
  return GroupId(group);
}

Status copy_chunks(SnapshotFileReader& from, SnapshotWriter& to) {
  std::string chunk;
  while (true) {
    MR_RETURN_IF_ERROR(from.next(chunk));
    if (chunk.empty()) return Status::ok();
    MR_RETURN_IF_ERROR(to.append(chunk));
  }
}

/// For an in-memory state machine: also writes the chunks to a file, which becomes its saved state.
class SavingWriter final : public SnapshotWriter {
 public:
  SavingWriter(std::unique_ptr<SnapshotFileWriter> file, std::unique_ptr<SnapshotWriter> state)
      : file_(std::move(file)), state_(std::move(state)) {}
  Status append(std::string_view chunk) override {
    MR_RETURN_IF_ERROR(file_->append(chunk));
    return state_->append(chunk);
  }
  Status finish() override {
    MR_RETURN_IF_ERROR(file_->finish());
    return state_->finish();
  }

 private:
  const std::unique_ptr<SnapshotFileWriter> file_;
  const std::unique_ptr<SnapshotWriter> state_;
};

}  // namespace

/// Passes the chunks of one stream to a state machine.
class SnapshotStore::Sink final : public transport::ChunkSink {
 public:
  Sink(SnapshotStore& store, wire::SnapshotHeader header, std::unique_ptr<SnapshotWriter> writer)
      : store_(store), header_(std::move(header)), writer_(std::move(writer)) {}
  ~Sink() override {
    if (!whole_) store_.forget_incoming(header_);
  }

  /// A newer snapshot replaces this one: delete what was written, whatever happens to the stream.
  void abandon() { writer_.reset(); }

  Status append(std::string_view chunk) override {
    MR_RETURN_IF_ERROR(check_current());
    MR_RETURN_IF_ERROR(store_.check_headroom());
    return writer_->append(chunk);
  }
  void finish(Callback<void(Status)> done) override {
    if (Status status = check_current(); !status) return done(std::move(status));
    whole_ = true;
    store_.incoming_[header_.group.value].sink = nullptr;
    auto decided = [&store = store_, header = header_,
                    done = std::move(done)](Status taken) mutable {
      // If it was taken, install_received() cleans up later.
      if (!taken) store.forget_incoming(header);
      done(std::move(taken));
    };
    store_.hooks_.arrived(header_, std::move(writer_),
                          env::posted_to(store_.executor_, std::move(decided)));
  }

 private:
  Status check_current() {
    if (store_.is_current(header_)) return Status::ok();
    MR_COVERAGE("snapshot overtaken by a newer one");
    return {StatusCode::kCancelled, "it was replaced by a newer snapshot of the group"};
  }

  SnapshotStore& store_;
  const wire::SnapshotHeader header_;
  std::unique_ptr<SnapshotWriter> writer_;
  bool whole_ = false;
};

SnapshotStore::SnapshotStore(env::FileSystem& fs, std::string directory, env::Executor& executor,
                             Hooks hooks)
    : fs_(fs), directory_(std::move(directory)), executor_(executor), hooks_(std::move(hooks)) {}

SnapshotStore::~SnapshotStore() = default;

std::string SnapshotStore::state_name(GroupId group, ReplicaId replica) const {
  return std::string(kStatePrefix) + to_string(group) + "-" + to_string(replica);
}

std::string SnapshotStore::state_path(GroupId group, ReplicaId replica) const {
  return directory_ + "/" + state_name(group, replica);
}

Status SnapshotStore::open() {
  MR_RETURN_IF_ERROR(fs_.create_directories(directory_));
  // Once a state is saved its log is compacted, so the directory itself must be durable, too.
  MR_RETURN_IF_ERROR(fs_.sync_directory(directory_of(directory_)));
  return remove_temporary_snapshots(fs_, directory_);
}

Status SnapshotStore::load_state(GroupId group, ReplicaId replica, StateMachine& state_machine,
                                 LogIndex ignored) {
  const std::string path = state_path(group, replica);
  auto exists = fs_.exists(path);
  if (!exists) return exists.status();
  if (!*exists) return Status::ok();
  auto file = SnapshotFileReader::open(fs_, path);
  if (!file) return file.status();
  const SnapshotFileHeader& header = (*file)->header();
  if (header.group != group || header.replica != replica) {
    return {StatusCode::kCorruption, path + ": offset 20: holds the state of replica " +
                                         to_string(header.replica) + " of group " +
                                         to_string(header.group)};
  }
  const raft::Snapshot& position = header.snapshot;
  if (ignored && position.index == ignored) {
    MR_COVERAGE("saved state of an interrupted birth ignored");
    return Status::ok();
  }
  auto writer = state_machine.restore(position.index, position.term);
  if (!writer) return writer.status();
  MR_RETURN_IF_ERROR(copy_chunks(**file, **writer));
  return (*writer)->finish();
}

Status SnapshotStore::retain(const std::vector<std::pair<GroupId, ReplicaId>>& replicas,
                             const std::function<bool(GroupId)>& keeps) {
  std::set<std::string> wanted;
  for (const auto& [group, replica] : replicas) wanted.insert(state_name(group, replica));
  auto names = fs_.list(directory_);
  if (!names) return names.status();
  bool removed = false;
  for (const std::string& name : *names) {
    const std::optional<GroupId> group = group_of_state(name);
    if (!group || wanted.contains(name) || keeps(*group)) continue;
    MR_COVERAGE("saved state of a removed replica removed at start");
    MR_RETURN_IF_ERROR(fs_.remove(directory_ + "/" + name));
    removed = true;
  }
  return removed ? fs_.sync_directory(directory_) : Status::ok();
}

/// The state of an in-memory state machine on its way to its file.
struct SnapshotStore::Saving {
  GroupId group;
  ReplicaId replica;
  raft::Snapshot position;
  std::unique_ptr<SnapshotReader> reader;
  Saved done;
  std::unique_ptr<SnapshotFileWriter> file;  ///< Null before the first chunk.
  uint64_t bytes = 0;

  /// False if that was the last one.
  Result<bool> write_chunk(env::FileSystem& fs, const std::string& path) {
    if (!file) {
      auto created = SnapshotFileWriter::create(fs, path, {group, replica, position});
      if (!created) return created.status();
      file = std::move(*created);
    }
    std::string chunk;
    MR_RETURN_IF_ERROR(reader->next(limits::kSnapshotChunkBytes, chunk));
    bytes += chunk.size();
    MR_RETURN_IF_ERROR(chunk.empty() ? file->finish() : file->append(chunk));
    return !chunk.empty();
  }
};

void SnapshotStore::save_state(GroupId group, ReplicaId replica, const raft::Snapshot& position,
                               std::unique_ptr<SnapshotReader> reader, Saved done) {
  executor_.post(
      [this, saving = std::make_unique<Saving>(Saving{
                 group, replica, position, std::move(reader), std::move(done), {}})]() mutable {
        saves_.push_back(std::move(saving));
        if (saves_.size() == 1) save_chunk();
      });
}

/// Each chunk is a task, so that a large state does not delay the snapshots of other groups.
void SnapshotStore::save_chunk() {
  Saving& first = *saves_.front();
  const Result<bool> more = first.write_chunk(fs_, state_path(first.group, first.replica));
  if (!more || !*more) {
    Saved done = std::move(first.done);
    const uint64_t bytes = first.bytes;
    saves_.pop_front();
    done(more.status(), bytes);
  }
  if (!saves_.empty()) executor_.post([this] { save_chunk(); });
}

bool SnapshotStore::is_saving(GroupId group) const {
  return std::any_of(saves_.begin(), saves_.end(),
                     [&](const auto& saving) { return saving->group == group; });
}

void SnapshotStore::install_received(GroupId group, std::unique_ptr<SnapshotWriter> writer,
                                     Callback<void(Status)> done) {
  executor_.post([this, group, writer = std::move(writer), done = std::move(done)]() mutable {
    // The older state must not replace the received one in the file.
    if (is_saving(group)) return install_received(group, std::move(writer), std::move(done));
    const auto found = incoming_.find(group.value);
    if (found == incoming_.end()) {
      return done(Status(StatusCode::kCancelled, "the replica is gone"));
    }
    const Status status = writer->finish();
    writer.reset();
    forget_incoming(wire::SnapshotHeader(found->second.header));
    done(status);
  });
}

void SnapshotStore::forget(GroupId group, ReplicaId replica) {
  executor_.post([this, group, replica] {
    if (is_saving(group)) return forget(group, replica);  // The file would come back.
    // Durable, or a file that reappears after a power loss would be read in vain at each start. Its
    // name contains the replica id, so no other replica uses it by mistake.
    if (fs_.remove(state_path(group, replica))) sync_later();
    // Drop a snapshot that is arriving or waits to be installed.
    const auto found = incoming_.find(group.value);
    if (found == incoming_.end() || found->second.header.to != replica) return;
    if (found->second.sink) found->second.sink->abandon();
    forget_incoming(wire::SnapshotHeader(found->second.header));
  });
}

void SnapshotStore::sync_later() {
  if (std::exchange(sync_queued_, true)) return;
  executor_.post([this] {
    sync_queued_ = false;
    (void)fs_.sync_directory(directory_);  // Files that reappear are deleted at the next start.
  });
}

// -- Arriving.

bool SnapshotStore::is_current(const wire::SnapshotHeader& header) const {
  auto found = incoming_.find(header.group.value);
  return found != incoming_.end() && found->second.header == header;
}

void SnapshotStore::forget_incoming(const wire::SnapshotHeader& header) {
  if (!is_current(header)) return;
  incoming_.erase(header.group.value);
  next_in_line_later();
}

void SnapshotStore::on_snapshot(NodeId, const wire::SnapshotHeader& header, Answer done) {
  // A newer request for the same group replaces the older one.
  const auto earlier = std::find_if(line_.begin(), line_.end(), [&](const Waiting& waiting) {
    return waiting.header.group == header.group;
  });
  if (earlier != line_.end()) {
    Answer answer = std::move(earlier->done);
    line_.erase(earlier);
    answer(Status(StatusCode::kConflict, "it was replaced by another snapshot of the group"));
  }
  if (has_place(header.group)) return admit(header, std::move(done));
  if (line_.size() >= limit_of("waiting snapshots", limits::kSnapshotStreamsMax)) {
    done(Status(StatusCode::kOverloaded,
                "too many snapshots are already waiting to arrive at this node"));
    return;
  }
  MR_COVERAGE("snapshot waits for its turn to arrive");
  line_.push_back({header, std::move(done)});
}

bool SnapshotStore::has_place(GroupId group) const {
  return incoming_.contains(group.value) ||
         incoming_.size() + asking_ <
             limit_of("snapshots received", limits::kSnapshotsReceivingMax);
}

void SnapshotStore::next_in_line() {
  if (line_.empty() || !has_place(line_.front().header.group)) return;
  Waiting next = std::move(line_.front());
  line_.pop_front();
  admit(next.header, std::move(next.done));
}

void SnapshotStore::next_in_line_later() {
  executor_.post([this] { next_in_line(); });
}

Status SnapshotStore::check(const wire::SnapshotHeader& header) const {
  const auto found = incoming_.find(header.group.value);
  if (found == incoming_.end()) return check_headroom();
  if (!found->second.sink) {
    MR_COVERAGE("snapshot refused while another is installed");
    return {StatusCode::kUnavailable, "another snapshot of the group is being installed"};
  }
  const wire::SnapshotHeader& other = found->second.header;
  if (other.to == header.to &&
      (header.term < other.term ||
       (header.term == other.term && header.snapshot.index < other.snapshot.index))) {
    MR_COVERAGE("older snapshot refused while a newer one arrives");
    return {StatusCode::kConflict, "a newer snapshot of the group is already arriving"};
  }
  return check_headroom();
}

void SnapshotStore::admit(const wire::SnapshotHeader& header, Answer done) {
  const size_t place = incoming_.contains(header.group.value) ? 0 : 1;
  asking_ += place;
  auto admitted = [this, header, place, done = std::move(done)](Result<Destination> where) mutable {
    asking_ -= place;
    auto sink = where ? take(header, std::move(*where)) : where.status();
    const bool refused = !sink;
    done(std::move(sink));
    if (refused) next_in_line_later();
  };
  hooks_.admit(header, env::posted_to(executor_, std::move(admitted)));
}

Result<std::unique_ptr<transport::ChunkSink>> SnapshotStore::take(
    const wire::SnapshotHeader& header, Destination destination) {
  MR_RETURN_IF_ERROR(check(header));
  if (destination.in_memory) {
    const std::string temporary =
        directory_ + "/received-" + to_string(header.group) + "-" + std::to_string(header.stream);
    auto file = SnapshotFileWriter::create(fs_, state_path(header.group, header.to), temporary,
                                           {header.group, header.to, header.snapshot});
    if (!file) return file.status();
    destination.writer =
        std::make_unique<SavingWriter>(std::move(*file), std::move(destination.writer));
  }
  Incoming& incoming = incoming_[header.group.value];
  if (incoming.sink) incoming.sink->abandon();
  auto sink = std::make_unique<Sink>(*this, header, std::move(destination.writer));
  incoming = {header, sink.get()};
  return std::unique_ptr<transport::ChunkSink>(std::move(sink));
}

}  // namespace multiraft::host
