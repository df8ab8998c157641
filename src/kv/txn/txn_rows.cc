#include "kv/txn/txn_rows.h"

#include <utility>

#include "base/field_codec.h"
#include "kv/counter.h"
#include "kv/row_keys.h"
#include "kv/stored_value.h"

namespace multiraft::kv {

/// Takes the place of Effect::Kind::kAdd in a row if the effect has a rule.
constexpr uint8_t kEffectWithRule = 4;

template <class Io, MaybeConst<Holder> T>
void fields(Io& io, T& holder) {
  io(holder.id, holder.coordinator.node, holder.coordinator.attempt, holder.since);
  io.require(valid_key(holder.id.home));
}

template <class Io, MaybeConst<LockRow> T>
void fields(Io& io, T& row) {
  io(row.holder);
  for (auto& effect : row.effects) {
    auto& rule = effect.rule;
    uint8_t kind = rule == CounterRule() ? static_cast<uint8_t>(effect.kind) : kEffectWithRule;
    io(kind, effect.expires_at, effect.value);
    if (kind == kEffectWithRule) io(rule.at_least, rule.at_most, rule.deletes_at_zero, rule.is_max);
    io.require(kind < kEffectWithRule || (kind == kEffectWithRule && rule != CounterRule()));
    if constexpr (Io::kDecodes) {
      effect.kind = kind < kEffectWithRule ? static_cast<Effect::Kind>(kind) : Effect::Kind::kAdd;
    }
    io.require(valid_value(effect.value));
    io.require(effect.kind != Effect::Kind::kAdd || parse_counter(effect.value));
  }
}

namespace {

/// The user's key at the beginning of a row's key. It ends with two zero bytes.
std::string user_key_of(std::string_view row) {
  std::string key;
  for (size_t at = 0; at + 1 < row.size() && (row[at] != '\0' || row[at + 1] != '\0'); ++at) {
    key.push_back(row[at]);
    if (row[at] == '\0') ++at;
  }
  return key;
}

/// More than the fields of fixed size in any row.
constexpr size_t kFixedRowBytes = 128;

/// Like idempotency_row(), with room for two numbers.
std::string numbered_row_key(std::string_view key, std::string_view letter, uint64_t number) {
  std::string row = idempotency_bound(key, 2 + letter.size() + 2 * sizeof number);
  append_big_endian(number, row.append(2, '\0').append(letter));
  return row;
}

template <class T>
std::string encode_row(const T& row, size_t variable_bytes) {
  std::string bytes;
  bytes.reserve(kFixedRowBytes + variable_bytes);
  ByteWriter out(bytes);
  FieldEncoder{out}(row);
  return bytes;
}

/// nullopt if the effects fit no mode.
std::optional<LockMode> mode_of_row(const LockRow& row, bool is_shared) {
  bool adds = false;
  bool writes = false;
  for (const Effect& effect : row.effects) {
    if (effect.kind != Effect::Kind::kNone)
      (effect.kind == Effect::Kind::kAdd ? adds : writes) = true;
  }
  if (is_shared ? writes : adds) return std::nullopt;
  return !is_shared ? LockMode::kWrite : adds ? LockMode::kAdd : LockMode::kRead;
}

}  // namespace

Lock LockRow::in_memory(std::shared_ptr<const Holder> shared_holder, Revision revision,
                        LockMode mode) const {
  Lock lock{std::move(shared_holder), revision, value_bytes(), changes(), false, mode};
  for (const Effect& effect : effects) {
    if (effect.kind != Effect::Kind::kAdd) continue;
    const int64_t by = parse_counter(effect.value).value_or(0);
    lock.adds.require(effect.rule, static_cast<bool>(effect.expires_at));
    if (effect.rule.is_max) continue;
    lock.adds.down = std::min(lock.adds.down, by);
    lock.adds.up = std::max(lock.adds.up, by);
  }
  return lock;
}

Status damaged_txn_row() {
  return {StatusCode::kCorruption, "a lock or a record of a transaction does not decode"};
}

std::string lock_row_key(std::string_view key, LockMode mode, Revision revision) {
  return mode == LockMode::kWrite ? idempotency_row(key, "L")
                                  : numbered_row_key(key, "M", revision.value);
}
std::string span_row_key(std::string_view start, LockMode mode, Revision revision) {
  return mode == LockMode::kWrite ? idempotency_row(start, "S")
                                  : numbered_row_key(start, "T", revision.value);
}
std::string fence_row_key(std::string_view start) { return idempotency_row(start, "F"); }
std::string record_row_key(const TxnId& id) {
  std::string row = numbered_row_key(id.home, "R", id.begun.value);
  if (id.has_ticket()) append_big_endian(id.nonce, row);
  return row;
}

std::string encode_lock_row(const LockRow& row) {
  return encode_row(row, row.holder.id.home.size() + row.value_bytes());
}

std::optional<LockRow> decode_lock_row(std::string_view value) {
  LockRow row;
  return decode_fields(value, row) ? std::optional(std::move(row)) : std::nullopt;
}

std::string encode_span_row(const SpanLock& span) { return encode_fields(*span.holder, span.end); }

std::string encode_record_row(const RecordRow& row) {
  const std::string decision = row.decision ? encode_decision(*row.decision) : "";
  return encode_row(row.holder, row.holder.id.home.size() + decision.size()) + decision;
}

std::optional<RecordRow> decode_record_row(std::string_view value) {
  ByteReader in(value);
  RecordRow row;
  FieldDecoder{in}(row.holder);
  if (in.failed()) return std::nullopt;
  if (in.remaining() == 0) return row;
  row.decision = decode_decision(in.bytes(in.remaining()));
  return row.decision ? std::optional(std::move(row)) : std::nullopt;
}

std::string encode_fence_row(uint64_t version) { return encode_fields(version); }

// The locks of one entry have one holder. After a merge, entries of both ranges may have the same
// revision, so the holders are compared too.
std::shared_ptr<const Holder> TxnRows::share(const Holder& holder, Revision revision) {
  for (auto [known, end] = loaded_holders.equal_range(revision); known != end; ++known) {
    if (*known->second == holder) return known->second;
  }
  return loaded_holders.emplace(revision, std::make_shared<const Holder>(holder))->second;
}

Status TxnRows::add(const Record& row) {
  const std::optional<StoredValue> stored = decode_stored(row.stored);
  std::string key = user_key_of(row.key);
  if (!stored || key.size() > limits::kKeyBytesMax) return damaged_txn_row();
  if (row.key == fence_row_key(key)) {
    ByteReader in(stored->value);
    fences[std::move(key)] = {stored->revision, in.u64()};
    return in.complete() ? Status::ok() : damaged_txn_row();
  }
  const Revision revision = stored->revision;
  if (const bool is_shared = row.key == lock_row_key(key, LockMode::kRead, revision);
      is_shared || row.key == lock_row_key(key)) {
    const std::optional<LockRow> lock = decode_lock_row(stored->value);
    const std::optional<LockMode> mode = lock ? mode_of_row(*lock, is_shared) : std::nullopt;
    if (!mode || key.empty()) return damaged_txn_row();
    const auto other = locks.find(key);
    if (other != locks.end() && !are_compatible(other->second.mode, *mode))
      return damaged_txn_row();
    const size_t holders_before = loaded_holders.size();
    Lock loaded = lock->in_memory(share(lock->holder, revision), revision, *mode);
    loaded.counts_holder = loaded_holders.size() > holders_before;
    locks.emplace(std::move(key), std::move(loaded));
    return Status::ok();
  }
  if (const bool is_shared = row.key == span_row_key(key, LockMode::kRead, revision);
      is_shared || row.key == span_row_key(key)) {
    Holder holder;
    std::string end;
    if (!decode_fields(stored->value, holder, end) || key.empty() || end <= key ||
        end.size() > limits::kKeyBytesMax + 1) {
      return damaged_txn_row();
    }
    spans.emplace(std::move(key),
                  SpanLock{std::make_shared<const Holder>(std::move(holder)), revision,
                           std::move(end), is_shared ? LockMode::kRead : LockMode::kWrite});
    return Status::ok();
  }
  const std::optional<RecordRow> record = decode_record_row(stored->value);
  if (!record || row.key != record_row_key(record->holder.id)) return damaged_txn_row();
  records[record->holder.id] = record->holder;
  return Status::ok();
}

}  // namespace multiraft::kv
