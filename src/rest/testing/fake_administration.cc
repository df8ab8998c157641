#include "rest/testing/fake_administration.h"

#include <utility>

#include "base/range_groups.h"
#include "rest/testing/fake_service.h"

namespace multiraft::rest {
namespace {

std::string text_of(const std::vector<service::MemberPlace>& members) {
  std::string text;
  for (const service::MemberPlace& member : members) {
    text += " " + to_string(member.node);
    text += member.place == service::Place::kVoter     ? "v"
            : member.place == service::Place::kLearner ? "l"
                                                       : "-";
  }
  return text;
}

std::string text_of(const service::CreateGroups& c) {
  std::string text = "create";
  for (const service::NewGroup& group : c.groups) {
    text += " " + to_string(group.group) + ":" + text_of(group.members);
  }
  return text;
}
std::string text_of(const service::DeleteGroup& c) { return "delete " + to_string(c.group); }
std::string text_of(const service::ChangeMembers& c) {
  return "change " + to_string(c.group) + (c.whole ? " whole" : "") + text_of(c.members);
}
std::string text_of(const service::RemoveNode& c) { return "remove node " + to_string(c.node); }
std::string text_of(const service::DrainNode& c) {
  return (c.drain ? "drain " : "undrain ") + to_string(c.node);
}
std::string text_of(const service::CancelOperation& c) {
  return "cancel " + to_string(c.operation);
}
std::string text_of(const registry::UpdateRestore& c) { return "restore " + std::to_string(c.run); }
std::string text_of(const registry::PutFeed& c) { return "put feed " + c.name; }
std::string text_of(const registry::DeleteFeed& c) { return "delete feed " + c.name; }
std::string text_of(const registry::FeedPinned& c) { return "pinned " + std::to_string(c.number); }
std::string text_of(const registry::NoteFeedRestart& /*c*/) { return "feed restart"; }
std::string text_of(const registry::SetFeedConsumer& c) {
  return "consumer of " + std::to_string(c.number);
}
std::string text_of(const registry::ReportBackup& c) { return "report backup " + c.name; }
std::string text_of(const registry::NoteBackupEvent& c) { return "event of backup " + c.name; }
std::string text_of(const registry::DeleteBackup& c) { return "delete backup " + c.name; }
std::string text_of(const registry::BeginEpoch& c) { return "epoch after " + c.previous; }
std::string text_of(const registry::UpdateFence& c) { return "fence of " + c.holder; }
std::string text_of(const registry::NoteFirstWrite& /*c*/) { return "first write"; }
std::string text_of(const service::PutRule& c) { return "put rule " + c.rule.id; }
std::string text_of(const service::DeleteRule& c) { return "delete rule " + c.id; }
std::string text_of(const service::PausePlacement& c) { return c.paused ? "pause" : "resume"; }
std::string text_of(const service::MergeRanges& c) { return "merge " + to_string(c.left); }
std::string text_of(const service::KeepBorders& c) {
  return "keep " + std::to_string(c.keys.size()) + " borders for " + std::to_string(c.seconds);
}
std::string text_of(const service::PutUser& c) { return "put user " + c.name; }
std::string text_of(const service::DeleteUser& c) { return "delete user " + c.name; }
std::string text_of(const service::AddToken& c) { return "add token of " + c.user; }
std::string text_of(const service::ChangeStore& c) { return "change store " + to_string(c.group); }
std::string text_of(const service::RevokeKey& c) { return "revoke " + c.revocation.fingerprint; }
std::string text_of(const service::ReinstateKey& c) { return "reinstate " + c.fingerprint; }
std::string text_of(const service::RevokeToken& c) { return "revoke token of " + c.user; }
std::string text_of(const service::MoveReplica& c) {
  return "move " + to_string(c.group) + " " + to_string(c.from) + ">" + to_string(c.to);
}

}  // namespace

template <class T>
void FakeAdministration::answer(std::string call, Callback<void(service::Reply<T>)> done, T value) {
  cluster_.run(executor_, std::move(call),
               [this, value = std::move(value), done = std::move(done)]() mutable {
                 if (std::optional<service::Error> error = cluster_.error()) {
                   return done({std::move(*error), {}});
                 }
                 done({std::move(value), {}});
               });
}

void FakeAdministration::change(const Caller&, service::Change change,
                                const service::ChangeOptions& options,
                                Callback<void(service::Reply<service::ChangeAnswer>)> done) {
  std::string call = std::visit([](const auto& c) { return text_of(c); }, change);
  call += " wait " + std::to_string(options.wait_ns / env::kSecond);
  if (options.force) call += " force";
  answer(std::move(call), std::move(done), cluster_.change_answer());
}

void FakeAdministration::list_operations(
    service::OperationId from, size_t limit,
    Callback<void(service::Reply<service::OperationPage>)> done) {
  service::OperationPage page;
  for (const auto& operation : cluster_.operations()) {
    if (operation->id < from) continue;
    page.more = page.operations.size() == limit;
    if (page.more) break;
    page.operations.push_back(operation);
  }
  answer("operations", std::move(done), std::move(page));
}

void FakeAdministration::operation(service::OperationId id, int64_t wait_ns,
                                   Callback<void(service::Reply<service::OperationPage>)> done) {
  service::OperationPage page;
  for (const auto& operation : cluster_.operations()) {
    if (operation->id == id) page.operations.push_back(operation);
  }
  answer("operation " + to_string(id) + " wait " + std::to_string(wait_ns / env::kSecond),
         std::move(done), std::move(page));
}

void FakeAdministration::list_backups(
    Callback<void(service::Reply<std::vector<service::BackupHealth>>)> done) {
  std::vector<service::BackupHealth> backups = {{{"nightly", "/backups", "", 1, 2'000, 1'000}, 7}};
  answer("backups", std::move(done), std::move(backups));
}

void FakeAdministration::health(Callback<void(const service::Health&)> done) {
  service::Health health;
  health.problems.push_back({"nodes_dead", "dead nodes: 3", "Remove it", "node remove 3"});
  health.groups.total = 5;
  done(health);
}

void FakeAdministration::check_stop(service::StopRequest request,
                                    Callback<void(service::Reply<service::StopVerdict>)> done) {
  service::StopVerdict verdict;
  (request.allow_small_groups ? verdict.warnings : verdict.reasons).emplace_back("a small group");
  done({std::move(verdict)});
}

service::ReadinessCheck FakeAdministration::voters_caught_up() {
  return {"caught_up", false, "a voter is behind"};
}

std::vector<env::KeptEvent> FakeAdministration::events(uint64_t after, size_t limit) const {
  return cluster_.events.after(after, limit);
}

std::unique_ptr<service::EventWatch> FakeAdministration::watch_events(uint64_t after, Task wake) {
  return std::make_unique<service::EventWatch>(cluster_.events, worker_, env_.clock(), after,
                                               std::move(wake));
}

void FakeAdministration::take_snapshot(
    const Caller&, GroupId group, Callback<void(service::Reply<service::SnapshotAnswer>)> done) {
  answer("snapshot " + to_string(group), std::move(done), service::SnapshotAnswer{LogIndex(77)});
}

void FakeAdministration::recover(const Caller&, service::RecoveryRequest request,
                                 Callback<void(service::Reply<service::RecoveryAnswer>)> done) {
  std::string call = request.dry_run ? "plan recovery without" : "recover without";
  for (const NodeId node : request.lost) call += " " + to_string(node);
  service::RecoveryAnswer recovered;
  recovered.plan.groups = {
      {GroupId(7), ReplicaId::make(NodeId(1), 4), Term(3), LogIndex(20), request.lost}};
  recovered.plan.gone = {GroupId(9)};
  recovered.led = {GroupId(7)};
  answer(std::move(call), std::move(done), std::move(recovered));
}

void FakeAdministration::rebuild_registry(
    const Caller&, bool dry_run, Callback<void(service::Reply<service::RebuildAnswer>)> done) {
  service::RebuildAnswer found;
  found.plan.groups = {
      {GroupId(kFirstRangeGroup), {ReplicaId::make(NodeId(1), 4)}, {}, 2, "a", ""}};
  found.plan.holes = {{"", "a"}};
  found.silent = {NodeId(3)};
  answer(dry_run ? "plan registry" : "rebuild registry", std::move(done), std::move(found));
}

void FakeAdministration::backup(const Caller&, GroupId group, service::KeptView, Task,
                                Callback<void(service::Reply<service::BackupAnswer>)> done) {
  cluster_.run(executor_, "backup " + to_string(group), [done = std::move(done)]() mutable {
    done({service::Error{StatusCode::kOverloaded, "too many at once", {}}, {}});
  });
}

}  // namespace multiraft::rest
