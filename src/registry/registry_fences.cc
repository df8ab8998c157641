// The records of write fences, and the command that changes them.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/limits.h"
#include "base/lost_keys.h"
#include "base/span.h"
#include "base/utf8.h"
#include "registry/fence.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

constexpr uint64_t kFenceTokensPerMs = 1'000;
/// About the year 6400, which leaves room for counting on from there.
constexpr uint64_t kFenceTimeMsMax = uint64_t{1} << 47;
constexpr uint64_t kFenceTokenMax = uint64_t{1} << 62;

bool is_fence_note(std::string_view note) {
  const auto is_control = [](unsigned char c) { return (c < ' ' && c != '\n') || c == 0x7f; };
  return note.size() <= kFenceNoteBytesMax && is_utf8(note) &&
         std::ranges::none_of(note, is_control);
}

bool is_fence_span(const std::string& start, const std::string& end) {
  return start.size() <= limits::kKeyBytesMax && end.size() <= limits::kKeyBytesMax &&
         !Span(start, end).is_empty();
}

RegistryOutcome fence_taken_over() {
  return refuse(RegistryCode::kFenceTakenOver,
                "this command no longer holds the fence: it was lifted, another command has taken "
                "it over, or a range was recovered meanwhile. See multiraftctl fence list");
}

bool is_former_holder(const FenceTable& table, const std::string& holder) {
  return std::ranges::find(table.former_holders, holder) != table.former_holders.end();
}

void retire_holder(FenceTable& table, const std::string& holder) {
  if (holder == kRecoveryHolder) return;
  std::vector<std::string>& former = table.former_holders;
  if (former.size() == kFormerHoldersMax) former.erase(former.begin());
  former.push_back(holder);
}

uint64_t take_fence_token(FenceTable& table, uint64_t now_ms) {
  table.last_token =
      std::max(table.last_token + 1, std::min(now_ms, kFenceTimeMsMax) * kFenceTokensPerMs);
  return table.last_token;
}

void hand_fence_over(FenceTable& table, FenceRecord& fence, std::string holder, uint64_t now_ms) {
  retire_holder(table, fence.holder);
  fence.holder = std::move(holder);
  fence.token = take_fence_token(table, now_ms);
  fence.is_enforced = false;
}

void add_loss_fence(FenceTable& table, std::string start, std::string end, uint64_t lost_ms) {
  const uint64_t token = take_fence_token(table, lost_ms);
  table.fences.push_back(
      {.id = token,
       .token = token,
       .start = std::move(start),
       .end = std::move(end),
       .holder = std::string(kLossHolder),
       .phase = FencePhase::kAll,
       .is_enforced = true,
       .note =
           std::string(kLostKeysText) +
           " Restore a backup from before the loss with "
           "multiraftctl backup restore DIR --start KEY --end KEY, or open them as they are with "
           "multiraftctl fence lift " +
           std::to_string(token) + " --accept-loss",
       .created_ms = lost_ms});
}

RegistryOutcome create_fence(FenceTable& table, const UpdateFence& c,
                             const RestoreRecord* restore) {
  if (const FenceRecord* own = table.held_by(c.holder)) {
    if (own->phase == FencePhase::kLifting) return fence_taken_over();
    if (own->start == c.start && own->end == c.end) return nothing_to_do();
    return conflict("this holder already has a fence around other keys: choose another holder");
  }
  if (is_former_holder(table, c.holder)) return fence_taken_over();
  for (const FenceRecord& other : table.fences) {
    if (!other.overlaps(c.start, c.end)) continue;
    return refuse(RegistryCode::kFenceOverlaps,
                  "the fence " + std::to_string(other.id) +
                      " already covers some of these keys. multiraftctl fence list shows how to "
                      "finish or lift it");
  }
  if (restore != nullptr && restore->covers_keys(c.start, c.end)) {
    return refuse(RegistryCode::kFenceOverlaps, explain(*restore));
  }
  if (table.fences.size() - table.loss_count() == kFencesMax) {
    return exhausted("the cluster has " + std::to_string(kFencesMax) +
                     " fences, its limit: wait for one to end, or see multiraftctl fence list");
  }
  const uint64_t token = take_fence_token(table, c.now_ms);
  table.fences.push_back({.id = token,
                          .token = token,
                          .start = c.start,
                          .end = c.end,
                          .holder = c.holder,
                          .note = c.note.value_or(""),
                          .created_ms = c.now_ms});
  return done();
}

