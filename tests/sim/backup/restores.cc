#include "restores.h"

#include <utility>

#include "backup/restore.h"
#include "connection.h"
#include "continuous/catalog.h"
#include "continuous/point_source.h"
#include "continuous/record.h"
#include "continuous/restore_hold.h"
#include "continuous/times.h"
#include "continuous/verify.h"

namespace multiraft::backup_sim {
namespace {

void ignore_text(const std::string& /*text*/) {}

Status restore_into(Scene& scene, Cluster& target, uint64_t at_ms, std::set<GroupId>& missing) {
  const Machine machine;
  Process process(scene.scheduler, machine, scene.random.next());
  const auto storage = open_location(scene.location, process);
  const Result<continuous::Catalog> catalog = continuous::Catalog::load(*storage);
  if (!catalog) return catalog.status();
  const Result<continuous::RestorePlan> plan = catalog->plan(at_ms);
  if (!plan) return plan.status();

  const continuous::RestoreHold hold(process, *storage, *plan, ignore_text);
  const auto slow_storage = open_location(scene.location, process, scene.random_units(0, 0.7));
  const auto source = continuous::PointSource::open(process, *slow_storage, *plan, {},
                                                    kTemporaryDirectory, ignore_text);
  if (!source) return source.status();
  missing = {(*source)->archive().missing.begin(), (*source)->archive().missing.end()};
  backup::Restorer::Options options;
  options.source = source->get();
  options.accepts_partial = true;
  options.progress = ignore_text;
  options.warn = ignore_text;
  return backup::Restorer(*connect(process, target), std::move(options)).run();
}

}  // namespace

void run_slow_restore(Scene& scene, Judge& judge) {
  const std::optional<uint64_t> at_ms = judge.choose_kept_time(scene.random.chance(0.7));
  if (!at_ms) return;
  const std::string subject = "the restore to " + continuous::time_text(*at_ms);
  scene.note(subject + " begins");
  Cluster target(scene.scheduler, ClusterId(78));
  std::set<GroupId> missing;
  const Status restored = restore_into(scene, target, *at_ms, missing);
  if (!target.unknown_request.empty()) {
    return scene.fail("MODEL: the cluster does not know " + target.unknown_request);
  }
  if (!restored) return scene.fail("UNFINISHED: " + subject + " fails: " + restored.message());
  Demand demand = judge.demand_at(*at_ms);
  if (scene.is_ambiguous(*at_ms)) demand.earliest = {};
  demand.ignored_groups = std::move(missing);
  const Result<Moments> compared = compare(scene.cluster, target.contents(), demand);
  if (!compared) return scene.fail(compared.status().message() + ", in " + subject);
  scene.note(subject + " has finished");
  ++scene.outcome.full_restores;
}

bool run_verify(Scene& scene) {
  const Machine machine{.may_write_to_storage = scene.random.chance(0.7)};
  Process process(scene.scheduler, machine, scene.random.next());
  const auto storage = open_location(scene.location, process);
  const Result<continuous::Catalog> catalog = continuous::Catalog::load(*storage);
  const auto problems =
      catalog ? continuous::verify(process, *storage, *catalog, ignore_text) : catalog.status();
  if (!problems) {
    scene.fail("UNFINISHED: verify fails: " + problems.status().message());
    return false;
  }
  const std::string error =
      problems->empty()
          ? ""
          : std::to_string(problems->size()) + " faults; the first: " + problems->front().message();
  scene.note("verify finds " + (error.empty() ? "nothing" : error));
  const bool needs_base = continuous::needs_new_base(*storage, *catalog, *problems);
  const auto identity = continuous::read_identity(*storage);
  if (!identity || !*identity) return false;
  const std::unique_ptr<backup::Clients> clients = connect(process, scene.cluster);
  return !continuous::report_verification(*clients->make(), (*identity)->name, (*identity)->id,
                                          error, needs_base);
}

}  // namespace multiraft::backup_sim
