#include "kv/write_fences.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "base/span.h"
#include "kv/command.h"

namespace multiraft::kv {
namespace {

constexpr std::string_view kFencedText = "the keys are closed by write fence ";

template <class Predicate>
uint64_t first_id(std::span<const FenceMark> marks, const Predicate& matches) {
  const auto found = std::ranges::find_if(marks, matches);
  return found == marks.end() ? 0 : found->id;
}

bool is_written(const FenceMark& mark, const Transaction& transaction) {
  const auto writes = [&](const Operation& operation) {
    return operation.kind != Operation::Kind::kGet && operation.touches(mark.start, mark.end);
  };
  return std::ranges::any_of(transaction.then, writes) ||
         std::ranges::any_of(transaction.otherwise, writes);
}

bool is_used(const FenceMark& mark, const Transaction& transaction) {
  const auto uses = [&](const Operation& operation) {
    return operation.touches(mark.start, mark.end);
  };
  const auto compares = [&](const Compare& compare) {
    return compare.is_count() ? mark.overlaps(compare.key, compare.end)
                              : mark.contains(compare.key);
  };
  return std::ranges::any_of(transaction.compares, compares) ||
         std::ranges::any_of(transaction.then, uses) ||
         std::ranges::any_of(transaction.otherwise, uses);
}

bool continues(const FenceMark& left, const FenceMark& right) {
  return left.end == right.start && left.id == right.id && left.token == right.token &&
         left.phase == right.phase && left.is_broken == right.is_broken;
}

}  // namespace

FenceMark FenceMark::within(std::string_view first, std::string_view behind) const {
  FenceMark part = *this;
  if (start < first) part.start = first;
  if (ends_before(behind, end)) part.end = behind;
  return part;
}

uint64_t WriteFences::blocking_write(std::string_view key) const {
  return first_id(marks(), [&](const FenceMark& mark) { return mark.contains(key); });
}

uint64_t WriteFences::blocking_write(std::string_view start, std::string_view end) const {
  return first_id(marks(), [&](const FenceMark& mark) { return mark.overlaps(start, end); });
}

uint64_t WriteFences::blocking_read(std::string_view key) const {
  return first_id(marks(), [&](const FenceMark& mark) {
    return mark.phase == FenceMark::Phase::kAll && mark.contains(key);
  });
}

uint64_t WriteFences::blocking_read(std::string_view start, std::string_view end,
                                    uint64_t token) const {
  return first_id(marks(), [&](const FenceMark& mark) {
    return mark.phase == FenceMark::Phase::kAll && mark.token != token && mark.overlaps(start, end);
  });
}

uint64_t WriteFences::blocking(const Transaction& transaction) const {
  return first_id(marks(), [&](const FenceMark& mark) {
    return mark.phase == FenceMark::Phase::kAll ? is_used(mark, transaction)
                                                : is_written(mark, transaction);
  });
}

uint64_t WriteFences::blocking_locks(const Transaction& transaction) const {
  return first_id(marks(), [&](const FenceMark& mark) { return is_used(mark, transaction); });
}

bool WriteFences::was_lifted(uint64_t id) const {
  if (empty()) return false;
  if (std::ranges::binary_search(state_->lifted, id)) return true;
  // A fence may outlive any number of later ones.
  return id <= state_->lifted_through && std::ranges::count(marks(), id, &FenceMark::id) == 0;
}

WriteFences WriteFences::of(State state) {
  std::ranges::sort(state.marks, {}, &FenceMark::start);
  std::vector<FenceMark> joined;
  for (FenceMark& mark : state.marks) {
    if (!joined.empty() && continues(joined.back(), mark)) {
      joined.back().end = std::move(mark.end);
    } else {
      joined.push_back(std::move(mark));
    }
  }
  state.marks = std::move(joined);

  std::vector<uint64_t>& lifted = state.lifted;
  std::ranges::sort(lifted);
  lifted.erase(std::unique(lifted.begin(), lifted.end()), lifted.end());
  if (lifted.size() > kLiftedMax) {
    state.lifted_through = std::max(state.lifted_through, lifted[lifted.size() - kLiftedMax - 1]);
  }
  std::erase_if(lifted, [&](uint64_t id) { return id <= state.lifted_through; });

  WriteFences fences;
  if (state != State()) fences.state_ = std::make_shared<const State>(std::move(state));
  return fences;
}

WriteFences WriteFences::with(const FenceMark& mark) const {
  State state = copy();
  state.marks = {mark};
  for (const FenceMark& other : marks()) {
    if (other.start < mark.start) state.marks.push_back(other.within({}, mark.start));
    if (ends_before(mark.end, other.end)) {
      state.marks.push_back(other.within(mark.end, {}));
    }
  }
  return of(std::move(state));
}

WriteFences WriteFences::without(uint64_t id) const {
  State state = copy();
  std::erase_if(state.marks, [id](const FenceMark& mark) { return mark.id == id; });
  state.lifted.push_back(id);
  return of(std::move(state));
}

WriteFences WriteFences::broken() const {
  State state = copy();
  for (FenceMark& mark : state.marks) mark.is_broken = true;
  return of(std::move(state));
}

WriteFences WriteFences::within(std::string_view start, std::string_view end) const {
  State state = copy();
  state.marks.clear();
  for (const FenceMark& mark : marks()) {
    if (mark.overlaps(start, end)) state.marks.push_back(mark.within(start, end));
  }
  return of(std::move(state));
}

WriteFences WriteFences::joined_with(const WriteFences& right) const {
  State state = copy();
  const State other = right.copy();
  state.marks.insert(state.marks.end(), other.marks.begin(), other.marks.end());
  state.lifted.insert(state.lifted.end(), other.lifted.begin(), other.lifted.end());
  state.lifted_through = std::max(state.lifted_through, other.lifted_through);
  return of(std::move(state));
}

void WriteFences::encode(ByteWriter& out) const {
  MR_ASSERT(!empty());
  FieldEncoder{out}(state_->marks, state_->lifted, state_->lifted_through);
}

bool WriteFences::decode(ByteReader& in) {
  State state;
  FieldDecoder{in}(state.marks, state.lifted, state.lifted_through);
  const auto overlap = [](const FenceMark& left, const FenceMark& right) {
    return span_of(left).ends_after(right.start);
  };
  const auto is_too_long = [](const FenceMark& mark) {
    return std::max(mark.start.size(), mark.end.size()) > limits::kKeyBytesMax;
  };
  if (in.failed() || std::ranges::adjacent_find(state.marks, overlap) != state.marks.end() ||
      std::ranges::any_of(state.marks, is_too_long)) {
    return false;
  }
  *this = of(state);
  return !empty() && *state_ == state;
}

bool operator==(const WriteFences& a, const WriteFences& b) {
  return a.state_ == b.state_ || (!a.empty() && !b.empty() && *a.state_ == *b.state_);
}

Status fenced_status(uint64_t id) {
  if (id == 0) return Status::ok();
  return {StatusCode::kUnavailable, std::string(kFencedText) + std::to_string(id)};
}

uint64_t fence_of(const Status& status) {
  const std::string_view text = status.message();
  uint64_t id = 0;
  if (text.starts_with(kFencedText)) {
    std::from_chars(text.data() + kFencedText.size(), text.data() + text.size(), id);
  }
  return id;
}

}  // namespace multiraft::kv
