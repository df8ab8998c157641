#include "cli/rows/line_reader.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>

namespace multiraft::cli {
namespace {

/// The position of the first CR or LF from `at` on, or the size of the text. It searches in blocks,
/// because most files never have one of the two.
size_t find_line_end(std::string_view text, size_t at) {
  constexpr size_t kBlockBytes = 512;
  for (; at < text.size(); at += kBlockBytes) {
    const std::string_view block = text.substr(at, kBlockBytes);
    const size_t found = std::min(block.find('\n'), block.find('\r'));
    if (found != std::string_view::npos) return at + found;
  }
  return text.size();
}

}  // namespace

bool is_ascii(std::string_view bytes) {
  uint64_t bits = 0;
  for (uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
    std::memcpy(&word, bytes.data(), sizeof word);
    bits |= word;
  }
  for (const char byte : bytes) bits |= static_cast<uint8_t>(byte);
  return (bits & 0x8080'8080'8080'8080U) == 0;
}

LineReader::~LineReader() {
  if (converter_) iconv_close(*converter_);
}

Status LineReader::begin() {
  using namespace std::string_view_literals;
  while (raw_.size() < 4 && !is_read_) {
    Result<std::string> bytes = source_();
    if (!bytes) return bytes.status();
    is_read_ = bytes->empty();
    raw_ += *bytes;
  }
  if (raw_.starts_with("PK\3\4") || raw_.starts_with("\xd0\xcf\x11\xe0")) {
    return {StatusCode::kInvalidArgument, "this is a workbook or an archive: save it as CSV"};
  }
  if (raw_.starts_with("\x1f\x8b")) {
    return {StatusCode::kInvalidArgument, "the file is compressed: pipe it through zcat"};
  }
  static constexpr std::pair<std::string_view, const char*> kMarks[] = {
      {"\xef\xbb\xbf", "UTF-8"},
      {"\xff\xfe\0\0"sv, "UTF-32LE"},
      {"\0\0\xfe\xff"sv, "UTF-32BE"},
      {"\xff\xfe", "UTF-16LE"},
      {"\xfe\xff", "UTF-16BE"}};
  const auto* mark = std::ranges::find_if(
      kMarks, [this](const auto& each) { return raw_.starts_with(each.first); });
  if (mark != std::end(kMarks)) {
    raw_.erase(0, mark->first.size());
    encoding_ = mark->second;
  } else if (raw_.size() >= 2 && (raw_[0] == '\0') != (raw_[1] == '\0')) {
    encoding_ = raw_[0] == '\0' ? "UTF-16BE" : "UTF-16LE";
  }
  const iconv_t converter = iconv_open("UTF-8", encoding_.c_str());
  if (reinterpret_cast<intptr_t>(converter) == -1) {
    return {StatusCode::kInvalidArgument,
            "the encoding \"" + encoding_ + "\" is unknown; `iconv -l` lists the names"};
  }
  converter_ = converter;
  return Status::ok();
}

Status LineReader::decode_more() {
  text_.erase(0, std::exchange(taken_, 0));
  if (!is_read_) {
    Result<std::string> bytes = source_();
    if (!bytes) return bytes.status();
    is_read_ = bytes->empty();
    raw_ += *bytes;
  }
  if (encoding_ == "UTF-8" && is_ascii(raw_)) {
    text_ += raw_;
    raw_.clear();
    return Status::ok();
  }
  // No character of any encoding grows to more than four times its size.
  std::string decoded(4 * raw_.size(), '\0');
  char* in = raw_.data();
  char* out = decoded.data();
  size_t in_left = raw_.size();
  size_t out_left = decoded.size();
  const bool failed = iconv(*converter_, &in, &in_left, &out, &out_left) == static_cast<size_t>(-1);
  is_invalid_ = failed && (errno == EILSEQ || (errno == EINVAL && is_read_));
  raw_.erase(0, raw_.size() - in_left);
  text_.append(decoded.data(), decoded.size() - out_left);
  return Status::ok();
}

Status LineReader::decode_at_least(size_t bytes) {
  if (!converter_) MR_RETURN_IF_ERROR(begin());
  while (text_.size() - taken_ < bytes && can_decode_more()) MR_RETURN_IF_ERROR(decode_more());
  return Status::ok();
}

Status LineReader::invalid_text() const {
  return {StatusCode::kInvalidArgument,
          "the text is not " + encoding_ +
              ": save it as UTF-8, or name its encoding, as in --encoding windows-1252"};
}

Result<std::string_view> LineReader::peek() {
  constexpr size_t kPeekBytes = 4'096;
  MR_RETURN_IF_ERROR(decode_at_least(kPeekBytes));
  return std::string_view(text_).substr(taken_, kPeekBytes);
}

Result<std::string_view> LineReader::next_piece() {
  if (was_complete_) ++number_;
  MR_RETURN_IF_ERROR(decode_at_least(1));
  std::string_view piece = std::string_view(text_).substr(taken_);
  if (piece.empty() && is_invalid_) return invalid_text();
  const size_t end = piece.find('\n');
  was_complete_ = end != std::string_view::npos;
  if (was_complete_) piece = piece.substr(0, end + 1);
  taken_ += piece.size();
  offset_ += piece.size();
  return piece;
}

Result<std::optional<std::string>> LineReader::next() {
  ++number_;
  if (!converter_) MR_RETURN_IF_ERROR(begin());
  for (size_t size = 0;;) {
    const std::string_view rest = std::string_view(text_).substr(taken_);
    size = find_line_end(rest, size);
    // A line feed may follow the carriage return.
    if (can_decode_more() && size + 1 >= rest.size()) {
      if (size > kLineBytesMax) {
        return Status(StatusCode::kTooLarge, "the line is too long: the limit is " +
                                                 std::to_string(kLineBytesMax >> 20) + " MiB");
      }
      MR_RETURN_IF_ERROR(decode_more());
      continue;
    }
    was_complete_ = size < rest.size() || (is_invalid_ && !is_read_);
    if (is_invalid_ && size == rest.size()) return invalid_text();
    // Programs of DOS end their files with this byte.
    if (rest.empty() || rest == "\x1a") return std::optional<std::string>();
    const size_t used = std::min(rest.size(), size + (rest.substr(size, 2) == "\r\n" ? 2 : 1));
    line_end_ = rest.substr(size, used - size);
    taken_ += used;
    offset_ += used;
    return std::optional<std::string>(rest.substr(0, size));
  }
}

}  // namespace multiraft::cli