RegistryOutcome change_fence(FenceTable& table, FenceRecord& fence, const UpdateFence& c) {
  const FenceRecord before = fence;
  if (fence.phase == FencePhase::kLifting && c.phase != FencePhase::kLifting) {
    return fence_taken_over();
  }
  if (fence.holder != c.holder) {
    if (fence.holder != c.replaces || is_former_holder(table, c.holder)) return fence_taken_over();
    if (table.held_by(c.holder) != nullptr) {
      return conflict("this holder already has another fence: choose another holder");
    }
    hand_fence_over(table, fence, c.holder, c.now_ms);
  }
  if (c.phase > fence.phase) {
    fence.phase = c.phase;
    fence.is_enforced = false;
  }
  if (c.note) fence.note = *c.note;
  return fence == before ? nothing_to_do() : done();
}

RegistryOutcome update_fences(FenceTable& table, const UpdateFence& c,
                              const RestoreRecord* restore) {
  using Action = UpdateFence::Action;
  if (c.action == Action::kCreate) return create_fence(table, c, restore);
  const auto fence = std::ranges::find(table.fences, c.id, &FenceRecord::id);
  if (fence == table.fences.end()) {
    if (c.action == Action::kRemove) return nothing_to_do();
    return not_found("there is no fence " + std::to_string(c.id) +
                     "; multiraftctl fence list shows them");
  }
  if (fence->is_loss()) {
    if (c.action != Action::kRemove) return refuse(RegistryCode::kFenceTakenOver, fence->note);
    table.fences.erase(fence);
    return done();
  }
  if (c.action == Action::kChange) return change_fence(table, *fence, c);
  if (c.action == Action::kConfirm) {
    if (fence->holder != c.holder) return fence_taken_over();
    if (fence->phase != c.phase || fence->is_enforced) return nothing_to_do();
    fence->is_enforced = true;
    return done();
  }
  if (fence->phase != FencePhase::kLifting) return conflict("the fence has not been lifted");
  retire_holder(table, fence->holder);
  table.fences.erase(fence);
  return done();
}

}  // namespace

const FenceRecord* FenceTable::find(uint64_t id) const {
  const auto found = std::ranges::find(fences, id, &FenceRecord::id);
  return found != fences.end() ? &*found : nullptr;
}

const FenceRecord* FenceTable::held_by(std::string_view holder) const {
  const auto found = std::ranges::find(fences, holder, &FenceRecord::holder);
  return found != fences.end() ? &*found : nullptr;
}

size_t FenceTable::loss_count() const {
  return static_cast<size_t>(std::ranges::count_if(fences, &FenceRecord::is_loss));
}

void FenceTable::close_lost_keys(std::string start, std::string end, uint64_t lost_ms) {
  // The joined fence has the earliest time, so only a backup from before all losses opens it.
  std::erase_if(fences, [&](const FenceRecord& other) {
    const bool touches =
        (other.end.empty() || start <= other.end) && (end.empty() || other.start <= end);
    if (!other.is_loss() || !touches) return false;
    start = std::min(start, other.start);
    if (ends_before(end, other.end)) end = other.end;
    lost_ms = std::min(lost_ms, other.created_ms);
    return true;
  });
  add_loss_fence(*this, std::move(start), std::move(end), lost_ms);
}

void FenceTable::open_lost_keys(const std::string& start, const std::string& end,
                                uint64_t saved_ms) {
  for (const FenceRecord& fence : std::vector<FenceRecord>(fences)) {
    if (!fence.is_loss() || !fence.overlaps(start, end)) continue;
    if (saved_ms != 0 && fence.created_ms <= saved_ms) continue;
    const bool has_left = fence.start < start;
    const bool has_right = ends_before(end, fence.end);
    if (has_left && has_right && loss_count() == kLossFencesMax) continue;
    std::erase(fences, fence);
    if (has_left) add_loss_fence(*this, fence.start, start, fence.created_ms);
    if (has_right) add_loss_fence(*this, end, fence.end, fence.created_ms);
  }
}

