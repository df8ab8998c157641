// Rows from the JSON documents that other stores export: Consul's list, and etcd's response with
// its list "kvs". Such a document can be a single line of any size.

#include <algorithm>
#include <utility>

#include "cli/documents.h"
#include "cli/rows/entry_decoder.h"
#include "cli/rows/row.h"

namespace multiraft::cli {
namespace {

constexpr std::string_view kJsonSpaces = " \t\r\n";
constexpr std::string_view kEtcdResponseFields[] = {"header", "kvs", "more", "count"};

Status bad_document(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

Status unknown_document() {
  return bad_document(
      "this is not the output of `consul kv export` or `etcdctl get -w json`; export the keys "
      "again, or write one {\"key\":...,\"value\":...} per line");
}

/// Cuts the entries out of each document, and parses them one at a time. What remains is the frame,
/// such as {"header":{...},"kvs":[{}],"count":2}, in which one {} stands for all entries. It is
/// small, and is parsed when the document ends.
class JsonDocumentReader final : public RowReader {
 public:
  explicit JsonDocumentReader(LineReader& lines) : lines_(lines) {}

  Result<std::optional<Row>> next() override {
    for (;;) {
      if (piece_.empty()) {
        const Result<std::string_view> piece = lines_.next_piece();
        if (piece && piece->empty()) return finish();
        if (entry_.empty()) line = lines_.number();
        if (!piece) return piece.status();
        piece_ = *piece;
      }
      if (entry_.empty()) {
        MR_RETURN_IF_ERROR(read_frame());
        continue;
      }
      const bool is_complete = read_entry();
      if (entry_.size() > LineReader::kLineBytesMax) {
        return in_entry(bad_document("it is larger than any value may be; remove it"));
      }
      if (!is_complete) continue;
      Result<JsonEntry> entry = parse_json_entry(std::exchange(entry_, {}));
      if (!entry) return in_entry(entry.status());
      Result<Row> row = decoder_.decode(std::move(*entry), place());
      if (!row) return in_entry(row.status());
      return std::optional<Row>(std::move(*row));
    }
  }

 private:
  EntryDecoder::Place place() const {
    return frame_.starts_with('[') ? EntryDecoder::Place::kList
                                   : EntryDecoder::Place::kEtcdResponse;
  }
  size_t list_depth() const { return place() == EntryDecoder::Place::kList ? 1 : 2; }

  /// The line alone would not locate a fault in a document of one line.
  Status in_entry(const Status& status) const {
    return bad_document("entry " + std::to_string(entries_) + ": " + status.message());
  }

  /// Follows strings and brackets.
  void advance(char c) {
    if (is_in_string_) {
      if (!std::exchange(is_escaped_, !is_escaped_ && c == '\\') && c == '"') is_in_string_ = false;
    } else if (c == '"') {
      is_in_string_ = true;
    } else if (c == '{' || c == '[') {
      ++depth_;
    } else if (c == '}' || c == ']') {
      --depth_;
    }
  }

  /// Returns true if the entry has ended within the piece.
  bool read_entry() {
    const size_t outside = list_depth();
    size_t used = 0;
    while (used < piece_.size() && depth_ > outside) advance(piece_[used++]);
    entry_ += piece_.substr(0, used);
    piece_.remove_prefix(used);
    return depth_ == outside;
  }

  /// Reads one character outside of the entries.
  Status read_frame() {
    constexpr size_t kFrameBytesMax = 4'096;
    const char c = piece_.front();
    piece_.remove_prefix(1);
    line = lines_.number();
    if (!is_in_string_ && kJsonSpaces.find(c) != std::string_view::npos) return Status::ok();
    if ((depth_ == 0 && c != '[' && c != '{') || frame_.size() == kFrameBytesMax) {
      return unknown_document();
    }
    const bool is_in_list = c == '{' && !is_in_string_ && depth_ == list_depth();
    advance(c);
    if (is_in_list && (frame_ == "[{}," || frame_.ends_with(R"("kvs":[{},)"))) {
      frame_.pop_back();
    } else if (is_in_list && (frame_ == "[" || frame_.ends_with(R"("kvs":[)"))) {
      frame_ += "{}";
    } else {
      frame_ += c;
      return depth_ == 0 ? check_frame(parse_json(std::exchange(frame_, {}))) : Status::ok();
    }
    entry_.assign(1, c);
    ++entries_;
    return Status::ok();
  }

  Status check_frame(const json::value& frame) {
    const json::value* list = &frame;
    if (const json::object* response = frame.if_object()) {
      for (const auto& field : *response) {
        const std::string_view name(field.key().data(), field.key().size());
        if (std::ranges::count(kEtcdResponseFields, name) == 0) return unknown_document();
      }
      list = response->if_contains("kvs");
      const json::value* more = response->if_contains("more");
      has_more_ = more != nullptr && more->is_bool() && more->get_bool();
    }
    const auto is_entries = [](const json::array& items) {
      return items.empty() ||
             (items.size() == 1 && items[0].is_object() && items[0].get_object().empty());
    };
    if (list != nullptr && !(list->is_array() && is_entries(list->get_array()))) {
      return unknown_document();
    }
    return decoder_.check_values();
  }

  Result<std::optional<Row>> finish() {
    if (depth_ > 0) {
      return bad_document("the input ends within the list of keys; export the keys again");
    }
    if (std::exchange(has_more_, false)) {
      notes.push_back({"etcd has more keys than this export; to get all, leave out --limit"});
    }
    decoder_.note_losses();
    return std::optional<Row>();
  }

  LineReader& lines_;
  EntryDecoder decoder_{notes};
  std::string_view piece_;  ///< What is left of the last piece of `lines_`.
  std::string frame_;       ///< Without the spaces between its tokens.
  std::string entry_;       ///< Empty between entries.
  uint64_t entries_ = 0;
  size_t depth_ = 0;
  bool is_in_string_ = false;
  bool is_escaped_ = false;
  bool has_more_ = false;  ///< The last response is a page that others follow.
};

}  // namespace

bool begins_json_document(std::string_view text) {
  const auto skip = [&text](std::string_view token) {
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kJsonSpaces)));
    const bool is_found = text.starts_with(token);
    if (is_found) text.remove_prefix(token.size());
    return is_found;
  };
  if (skip("[")) return true;
  return skip("{") && std::ranges::any_of(kEtcdResponseFields, [&](std::string_view name) {
           return skip("\"" + std::string(name) + "\"");
         });
}

std::unique_ptr<RowReader> make_json_document_reader(LineReader& lines) {
  return std::make_unique<JsonDocumentReader>(lines);
}

}  // namespace multiraft::cli
