#include "kv/idempotency_keeper.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "kv/applier.h"
#include "kv/row_keys.h"
#include "kv/stored_value.h"

namespace multiraft::kv {
namespace {

using Response = std::optional<ApplyResult>;

Response response_of(ResultCode code) { return ApplyResult{static_cast<uint64_t>(code), {}}; }

std::string horizon_row(std::string_view start) { return idempotency_row(start, kHorizonToken); }

/// `index` is null for a mark, which is never inline.
Result<std::optional<StoredValue>> find_row(std::string_view key, RowStore& rows,
                                            IdempotencyIndex* index = nullptr) {
  Result<std::string_view> row = std::string_view();
  if (index != nullptr) row = index->find_inline(key);
  if (row && row->empty()) row = rows.find(Space::kIdempotency, key);
  if (!row) return row.status();
  if (row->empty()) return std::optional<StoredValue>();
  std::optional<StoredValue> stored = decode_stored(*row);
  if (!stored) return damaged_idempotency_row();
  return stored;
}

Result<std::optional<Horizon>> read_horizon(std::string_view start, RowStore& rows) {
  const Result<std::optional<StoredValue>> stored = find_row(horizon_row(start), rows);
  if (!stored) return stored.status();
  return *stored ? Horizon::decode((*stored)->value) : std::nullopt;
}

/// A deletion of keys in several ranges has one part in each. A retry may meet other boundaries, so
/// each part is stored with the fingerprint of the whole request and with the key where it ended.
/// The retry continues from there, and so follows the parts of the first attempt.
bool is_part_of_deletion(const CommandView& command) {
  return command.kind == CommandKind::kDeleteRange && command.stamp &&
         command.stamp->fingerprint != 0;
}

void attach_end(std::string_view end, Outcome& outcome) {
  outcome.results.assign(1, {.value = SharedBytes::copy_of(end)});
}

size_t value_bytes_of(const Outcome& outcome) {
  size_t bytes = 0;
  for (const OperationResult& result : outcome.results) bytes += result.value.size();
  return bytes;
}

uint64_t whole_fingerprint(const KeyedRequest& request) {
  const std::optional<Stamp>& stamp = request.command.stamp;
  return stamp && stamp->fingerprint != 0 ? stamp->fingerprint : request.fingerprint;
}

}  // namespace

// -- Loading.

Status IdempotencyKeeper::load_horizon(const RangeDescriptor& descriptor, RowStore& rows) {
  if (has_read_horizon_) return Status::ok();
  const Result<std::optional<Horizon>> stored = read_horizon(descriptor.start, rows);
  if (!stored) return stored.status();
  horizon_ = stored_horizon_ = *stored;
  has_read_horizon_ = true;
  return Status::ok();
}

Status IdempotencyKeeper::load(const RangeDescriptor& descriptor, RowStore& rows) {
  const Result<IdempotencyIndex*> index = rows.idempotency_index();
  if (!index) return index.status();
  index_ = *index;
  return load_horizon(descriptor, rows);
}

void IdempotencyKeeper::store_horizon(const RangeDescriptor& descriptor, Revision revision,
                                      RowStore& rows) {
  if (horizon_ == stored_horizon_) return;
  rows.put(Space::kIdempotency, horizon_row(descriptor.start), ValueHead(revision),
           horizon_->encode());
  stored_horizon_ = horizon_;
}

// -- Recognizing a retry.

Result<Response> IdempotencyKeeper::find_response(const KeyedRequest& request, RowStore& rows) {
  const CommandView& command = request.command;
  const std::string_view token = command.options.token;
  // The library accepts any bytes as a key, and these could replace the mark or the horizon.
  const bool has_mark = static_cast<bool>(index_->totals().merged_at);
  if ((has_mark && token == kMergeMarkToken) || (horizon_ && token == kHorizonToken)) {
    return response_of(ResultCode::kOtherRequest);
  }
  const Result<std::optional<RememberedRequest>> newest = index_->find(token);
  if (!newest) return newest.status();
  if (!*newest) return Response();
  // Two ranges that have merged may both have known the token, for different keys.
  Result<std::optional<StoredValue>> stored =
      find_row(idempotency_row(request.key, token), rows, index_);
  const bool has_other_key = stored && !*stored;
  if (has_other_key) stored = find_row((*newest)->row, rows, index_);
  if (!stored) return stored.status();
  std::optional<Execution> former = *stored ? decode_execution((*stored)->value) : std::nullopt;
  if (!former) return damaged_idempotency_row();
  if (former->fingerprint != whole_fingerprint(request)) {
    // Without a stamp, a part of a deletion is stored with its own fingerprint.
    if (former->fingerprint == request.fingerprint) return Response(std::move(former->answer));
    return response_of(ResultCode::kOtherRequest);
  }
  if (!is_part_of_deletion(command)) return Response(std::move(former->answer));
  if (has_other_key) return Response();
  Result<Outcome> outcome = decode_outcome(former->answer, LogIndex());
  if (!outcome) return damaged_idempotency_row();
  // If the response names no end, one range has executed the whole request without a stamp.
  if (outcome->results.empty()) attach_end({}, *outcome);
  return Response(encode_outcome(*outcome, LogIndex()));
}

Result<std::optional<Outcome>> IdempotencyKeeper::find_newest_part(const KeyedRequest& request,
                                                                   RowStore& rows) {
  const Result<std::optional<RememberedRequest>> newest =
      index_->find(request.command.options.token);
  if (!newest) return newest.status();
  if (!*newest) return std::optional<Outcome>();
  const bool is_inherited = (*newest)->is_inherited;
  const Result<std::optional<StoredValue>> stored = find_row((*newest)->row, rows, index_);
  if (!stored) return stored.status();
  const std::optional<Execution> part = *stored ? decode_execution((*stored)->value) : std::nullopt;
  if (!part) return damaged_idempotency_row();
  if (part->fingerprint != whole_fingerprint(request)) return std::optional<Outcome>();
  Result<Outcome> outcome = decode_outcome(part->answer, LogIndex());
  if (!outcome) return damaged_idempotency_row();
  if (outcome->results.empty()) return std::optional<Outcome>();
  const std::string_view end = outcome->results.front().value;
  // The other range of a merge may have executed the next part, and forgotten it.
  const bool is_next = end == request.command.key && !is_inherited;
  const bool tells = end.empty() || end > request.command.key || is_next;
  return tells ? std::optional(std::move(*outcome)) : std::nullopt;
}

Result<Response> IdempotencyKeeper::recall(const KeyedRequest& request, RowStore& rows) {
  MR_RETURN_IF_ERROR(load(request.descriptor, rows));
  const CommandView& command = request.command;
  if (is_part_of_deletion(command) && command.stamp->resumes) {
    // A part is sent only when the one before it has ended, so all keys before the end of the
    // newest part are done. The part that begins there is new, whatever the horizon says, because
    // the group would forget it only after the newest one.
    const Result<std::optional<Outcome>> newest = find_newest_part(request, rows);
    if (!newest) return newest.status();
    if (*newest) {
      const std::string_view end = (*newest)->results.front().value;
      if (!end.empty() && end == command.key) return Response();
      MR_COVERAGE("kv: a deletion skips the parts that are done");
      return Response(encode_outcome(**newest, LogIndex()));
    }
  }
  Result<Response> response = find_response(request, rows);
  if (!response || *response || !command.stamp) return response;
  const Horizon horizon = horizon_.value_or(Horizon());
  if (!horizon.admits(command.stamp->first_attempt, command.time)) {
    MR_COVERAGE("kv: a request may have been forgotten");
    const Outcome refusal{.code = ResultCode::kForgotten,
                          .revision = Revision(horizon.fresh_time(command.time).value)};
    return Response(encode_outcome(refusal, request.index));
  }
  return command.stamp->only_looks_up ? response_of(ResultCode::kEnded) : Response();
}

Result<Response> IdempotencyKeeper::begin(const KeyedRequest& request, RowStore& rows) {
  MR_RETURN_IF_ERROR(load(request.descriptor, rows));
  const WallTime now = request.command.time;
  if (!horizon_ && request.command.stamp) {
    // Most of what the group has forgotten so far was older than what it remembers. No stamp from
    // that time exists, unless a client has sent its own clock's time to a node that ignored it.
    horizon_.emplace();
    if (!index_->empty()) horizon_->forget(index_->oldest().time, now);
  }
  if (horizon_) horizon_->notice_clock(now);
  if (request.command.stamp && request.command.stamp->sweeps) return sweep(request, rows);
  const size_t overdue_max = horizon_ ? limits::kIdempotencyKeysMax : SIZE_MAX;
  for (size_t i = 0; i < overdue_max && index_->overdue(now); ++i) {
    MR_RETURN_IF_ERROR(drop_oldest(request, rows));
  }
  store_horizon(request.descriptor, request.revision(), rows);
  return recall(request, rows);
}

// -- Remembering and forgetting.

Result<Response> IdempotencyKeeper::sweep(const KeyedRequest& request, RowStore& rows) {
  const WallTime now = request.command.time;
  const Stamp& stamp = *request.command.stamp;
  const auto has_more = [&] { return index_->overdue(now) || index_->has_surplus(now, stamp); };
  const size_t swept_max = limit_of("swept idempotency keys", 1'000);
  for (size_t i = 0; i < swept_max && has_more(); ++i) {
    // No writes may follow, so the engine has to free this space on its own.
    const RememberedRequest oldest = index_->oldest();
    rows.count_erased(oldest.row.size() + oldest.answer_bytes);
    MR_RETURN_IF_ERROR(drop_oldest(request, rows));
  }
  store_horizon(request.descriptor, request.revision(), rows);
  return response_of(has_more() ? ResultCode::kApplied : ResultCode::kEnded);
}

Status IdempotencyKeeper::drop_oldest(const KeyedRequest& request, RowStore& rows) {
  const RememberedRequest oldest = index_->oldest();
  if (horizon_) horizon_->forget(oldest.time, request.command.time);
  if (index_->may_oldest_have_row())
    rows.erase(Space::kIdempotency, oldest.row, request.revision());
  return index_->drop_oldest();
}

Status IdempotencyKeeper::make_room(const KeyedRequest& request, size_t answer_bytes,
                                    RowStore& rows) {
  if (!horizon_) {
    while (index_->displaced_by(answer_bytes)) MR_RETURN_IF_ERROR(drop_oldest(request, rows));
    return Status::ok();
  }
  const CommandView& command = request.command;
  const Stamp stamp = command.stamp.value_or(Stamp());
  for (size_t i = 0; i < IdempotencyIndex::kDisplacedPerCommandMax; ++i) {
    if (!index_->has_too_many(command.time, stamp)) break;
    MR_RETURN_IF_ERROR(drop_oldest(request, rows));
  }
  while (index_->has_too_many_results(answer_bytes)) {
    MR_COVERAGE("kv: the results of a response are dropped");
    const Result<RememberedRequest> large = index_->oldest_large();
    if (!large) return large.status();
    const Execution rest = large->without_results();
    rows.put(Space::kIdempotency, large->row, ValueHead(large->revision), encode_execution(rest));
    MR_RETURN_IF_ERROR(index_->shrink_oldest_large(static_cast<uint32_t>(rest.answer.data.size())));
  }
  store_horizon(request.descriptor, request.revision(), rows);
  return Status::ok();
}

Status IdempotencyKeeper::remember(const KeyedRequest& request, Outcome outcome, RowStore& rows) {
  const CommandView& command = request.command;
  outcome.replayed = true;
  if (is_part_of_deletion(command)) {
    if (outcome.results.empty()) attach_end(command.end, outcome);
  } else if (horizon_) {
    const Result<bool> is_flooded = index_->is_flooded(value_bytes_of(outcome), command.time);
    if (!is_flooded) return is_flooded.status();
    if (*is_flooded) {
      MR_COVERAGE("kv: the results of a response are not stored");
      outcome = {ResultCode::kResponseDropped, true, outcome.revision, outcome.succeeded};
    }
  }
  // The horizon must reach the time of the stamp when this request is forgotten.
  const WallTime time = std::max(command.time, command.stamp.value_or(Stamp()).first_attempt);
  const Execution execution{time, whole_fingerprint(request),
                            encode_outcome(outcome, request.index)};
  MR_RETURN_IF_ERROR(make_room(request, execution.answer.data.size(), rows));
  const std::string row = idempotency_row(request.key, command.options.token);
  const RememberedRequest remembered =
      RememberedRequest::of(row, command.options.token.size(), request.revision(), execution);
  const Result<bool> is_inline = index_->add_inline(remembered, execution);
  if (!is_inline || *is_inline) return is_inline.status();
  rows.put(Space::kIdempotency, row, ValueHead(request.revision()), encode_execution(execution));
  return index_->add(remembered);
}

Result<bool> IdempotencyKeeper::admit_load(const CommandView& command,
                                           const RangeDescriptor& descriptor, Revision revision,
                                           RowStore& rows) {
  // A range that has not claimed its keys yet has no place for the row.
  if (descriptor.is_unclaimed()) return true;
  MR_RETURN_IF_ERROR(load_horizon(descriptor, rows));
  if (!horizon_) horizon_.emplace();
  if (command.load.floor < horizon_->loaded_floor()) return false;
  horizon_->note_load(command.load.floor, command.time);
  store_horizon(descriptor, revision, rows);
  return true;
}

// -- Splits and merges.

Status share_idempotency_marks(const RangeDescriptor& descriptor, std::string_view key,
                               RowStore& rows) {
  for (const std::string_view token : {kMergeMarkToken, kHorizonToken}) {
    const Result<std::optional<StoredValue>> mark =
        find_row(idempotency_row(descriptor.start, token), rows);
    if (!mark) return mark.status();
    if (!*mark) continue;
    const std::string contents((*mark)->value);
    // Otherwise it is a request with this idempotency key, which stays where it is.
    if (contents == encode_merge_mark() || Horizon::decode(contents)) {
      rows.put(Space::kIdempotency, idempotency_row(key, token), ValueHead((*mark)->revision),
               contents);
    }
  }
  return Status::ok();
}

Status join_idempotency_marks(const RangeDescriptor& left, std::string_view right_start,
                              bool keeps_inherited, Revision revision, RowStore& rows) {
  if (keeps_inherited) {
    rows.erase(Space::kIdempotency, merge_mark_row(right_start), revision);
    rows.put(Space::kIdempotency, merge_mark_row(left.start), ValueHead(revision),
             encode_merge_mark());
  }
  Result<std::optional<Horizon>> joined = read_horizon(right_start, rows);
  if (!joined || !*joined) return joined.status();
  const Result<std::optional<Horizon>> own = read_horizon(left.start, rows);
  if (!own) return own.status();
  if (*own) (*joined)->merge(**own);
  rows.erase(Space::kIdempotency, horizon_row(right_start), revision);
  rows.put(Space::kIdempotency, horizon_row(left.start), ValueHead(revision), (*joined)->encode());
  return Status::ok();
}

}  // namespace multiraft::kv