bool FenceTable::is_valid() const {
  if (loss_count() > kLossFencesMax || fences.size() - loss_count() > kFencesMax ||
      former_holders.size() > kFormerHoldersMax) {
    return false;
  }
  for (size_t i = 0; i < fences.size(); ++i) {
    const FenceRecord& fence = fences[i];
    if (!is_fence_span(fence.start, fence.end) || !is_feed_name(fence.holder) ||
        !is_fence_note(fence.note) || fence.id == 0 || fence.token < fence.id ||
        fence.token > last_token) {
      return false;
    }
    for (size_t j = 0; j < i; ++j) {
      if (fences[j].id >= fence.id) return false;
      if (fences[j].is_loss() == fence.is_loss() && fences[j].overlaps(fence.start, fence.end)) {
        return false;
      }
    }
  }
  return last_token < kFenceTokenMax && std::ranges::all_of(former_holders, is_feed_name);
}

std::string fault_of(const UpdateFence& update) {
  if (update.action == UpdateFence::Action::kRemove) return {};
  if (!is_feed_name(update.holder)) return "the holder of a fence " + feed_name_rule();
  if (update.holder == kRecoveryHolder || update.holder == kLossHolder) {
    return "this holder is reserved: choose another";
  }
  if (!is_fence_span(update.start, update.end)) {
    return "the end of a fence must be greater than its start, and neither may exceed 4 KiB";
  }
  if (!is_fence_note(update.note.value_or(""))) {
    return "the note of a fence must be UTF-8 of at most " + std::to_string(kFenceNoteBytesMax) +
           " bytes, without control characters other than line feeds";
  }
  return {};
}

RegistryOutcome Registry::run(const UpdateFence& c) {
  if (view_->empty()) return no_cluster();
  if (std::string fault = fault_of(c); !fault.empty()) return invalid(std::move(fault));
  FenceTable table = view_->fences();
  RegistryOutcome outcome = update_fences(table, c, view_->unfinished_restore());
  if (!outcome.changed) return outcome;
  edit().fences_ = std::make_shared<const FenceTable>(std::move(table));
  if (c.action != UpdateFence::Action::kConfirm || c.phase != FencePhase::kWrites) return outcome;
  // The holder waits for a restore point, but need not have the role that can request one.
  BackupTable backups = *view_->backups();
  for (BackupRecord& backup : backups) {
    if (!backup.details.location_id.empty()) ++backup.checks.point_requests;
  }
  edit().backups_ = std::make_shared<const BackupTable>(std::move(backups));
  return outcome;
}

void Registry::close_lost_keys(const std::string& start, const std::string& end, uint64_t lost_ms) {
  FenceTable table = view_->fences();
  table.close_lost_keys(start, end, lost_ms);
  edit().fences_ = std::make_shared<const FenceTable>(std::move(table));
}

void Registry::open_restored_keys(const RestoreRecord& restore) {
  FenceTable table = view_->fences();
  // A backup that this cluster has saved after a loss has the empty range.
  uint64_t saved_ms = restore.source.taken_ms;
  if (restore.source.cluster != view_->cluster()) {
    // Another cluster has had these keys only if this one was restored from it before the loss.
    const auto origin = std::ranges::find_if(view_->restores(), [&](const RestoreRecord& each) {
      return each.is_full() && each.state == RestoreState::kFinished &&
             each.source.cluster == restore.source.cluster;
    });
    if (origin == view_->restores().end()) return;
    saved_ms = origin->started_ms;
  }
  if (restore.is_full()) table.open_lost_keys({}, {}, saved_ms);
  for (const RestoreSpan& span : restore.scope.spans) {
    table.open_lost_keys(span.start, span.end, saved_ms);
  }
  edit().fences_ = std::make_shared<const FenceTable>(std::move(table));
}

void Registry::interrupt_fences(const RegistryCommand& command) {
  if (view_->fences().fences.empty() || !may_lose_writes(command)) return;
  FenceTable table = view_->fences();
  for (FenceRecord& fence : table.fences) {
    if (fence.is_loss()) continue;
    hand_fence_over(table, fence, std::string(kRecoveryHolder), /*now_ms=*/0);
  }
  edit().fences_ = std::make_shared<const FenceTable>(std::move(table));
}

}  // namespace multiraft::registry
