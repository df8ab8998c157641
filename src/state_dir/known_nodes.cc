#include "state_dir/known_nodes.h"

#include <utility>

#include "base/bytes.h"
#include "base/crc32c.h"

namespace multiraft::state_dir {
namespace {

constexpr uint64_t kPeersMagic = 0x5245455054464d52;  // "RMFTPEER"
constexpr uint32_t kPeersVersion = 3;

}  // namespace

std::string encode_known_nodes(const KnownNodes& book) {
  std::string bytes = encode_fields(kPeersMagic, kPeersVersion, book.version, book.nodes);
  ByteWriter out(bytes);
  out.u32(static_cast<uint32_t>(book.boots.size()));
  for (const wire::BootRecord& boot : book.boots) wire::encode(boot, out);
  out.u32(crc32c(bytes));
  return bytes;
}

Result<KnownNodes> decode_known_nodes(std::string_view bytes) {
  const auto corrupt = [](const char* why) { return Status(StatusCode::kCorruption, why); };
  ByteReader in(bytes);
  if (in.u64() != kPeersMagic) return corrupt("offset 0: not a list of addresses");
  if (in.u32() != kPeersVersion) return corrupt("offset 8: unknown version");
  KnownNodes book;
  FieldDecoder{in}(book.version, book.nodes);
  const uint32_t boots = in.u32();
  for (uint32_t i = 0; i < boots && !in.failed(); ++i) {
    wire::BootRecord boot;
    if (!wire::decode(in, boot)) return corrupt("offset 24: a malformed boot record");
    book.boots.push_back(std::move(boot));
  }
  const size_t checked = in.position();
  const uint32_t crc = in.u32();
  if (!in.complete()) return corrupt("its length is wrong");
  if (crc != crc32c(bytes.substr(0, checked))) return corrupt("offset 0: the checksum is wrong");
  return book;
}

}  // namespace multiraft::state_dir
