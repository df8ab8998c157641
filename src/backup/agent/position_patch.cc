#include "backup/agent/position_patch.h"

#include <zstd.h>

#include <algorithm>
#include <bit>
#include <memory>

#include "backup/agent/layout.h"
#include "base/base64.h"
#include "base/field_codec.h"

namespace multiraft::agent {
namespace {

/// A revision that grows by a byte would shift all later characters of the base64 text, so the
/// patch is about the decoded bytes.
struct UnpackedPosition {
  std::string head;  ///< Up to and including the mark of the packed form.
  std::string entries;
  std::string tail;  ///< From the mark of the span on.

  std::string text() const { return head + encode_base64(entries, Base64::kUrl) + tail; }
};

std::optional<UnpackedPosition> unpack_position(std::string_view text) {
  const size_t mark = text.find('~');
  if (mark == std::string_view::npos) return std::nullopt;
  const size_t end = std::min(text.find('@', mark), text.size());
  std::optional<std::string> entries = decode_base64(text.substr(mark + 1, end - mark - 1));
  if (!entries) return std::nullopt;
  return UnpackedPosition{std::string(text.substr(0, mark + 1)), std::move(*entries),
                          std::string(text.substr(end))};
}

}  // namespace

std::optional<std::string> make_position_patch(std::string_view earlier,
                                               std::string_view position) {
  const std::optional<UnpackedPosition> from = unpack_position(earlier);
  const std::optional<UnpackedPosition> to = unpack_position(position);
  if (!from || !to || to->text() != position) return std::nullopt;
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> zstd(ZSTD_createCCtx(), ZSTD_freeCCtx);
  // The window and the table must reach back over all of the earlier position.
  const int bits = std::max(std::bit_width(from->entries.size() + to->entries.size()), 12);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_windowLog, bits);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_hashLog, bits - 2);
  ZSTD_CCtx_refPrefix(zstd.get(), from->entries.data(), from->entries.size());
  std::string frame(ZSTD_compressBound(to->entries.size()), '\0');
  const size_t bytes = ZSTD_compress2(zstd.get(), frame.data(), frame.size(), to->entries.data(),
                                      to->entries.size());
  if (ZSTD_isError(bytes) != 0) return std::nullopt;
  frame.resize(bytes);
  return encode_fields(to->head, to->tail, frame);
}

std::optional<std::string> apply_position_patch(std::string_view earlier, std::string_view patch) {
  const std::optional<UnpackedPosition> from = unpack_position(earlier);
  UnpackedPosition to;
  std::string_view frame;
  if (!from || !decode_fields(patch, to.head, to.tail, frame)) return std::nullopt;
  const unsigned long long bytes = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (bytes > kSmallFileBytesMax) return std::nullopt;  // Its errors are huge numbers too.
  to.entries.resize(bytes);
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> zstd(ZSTD_createDCtx(), ZSTD_freeDCtx);
  ZSTD_DCtx_refPrefix(zstd.get(), from->entries.data(), from->entries.size());
  const size_t read = ZSTD_decompressDCtx(zstd.get(), to.entries.data(), to.entries.size(),
                                          frame.data(), frame.size());
  return read == bytes ? std::optional(to.text()) : std::nullopt;
}

}  // namespace multiraft::agent
