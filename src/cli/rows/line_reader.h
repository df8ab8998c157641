#pragma once
// Reads the lines of a text file in any encoding, as UTF-8, with memory for one line.

#include <iconv.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::cli {

/// Returns the next bytes of a file; none at its end.
using ByteSource = std::function<Result<std::string>()>;

bool is_ascii(std::string_view bytes);

class LineReader {
 public:
  /// Enough for the largest value, with every byte escaped in JSON.
  static constexpr size_t kLineBytesMax = size_t{50} << 20;

  /// UTF-16 and UTF-32 are recognized. Other files have `encoding`, a name that iconv knows.
  LineReader(ByteSource source, std::string encoding)
      : source_(std::move(source)), encoding_(std::move(encoding)) {}
  ~LineReader();
  LineReader(const LineReader&) = delete;
  LineReader& operator=(const LineReader&) = delete;

  /// The next line without its end (LF, CR LF or CR); nullopt at the end of the file.
  Result<std::optional<std::string>> next();
  /// For text whose lines may have any length: the next part of a line, with the line feed if it is
  /// the last part. It is empty at the end of the file, and valid until the next call.
  Result<std::string_view> next_piece();
  /// The next few KiB, which remain to be read. They are valid until the next call.
  Result<std::string_view> peek();

  /// The number of the line that next() has returned or refused last, from 1.
  uint64_t number() const { return number_; }
  /// The bytes of UTF-8 up to the end of that line.
  uint64_t offset() const { return offset_; }
  /// False if the file has ended within that line.
  bool was_complete() const { return was_complete_; }
  /// The bytes that have ended that line; none if the file has.
  std::string_view line_end() const { return line_end_; }

 private:
  Status begin();
  Status decode_more();
  Status decode_at_least(size_t bytes);
  bool can_decode_more() const { return !is_invalid_ && !(is_read_ && raw_.empty()); }
  Status invalid_text() const;

  const ByteSource source_;
  std::string encoding_;
  std::optional<iconv_t> converter_;
  std::string raw_;   ///< Read, but not decoded yet.
  std::string text_;  ///< Decoded; returned up to `taken_`.
  size_t taken_ = 0;
  bool is_read_ = false;     ///< The source has ended.
  bool is_invalid_ = false;  ///< `raw_` begins with bytes that the encoding does not have.
  bool was_complete_ = true;
  std::string line_end_;
  uint64_t number_ = 0;
  uint64_t offset_ = 0;
};

}  // namespace multiraft::cli
