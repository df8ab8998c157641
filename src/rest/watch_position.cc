#include "rest/watch_position.h"

#include <algorithm>
#include <utility>

#include "api/text.h"

namespace multiraft::rest {
namespace {

/// Removes the text up to the separator, and the separator.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view field = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(field.size() + 1, text.size()));
  return field;
}

}  // namespace

std::string position_text(const WatchPosition& position) {
  std::string text;
  for (const auto& [border, revision] : position) {
    if (!text.empty()) {
      text += '.';
      api::append_base64(text, border, api::Base64::kUrl);
      text += '.';
    }
    text += to_string(revision);
  }
  return text;
}

std::optional<WatchPosition> parse_position(std::string_view text, const std::string& start,
                                            const std::string& end) {
  if (text.ends_with('.')) return std::nullopt;
  WatchPosition position;
  for (std::string border = start;;) {
    if (!api::parse_number(take_until(text, '.'), position[border].value)) return std::nullopt;
    if (text.empty()) return position;
    std::optional<std::string> next = api::decode_base64(take_until(text, '.'));
    if (!next || *next <= border || (!end.empty() && *next >= end)) return std::nullopt;
    border = std::move(*next);
  }
}

std::optional<kv::Revision> ConfirmedEvents::feed(http::BodyPiece piece, std::string& out) {
  constexpr std::string_view kId = "id: ";
  constexpr std::string_view kEnd = "\n\n";
  const size_t searched = partial_.empty() ? 0 : partial_.size() - 1;
  partial_.append(piece.bytes.view());
  std::optional<kv::Revision> confirmed;
  std::string_view rest = partial_;
  for (size_t at = rest.find(kEnd, searched); at != std::string_view::npos; at = rest.find(kEnd)) {
    std::string_view event = rest.substr(0, at + kEnd.size());
    rest.remove_prefix(event.size());
    const std::string_view line = take_until(event, '\n');
    uint64_t id = 0;
    if (!line.starts_with(kId) || !api::parse_number(line.substr(kId.size()), id)) continue;
    if (event.starts_with("event: progress\n")) {
      out += std::exchange(unconfirmed_, {});
      confirmed = kv::Revision(id);
    } else {
      unconfirmed_ += event;
    }
  }
  partial_.erase(0, partial_.size() - rest.size());
  if (confirmed) {
    charges_.clear();
    partial_.shrink_to_fit();
  }
  if (!partial_.empty() || !unconfirmed_.empty()) charges_.push_back(std::move(piece.charge));
  return confirmed;
}

}  // namespace multiraft::rest
