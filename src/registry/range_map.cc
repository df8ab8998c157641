#include "registry/range_map.h"

#include <algorithm>
#include <utility>

#include "base/span.h"

namespace multiraft::registry {

RangeMap::RangeMap() : chunks_(std::make_shared<const Chunks>()) {}

bool RangeMap::find_place(std::string_view key, Place& place) const {
  const auto chunk =
      std::upper_bound(chunks_->begin(), chunks_->end(), key,
                       [](std::string_view k, const auto& c) { return k < c->front().start; });
  if (chunk == chunks_->begin()) return false;
  const Chunk& entries = **std::prev(chunk);
  const auto entry =
      std::upper_bound(entries.begin(), entries.end(), key,
                       [](std::string_view k, const RangeEntry& e) { return k < e.start; });
  place.chunk = static_cast<size_t>(chunk - chunks_->begin()) - 1;
  place.entry = static_cast<size_t>(entry - entries.begin()) - 1;
  return true;
}

const RangeEntry* RangeMap::behind(Place place) const {
  const Chunk& entries = *(*chunks_)[place.chunk];
  if (place.entry + 1 < entries.size()) return &entries[place.entry + 1];
  if (place.chunk + 1 < chunks_->size()) return &(*chunks_)[place.chunk + 1]->front();
  return nullptr;
}

const RangeEntry* RangeMap::find(std::string_view key) const {
  Place place{};
  if (!find_place(key, place)) return nullptr;
  const RangeEntry& entry = (*(*chunks_)[place.chunk])[place.entry];
  return entry.contains(key) ? &entry : nullptr;
}

const RangeEntry* RangeMap::find_from(std::string_view key) const {
  Place place{};
  if (!find_place(key, place)) return chunks_->empty() ? nullptr : &chunks_->front()->front();
  const RangeEntry& entry = (*(*chunks_)[place.chunk])[place.entry];
  return entry.contains(key) ? &entry : behind(place);
}

const RangeEntry* RangeMap::find_below(std::string_view end) const {
  if (chunks_->empty()) return nullptr;
  if (end.empty()) return &chunks_->back()->back();
  Place place{};
  if (!find_place(end, place)) return nullptr;
  const RangeEntry& entry = (*(*chunks_)[place.chunk])[place.entry];
  if (entry.start < end) return &entry;
  if (place.entry > 0) return &(*(*chunks_)[place.chunk])[place.entry - 1];
  return place.chunk > 0 ? &(*chunks_)[place.chunk - 1]->back() : nullptr;
}

bool RangeMap::is_disjoint() const {
  const RangeEntry* before = nullptr;
  bool disjoint = true;
  for_each([&](const RangeEntry& entry) {
    disjoint = disjoint && (!before || !span_of(*before).ends_after(entry.start));
    before = &entry;
  });
  return disjoint;
}

void RangeMap::put(RangeEntry entry) {
  Chunks chunks = *chunks_;
  Place place{};
  if (chunks.empty()) {
    boundary_bytes_ = entry.start.size();
    chunks.push_back(std::make_shared<const Chunk>(Chunk{std::move(entry)}));
    size_ = 1;
  } else {
    const bool found = find_place(entry.start, place);
    Chunk changed = *chunks[place.chunk];
    if (found && changed[place.entry].start == entry.start) {
      changed[place.entry] = std::move(entry);
    } else {
      const size_t at = found ? place.entry + 1 : 0;
      boundary_bytes_ += entry.start.size();
      changed.insert(changed.begin() + static_cast<std::ptrdiff_t>(at), std::move(entry));
      ++size_;
    }
    if (changed.size() > kChunkMax) {
      const auto middle = changed.begin() + static_cast<std::ptrdiff_t>(changed.size() / 2);
      Chunk upper(std::make_move_iterator(middle), std::make_move_iterator(changed.end()));
      changed.erase(middle, changed.end());
      chunks.insert(chunks.begin() + static_cast<std::ptrdiff_t>(place.chunk) + 1,
                    std::make_shared<const Chunk>(std::move(upper)));
    }
    chunks[place.chunk] = std::make_shared<const Chunk>(std::move(changed));
  }
  chunks_ = std::make_shared<const Chunks>(std::move(chunks));
}

void RangeMap::erase(std::string_view start) {
  Place place{};
  if (!find_place(start, place) || (*(*chunks_)[place.chunk])[place.entry].start != start) return;
  Chunks chunks = *chunks_;
  Chunk changed = *chunks[place.chunk];
  boundary_bytes_ -= changed[place.entry].start.size();
  changed.erase(changed.begin() + static_cast<std::ptrdiff_t>(place.entry));
  --size_;
  // Merge chunks that have lost most of their entries, so that there are never many small ones.
  const size_t next = place.chunk + 1;
  if (next < chunks.size() && changed.size() + chunks[next]->size() <= kChunkMax / 2) {
    changed.insert(changed.end(), chunks[next]->begin(), chunks[next]->end());
    chunks.erase(chunks.begin() + static_cast<std::ptrdiff_t>(next));
  }
  if (changed.empty()) {
    chunks.erase(chunks.begin() + static_cast<std::ptrdiff_t>(place.chunk));
  } else {
    chunks[place.chunk] = std::make_shared<const Chunk>(std::move(changed));
  }
  chunks_ = std::make_shared<const Chunks>(std::move(chunks));
}

}  // namespace multiraft::registry
