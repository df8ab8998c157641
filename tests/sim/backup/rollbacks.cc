#include "rollbacks.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "applications.h"
#include "backup/agent/times.h"

namespace multiraft::backup_sim {
namespace {

constexpr std::string_view kUndoIntroduction = "to undo this rollback, run: multiraftctl ";
/// Without faults. An agent sees a request for a point within five seconds.
constexpr int64_t kFenceNsMax = 10 * kSecond;
constexpr int64_t kRollbackNsMax = 15 * kSecond;
/// Each limit grows by the time of so many calls of the storage.
constexpr int64_t kStorageCallsMax = 300;
constexpr int64_t kResolutionNsMax = 90 * kMinute;

std::string choose_prefix(Prng& random) {
  // The keys of h/ are in two ranges.
  constexpr std::array kPrefixes = {"h/", "h/", "h/", "a/", ""};
  return kPrefixes[random.below(kPrefixes.size())];
}

std::string text_of(const Rows& values) {
  return "{" + absl::StrJoin(values, " ", absl::PairFormatter("=")) + "}";
}

/// The rollbacks that a note has in backticks: the one that finishes, and the one that undoes.
std::vector<std::string> commands_in(const std::string& note) {
  constexpr std::string_view kProgram = "multiraftctl ";
  std::vector<std::string> commands;
  const std::vector<std::string> parts = absl::StrSplit(note, '`');
  for (const std::string& part : parts) {
    if (part.starts_with("multiraftctl backup "))
      commands.emplace_back(part.substr(kProgram.size()));
  }
  return commands;
}

/// Empty if the note has none.
std::string undo_in(const std::string& note) {
  const std::vector<std::string> commands = commands_in(note);
  return commands.size() > 1 ? commands[1] : "";
}

}  // namespace

Rollback::Rollback(Scene& scene, Judge& judge, uint64_t at_ms)
    : scene_(scene),
      judge_(judge),
      cluster_(scene.cluster()),
      at_ms_(at_ms),
      prefix_(choose_prefix(scene.random)),
      span_(KeySpan::with_prefix(prefix_)),
      earlier_writes_(cluster_.command_revisions().size()) {
  const Demand demand = judge.demand_near(at_ms);
  for (uint64_t revision = cluster_.keys().number_at(demand.earliest.keys_ns - 1);
       revision <= cluster_.keys().number_at(demand.latest_ns); ++revision) {
    wanted_.push_back(values_at(revision));
  }
}

std::string Rollback::command_line() const {
  return absl::StrCat("backup rollback ", Tool::words_for(scene_.location()), " --at ",
                      agent::time_text(at_ms_),
                      prefix_.empty() ? " --start ''" : " --prefix " + prefix_,
                      std::ranges::count(wanted_, Rows()) > 0 ? " --allow-empty" : "");
}

void Rollback::run(bool must_succeed) {
  const Applications busy(scene_, scene_.production, Applications::Pace::kBusy);
  const int64_t began_ns = scene_.now_ns();
  Tool tool(scene_, scene_.production, "the rollback");
  tool.around_request = [this](const client::Request&, const client::Response*) {
    if (!fenced_ns_ && fence() != nullptr) fenced_ns_ = scene_.now_ns();
  };
  const bool has_succeeded = run_and_judge(tool, command_line(), wanted_);
  if (must_succeed) check_progress(tool, began_ns);
  resolve_fence();
  const std::string undo_line = text_after(tool.output(), kUndoIntroduction, "\n");
  if (has_succeeded && !undo_line.empty() && scene_.random.chance(0.3)) undo(undo_line);
}

void Rollback::run_interrupted() {
  const Applications busy(scene_, scene_.production, Applications::Pace::kBusy);
  Tool tool(scene_, scene_.production, "the interrupted rollback");
  // Most requests only wait for the restore point, so the count may also begin at a later phase.
  const uint64_t first_phase = scene_.random.below(3);
  uint64_t steps_left = scene_.random.between(1, 10);
  bool is_interrupted = false;
  if (scene_.random.chance(0.5)) cluster_.writes_until_failure = scene_.random.between(1, 2);
  tool.around_request = [&](const client::Request&, const client::Response*) {
    const uint64_t phase = fence() == nullptr ? 0 : 1 + static_cast<uint64_t>(fence()->phase);
    if (phase < first_phase || is_interrupted || --steps_left > 0) return;
    is_interrupted = true;
    scene_.scheduler.wake(&tool);
    const uint64_t signal = scene_.random.below(3);
    scene_.note(absl::StrCat("FAULT the rollback gets ",
                             std::array{"SIGKILL", "SIGTERM", "SIGSTOP"}[signal]));
    if (signal == 0) tool.kill();
    if (signal == 1) tool.terminate();
    if (signal == 2) tool.suspend(scene_.random_units(1, 3));
  };
  bool has_ended = false;
  scene_.scheduler.spawn(nullptr, [&] {
    tool.run(command_line() + " --yes");
    has_ended = true;
    scene_.scheduler.wake(&tool);
  });
  while (!is_interrupted && !has_ended) scene_.scheduler.wait(&tool);
  scene_.pause(random_ns(scene_.random, 10 * kSecond, kMinute));
  cluster_.writes_until_failure.reset();
  if (fence() == nullptr) check_not_half_done();
  const bool was_fenced = fence() != nullptr;
  resolve_fence();
  const size_t writes = cluster_.command_revisions().size();
  while (!has_ended) scene_.scheduler.wait(&tool);
  if (was_fenced && cluster_.command_revisions().size() != writes) {
    scene_.fail("WRONG: a rollback has written after it had lost its fence");
  }
  // A command that was suspended before its fence has done all of its work only now.
  if (!was_fenced && fence() == nullptr) check_not_half_done();
  resolve_fence();
}

bool Rollback::run_and_judge(Tool& tool, const std::string& line, const States& wanted) {
  const uint64_t began_revision = cluster_.keys().last_number();
  const size_t earlier_writes = cluster_.command_revisions().size();
  if (scene_.random.chance(0.4)) {
    tool.on_question = [&] {
      thinking_ns_ = random_ns(scene_.random, kSecond, 40 * kSecond);
      return tool.sleep(thinking_ns_).is_ok();
    };
  }
  const std::string note = fence() == nullptr ? "" : fence()->note;
  if (tool.run(tool.on_question ? line : line + " --yes") != Exit::kOk) {
    if (fence() == nullptr) check_not_half_done();
    return false;
  }
  ++scene_.outcome.rollbacks;
  if (fence() != nullptr) scene_.fail("STUCK: a fence remains after " + line);
  check_state(line, wanted, began_revision);
  if (tool.on_question) check_plan(tool, earlier_writes);
  const std::string noted = undo_in(note);
  check_removed_writes(noted.empty() ? text_after(tool.output(), kUndoIntroduction, "\n") : noted);
  return true;
}

void Rollback::check_state(const std::string& line, const States& wanted, uint64_t began_revision) {
  const std::vector<uint64_t> own = own_revisions();
  // The applications continue as soon as the fence is lifted.
  const bool has_written = !own.empty() && own.back() > began_revision;
  const uint64_t first = has_written ? own.back() : began_revision;
  const uint64_t last = has_written ? first : cluster_.keys().last_number();
  for (uint64_t revision = first; revision <= last; ++revision) {
    if (std::ranges::count(wanted, values_at(revision)) > 0) return;
  }
  scene_.fail("NOT ASKED: the keys are " + text_of(values_at(last)) + " instead of " +
              text_of(wanted.back()) + " after " + line);
}

void Rollback::check_plan(const Tool& tool, size_t earlier_writes) {
  const std::vector<uint64_t>& revisions = cluster_.command_revisions();
  if (revisions.size() == earlier_writes) return;
  const Rows before = values_at(revisions[earlier_writes] - 1);
  const Rows after = values_at(revisions.back());
  size_t created = 0;
  size_t overwritten = 0;
  for (const auto& [key, value] : after) {
    created += before.contains(key) ? 0 : 1;
    overwritten += before.contains(key) && before.at(key) != value ? 1 : 0;
  }
  const std::string done =
      absl::StrCat("create ", created, ", overwrite ", overwritten, " and delete ",
                   before.size() + created - after.size(), " ");
  if (!tool.has_printed(done)) scene_.fail("NOT ASKED: the plan did not say " + done + "keys");
}

void Rollback::check_removed_writes(const std::string& undo_line) {
  const std::vector<uint64_t> own = own_revisions();
  if (own.empty()) return;
  // A rollback that only creates keys needs no undo.
  const Result<Rows> saved = undo_line.empty() ? Rows() : judge_.keys_read_by(undo_line);
  if (!saved) {
    return scene_.fail("REMOVED: the rollback cannot be undone with \"" + undo_line +
                       "\": " + saved.status().message());
  }
  const Rows restorable = values_in(*saved, span_);
  std::set<std::string> written;
  for (const uint64_t revision : own) {
    const Rows after = values_at(revision);
    const Rows before = values_at(revision - 1);
    for (const auto& [key, value] : before) {
      const bool stays = after.contains(key) && after.at(key) == value;
      const bool is_saved = restorable.contains(key) && restorable.at(key) == value;
      if (stays || is_saved || written.contains(key + value)) continue;
      return scene_.fail(
          absl::StrCat("REMOVED: ", key, "=", value, " is not in \"", undo_line, "\""));
    }
    for (const auto& [key, value] : after) {
      if (!before.contains(key) || before.at(key) != value) written.insert(key + value);
    }
  }
}

void Rollback::check_not_half_done() {
  const std::vector<uint64_t> own = own_revisions();
  if (own.empty()) return;
  const Rows left = values_at(own.back());
  if (left == values_before_changes() || std::ranges::count(wanted_, left) > 0) return;
  scene_.fail("NOT ASKED: a rollback has left " + text_of(left) + " without a fence");
}

void Rollback::check_progress(const Tool& tool, int64_t began_ns) {
  if (!tool.has_succeeded()) return scene_.fail("REFUSED: the rollback " + tool.describe_end());
  const int64_t extra_ns = thinking_ns_ + kStorageCallsMax * scene_.settings.storage_latency_ns_max;
  const int64_t now_ns = scene_.now_ns();
  const int64_t fenced_for_ns = now_ns - fenced_ns_.value_or(now_ns);
  if (now_ns - began_ns <= kRollbackNsMax + extra_ns && fenced_for_ns <= kFenceNsMax + extra_ns)
    return;
  scene_.fail("SLOW: the rollback has taken " + elapsed_text(now_ns - began_ns) +
              ", and its fence has stood for " + elapsed_text(fenced_for_ns));
}

void Rollback::resolve_fence() {
  const int64_t deadline_ns = scene_.now_ns() + kResolutionNsMax;
  const bool is_undisturbed = scene_.settings.schedule.lanes.size() == 1;
  while (fence() != nullptr && scene_.pause(random_ns(scene_.random, kSecond, 30 * kSecond))) {
    if (scene_.now_ns() > deadline_ns) return scene_.fail("STUCK: the fence cannot be removed");
    if (fence() == nullptr) return;
    const registry::FenceRecord found = *fence();
    const std::vector<std::string> commands = commands_in(found.note);
    const bool is_changing = found.phase == registry::FencePhase::kAll;
    if (is_changing && commands.empty()) {
      return scene_.fail("STUCK: the fence does not say how to finish: " + found.note);
    }
    if (!is_changing || scene_.random.chance(0.2)) {
      lift(found);
      continue;
    }
    const bool undoes = commands.size() > 1 && scene_.random.chance(0.4);
    Tool tool(scene_, scene_.production, undoes ? "the undo" : "the continued rollback");
    if (!run_and_judge(tool, commands[undoes ? 1 : 0],
                       undoes ? States{values_before_changes()} : wanted_) &&
        is_undisturbed) {
      scene_.fail("REFUSED: the command of the fence " + tool.describe_end());
    }
  }
}

/// Keys that may be half changed must stay fenced unless the operator accepts that.
void Rollback::lift(const registry::FenceRecord& fence) {
  const bool accepts_half = fence.phase == registry::FencePhase::kAll && scene_.random.chance(0.5);
  Tool tool(scene_, scene_.production, "the lifting");
  tool.run(absl::StrCat("fence lift ", fence.id, accepts_half ? " --half-applied" : ""));
  if (tool.has_succeeded() && this->fence() != nullptr) {
    return scene_.fail("STUCK: the fence remains after it was lifted");
  }
  if (this->fence() != nullptr && this->fence()->phase != registry::FencePhase::kLifting) return;
  if (!accepts_half) return check_not_half_done();
  const std::vector<uint64_t> own = own_revisions();
  if (!own.empty()) wanted_.push_back(values_at(own.back()));
  check_removed_writes(undo_in(fence.note));
}

void Rollback::undo(const std::string& undo_line) {
  wanted_ = {values_before_changes()};
  earlier_writes_ = cluster_.command_revisions().size();
  if (!scene_.pause(random_ns(scene_.random, 0, 20 * kSecond))) return;
  Tool tool(scene_, scene_.production, "the undo");
  if (!run_and_judge(tool, undo_line, wanted_) && scene_.settings.schedule.lanes.size() == 1) {
    scene_.fail("REFUSED: the undo " + tool.describe_end());
  }
  resolve_fence();
}

const registry::FenceRecord* Rollback::fence() const {
  const std::vector<registry::FenceRecord>& fences = cluster_.view().fences().fences;
  return fences.empty() ? nullptr : &fences.front();
}

std::vector<uint64_t> Rollback::own_revisions() const {
  const std::vector<uint64_t>& all = cluster_.command_revisions();
  return {all.begin() + static_cast<std::ptrdiff_t>(earlier_writes_), all.end()};
}

Rows Rollback::values_before_changes() const {
  const std::vector<uint64_t> own = own_revisions();
  return values_at(own.empty() ? cluster_.keys().last_number() : own.front() - 1);
}

}  // namespace multiraft::backup_sim
