#include "backup/change_parser.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

#include "base/limits.h"
#include "client/api/keys.h"
#include "client/api/streams.h"

namespace multiraft::backup {
namespace {

/// Large enough to be worth waking a thread.
constexpr size_t kChunkBytes = 128 * limits::kKiB;
/// More would only wait for the thread that reads the connection.
constexpr size_t kParsingThreads = 3;

/// A span with a missing boundary would delete more keys than it should.
std::optional<KeyChange> change_in(KeyChange::Kind kind, std::string_view data) {
  using Kind = KeyChange::Kind;
  const auto etag_text = [](uint64_t etag) { return etag != 0 ? std::to_string(etag) : ""; };
  if (kind != Kind::kDeleteSpan) {
    auto change = responses::from_text<responses::Change>(data);
    if (change.key.empty()) return std::nullopt;
    return KeyChange{.kind = kind,
                     .key = std::move(change.key),
                     .value = std::move(change.value).value_or(""),
                     .etag = etag_text(change.etag),
                     .expires_at = change.expires_at.value_or("")};
  }
  auto span = responses::from_text<responses::DeletedSpan<responses::Owned>>(data);
  if (!span.start || !span.end) return std::nullopt;
  return KeyChange{.kind = Kind::kDeleteSpan,
                   .key = std::move(*span.start),
                   .end = std::move(*span.end),
                   .etag = etag_text(span.etag)};
}

}  // namespace

struct ChangeParser::Chunk {
  void parse() {
    changes.reserve(events.size());
    std::string_view rest = text;
    for (const auto& [kind, bytes] : events) {
      std::optional<KeyChange> change = change_in(kind, rest.substr(0, bytes));
      if (!change) break;
      changes.push_back(std::move(*change));
      rest.remove_prefix(bytes);
    }
    text = std::string();
  }

  std::string text;
  std::vector<std::pair<KeyChange::Kind, size_t>> events;
  std::vector<KeyChange> changes;
};

ChangeParser::~ChangeParser() {
  for (const auto& thread : threads_) thread->stop();
}

void ChangeParser::add(const client::ServerEvent& event) {
  using Kind = KeyChange::Kind;
  if (!chunks_.empty() && chunks_.back()->text.size() >= kChunkBytes) hand_over();
  if (chunks_.empty()) chunks_.push_back(std::make_shared<Chunk>());
  const Kind kind = event.name == "put"      ? Kind::kPut
                    : event.name == "delete" ? Kind::kDelete
                                             : Kind::kDeleteSpan;
  chunks_.back()->events.emplace_back(kind, event.data.size());
  chunks_.back()->text += event.data;
}

void ChangeParser::hand_over() {
  {
    const MutexLock lock(mutex_);
    ++unparsed_;
  }
  if (threads_.size() < kParsingThreads) threads_.push_back(env_.start_executor("parse"));
  threads_[next_thread_++ % threads_.size()]->post([this, chunk = chunks_.back()] {
    chunk->parse();
    const MutexLock lock(mutex_);
    if (--unparsed_ == 0) parsed_.notify_all();
  });
  chunks_.push_back(std::make_shared<Chunk>());
}

std::optional<std::vector<KeyChange>> ChangeParser::take() {
  if (!chunks_.empty()) chunks_.back()->parse();
  {
    const MutexLock lock(mutex_);
    while (unparsed_ > 0) parsed_.wait(mutex_);
  }
  std::vector<KeyChange> all;
  for (const std::shared_ptr<Chunk>& chunk : std::exchange(chunks_, {})) {
    if (chunk->changes.size() != chunk->events.size()) return std::nullopt;
    std::ranges::move(chunk->changes, std::back_inserter(all));
    chunk->changes = {};
  }
  return all;
}

}  // namespace multiraft::backup
