#include "wire/boot_record.h"

#include "base/assert.h"
#include "base/field_codec.h"
#include "wire/frame.h"

namespace multiraft::wire {

template <class Io, MaybeConst<BootRecord> T>
void fields(Io& io, T& boot) {
  io(boot.node, boot.state, boot.number, boot.incarnation, boot.durable);
  io.require(boot.durable.size() <= kWorkersMax);
}

void encode(const BootRecord& boot, ByteWriter& out) {
  MR_ASSERT(boot.durable.size() <= kWorkersMax);
  FieldEncoder{out}(boot);
}

bool decode(ByteReader& in, BootRecord& boot) {
  FieldDecoder{in}(boot);
  return !in.failed();
}

std::string encode(const std::vector<BootRecord>& boots) {
  std::string frames;
  size_t next = 0;
  do {
    std::string payload;
    ByteWriter out(payload);
    uint32_t count = 0;
    out.u32(0);
    for (; next < boots.size(); ++next, ++count) {
      const size_t before = payload.size();
      encode(boots[next], out);
      if (payload.size() <= kBootRecordsBytesMax) continue;
      payload.resize(before);
      break;
    }
    out.patch_u32(0, count);
    frames += make_frame(FrameKind::kBootRecords, payload);
  } while (next < boots.size());
  return frames;
}

Status decode(std::string_view payload, std::vector<BootRecord>& boots) {
  if (decode_fields(payload, boots)) return Status::ok();
  return {StatusCode::kCorruption, "a malformed list of boot records"};
}

}  // namespace multiraft::wire
