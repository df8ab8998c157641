#include "restores.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <utility>

#include "backup/agent/times.h"
#include "route.h"
#include "second_site.h"
#include "tool.h"

namespace multiraft::backup_sim {
namespace {

Site add_site(Scene& scene, const std::string& name) {
  const ClusterId id(100 + scene.clusters.size());
  return {name, &scene.clusters.emplace_back(scene.scheduler, id), nullptr};
}

std::string restore_line(const Location& location, uint64_t at_ms) {
  return "backup restore " + Tool::words_for(location) + " --at " + agent::time_text(at_ms) +
         " --partial --add-users --yes";
}

/// The groups that the command has warned of.
std::set<GroupId> missing_groups(const Tool& tool) {
  std::set<GroupId> groups;
  const std::string list = text_after(tool.output(), "which were unavailable: ", ".");
  for (const auto id : absl::StrSplit(list, ' ', absl::SkipEmpty())) {
    groups.emplace(leading_number(std::string(id)));
  }
  return groups;
}

void check_restored(Scene& scene, const Tool& tool, Demand demand, const AccessDemand& access) {
  demand.ignored_groups = missing_groups(tool);
  demand.ignores_access = true;
  const Contents restored = tool.site().cluster->contents();
  Status compared = compare(scene.cluster(), restored, demand).status();
  if (compared) compared = compare_access(scene.cluster(), restored.access, access);
  if (!compared) return scene.fail(compared.message() + ", in a restore");
  ++scene.outcome.full_restores;
}

/// The command must fail, and leave the cluster of `site` as it is.
void expect_refusal(Scene& scene, const Site& site, const std::string& line) {
  const Cluster& cluster = *site.cluster;
  const size_t writes = cluster.command_revisions().size();
  const size_t restores = cluster.view().restores().size();
  Tool tool(scene, site, "the mistaken command");
  tool.run(line);
  if (tool.has_succeeded() || cluster.command_revisions().size() != writes ||
      cluster.view().restores().size() != restores || !cluster.view().fences().fences.empty()) {
    scene.fail("NOT ASKED: " + site.name + " has accepted " + line + ", which " +
               tool.describe_end());
  }
}

/// A script refreshes a cluster for tests each night, and is written to survive an interruption.
void refresh_twice(Scene& scene, const Site& source) {
  const Site target = add_site(scene, "the cluster for tests");
  for (int night = 1; night <= 2 && scene.pause(20 * kSecond); ++night) {
    const std::string saved =
        Tool::words_for(scene.location_at(absl::StrCat(source.location->url, "-", night)));
    if (Tool(scene, source, "the script").run("backup save " + saved) != Exit::kOk) return;
    const std::string line = "backup restore " + saved + " --continue --add-users --yes";
    if (night == 2) return expect_refusal(scene, target, line);
    Tool tool(scene, target, "the script");
    if (tool.run(line) != Exit::kOk) {
      return scene.fail("REFUSED: the first refresh " + tool.describe_end());
    }
  }
}

}  // namespace

void run_slow_restore(Scene& scene, Judge& judge) {
  const std::optional<uint64_t> at_ms = judge.choose_kept_time(scene.random.chance(0.7));
  if (!at_ms) return;
  const Site target = add_site(scene, "the new cluster");
  const AccessDemand access = judge.access_demand_at(*at_ms);
  std::string line = restore_line(scene.location(), *at_ms);
  // The continued restore must take the same point, although that may have left the period.
  for (bool is_killed = scene.random.chance(0.3);; is_killed = false) {
    Tool tool(scene, target, "the restore");
    tool.read_ns = scene.random_units(0, 0.3);
    uint64_t steps_left = scene.random.between(1, 60);
    tool.around_request = [&](const client::Request&, const client::Response*) {
      if (is_killed && !target.cluster->view().restores().empty() && --steps_left == 0) tool.kill();
    };
    const std::optional<Exit> exit = tool.run(line);
    if (!exit) {
      line += " --continue";
      if (!scene.pause(scene.random_units(0, 3))) return;
      continue;
    }
    const bool is_ambiguous = scene.is_ambiguous(*at_ms);
    if (exit == Exit::kOk) {
      Demand demand = judge.demand_at(*at_ms);
      if (is_ambiguous) demand.earliest = {};
      return check_restored(scene, tool, demand, access);
    }
    const bool has_begun = !target.cluster->view().restores().empty();
    if (!has_begun && (is_ambiguous || judge.has_expired(*at_ms))) return;
    return scene.fail("UNFINISHED: " + line + " " + tool.describe_end());
  }
}

void try_restore(Scene& scene, Judge& judge, uint64_t at_ms) {
  const Site target = add_site(scene, "the new cluster");
  const AccessDemand access = judge.access_demand_at(at_ms);
  Tool tool(scene, target, "the restore");
  if (tool.run(restore_line(scene.location(), at_ms)) != Exit::kOk) return;
  check_restored(scene, tool, judge.demand_near(at_ms), access);
}

void use_wrong_backup(Scene& scene) {
  Site place = add_site(scene, "staging");
  // It has no store, because the target's own store would make a restore fail for that reason.
  place.cluster->write_keys(scene.random);
  place.cluster->change_access(scene.random);
  place.location = &scene.location_at(absl::StrCat("s3://sim/staging-", scene.clusters.size()));
  const SecondSite staging(scene, place, Applications::Pace::kBusy);
  if (!scene.pause(scene.settings.every_ns + kMinute)) return;
  const std::string words = Tool::words_for(*place.location);
  switch (scene.random.below(3)) {
    case 0:
      return expect_refusal(scene, scene.production,
                            "backup restore " + words + " --continue --add-users --yes");
    case 1:
      return expect_refusal(scene, scene.production,
                            "backup rollback " + words + " --at '30s ago' --start '' --yes");
    default:
      return refresh_twice(scene, staging.site);
  }
}

void use_wrong_key(Scene& scene) {
  const Location& location = scene.location();
  if (!location.is_encrypted || location.files.empty()) return;
  const std::string words =
      location.url + (scene.random.chance(0.5) ? " --key-file " + kOtherKeyFile : "");
  const std::vector<std::string> lines = {
      "backup follow " + words, "backup expire " + words + " --keep 1s --allow-short-keep --yes",
      "backup verify " + words, "backup rollback " + words + " --at now --start '' --yes"};
  // The judge notices a file that is written with that key, or removed.
  expect_refusal(scene, scene.production, lines[scene.random.below(lines.size())]);
}

void run_expire(Scene& scene, Judge& judge) {
  const int64_t keep_ns = random_ns(scene.random, kSecond, scene.settings.keep_ns);
  Tool tool(scene, scene.production, "the expiry");
  const int64_t lifetime_ns =
      scene.random.chance(0.3)
          ? random_ns(scene.random, 0, 200 * scene.settings.storage_latency_ns_max)
          : kHour;
  const std::unique_ptr<env::Executor> killer = tool.start_blocking_executor("killer");
  killer->post([&tool, lifetime_ns] {
    if (tool.sleep(lifetime_ns)) tool.kill();
  });
  judge.begin_expiry(keep_ns / kSecond * kSecond);
  const std::optional<Exit> exit =
      tool.run(absl::StrCat("backup expire ", Tool::words_for(scene.location()), " --keep ",
                            keep_ns / kSecond, "s --allow-short-keep --yes"));
  judge.end_expiry();
  // A restore that has just taken its hold makes it stop.
  if (exit && exit != Exit::kOk && exit != Exit::kPrecondition && judge.claimed_ms() != 0) {
    scene.fail("UNFINISHED: the expiry " + tool.describe_end());
  }
}

bool run_verify(Scene& scene) {
  const Machine machine{.may_write_to_storage = scene.random.chance(0.7)};
  Tool tool(scene, scene.production, "verify", machine);
  bool has_reported = false;
  tool.around_request = [&](const client::Request& request, const client::Response* response) {
    has_reported |= request.method == "POST" && response != nullptr && response->status == 200;
  };
  tool.run("backup verify " + Tool::words_for(scene.location()));
  return has_reported;
}

}  // namespace multiraft::backup_sim
