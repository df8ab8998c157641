#include "grpc/gzip.h"

#define ZLIB_CONST
#include <zlib.h>

#include <algorithm>

#include "base/assert.h"

namespace multiraft::grpc {

std::optional<std::string> gunzip(std::string_view compressed, size_t bytes_max) {
  constexpr int kGzipFormat = 16;
  z_stream stream{};
  int state = inflateInit2(&stream, kGzipFormat + MAX_WBITS);
  MR_ASSERT_MSG(state == Z_OK, "zlib has no memory");
  stream.next_in = reinterpret_cast<const Bytef*>(compressed.data());
  stream.avail_in = static_cast<uInt>(compressed.size());
  std::string message;
  while (state == Z_OK && message.size() <= bytes_max) {
    const size_t known = message.size();
    message.resize(std::min(bytes_max + 1, 2 * (known + compressed.size()) + 1));
    stream.next_out = reinterpret_cast<Bytef*>(message.data() + known);
    stream.avail_out = static_cast<uInt>(message.size() - known);
    state = inflate(&stream, Z_NO_FLUSH);
    message.resize(stream.total_out);
  }
  const bool is_whole = state == Z_STREAM_END && stream.avail_in == 0;
  inflateEnd(&stream);
  if (!is_whole && message.size() <= bytes_max) return std::nullopt;
  return message;
}

}  // namespace multiraft::grpc
