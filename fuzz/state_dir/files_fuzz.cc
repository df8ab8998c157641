// Decodes any bytes as one of the node's small files. Bits of the first byte: 0 selects the node
// file or the peers file, 1 corrects the checksum at the end, 2 selects the plan of a new registry,
// 3 the label of a set-aside copy, and 4 the epoch file.
// Everything that can be decoded must encode to the same bytes.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/crc32c.h"
#include "cluster/recovery/registry_restore.h"
#include "cluster/recovery/set_aside_store.h"
#include "fuzz/input.h"
#include "state_dir/epoch_file.h"
#include "state_dir/known_nodes.h"
#include "state_dir/node_identity.h"

using namespace multiraft;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz::Input input(fuzz::view_of(data, size));
  const uint8_t flags = input.u8();
  std::string file(input.rest());
  if ((flags & 2U) == 0 && file.size() >= sizeof(uint32_t)) {
    const size_t at = file.size() - sizeof(uint32_t);
    fuzz::mend_checksum(file, at, crc32c(std::string_view(file).substr(0, at)));
  }
  if ((flags & 16U) != 0) {
    if (auto epoch = state_dir::decode_epoch_file(file))
      MR_ASSERT(state_dir::encode_epoch_file(*epoch) == file);
  } else if ((flags & 8U) != 0) {
    if (auto label = cluster::decode_label(file)) MR_ASSERT(cluster::encode_label(*label) == file);
  } else if ((flags & 4U) != 0) {
    if (auto plan = cluster::decode_plan(file)) MR_ASSERT(cluster::encode_plan(*plan) == file);
  } else if ((flags & 1U) == 0) {
    if (auto facts = state_dir::decode_facts(file))
      MR_ASSERT(state_dir::encode_facts(*facts) == file);
  } else {
    if (auto book = state_dir::decode_known_nodes(file))
      MR_ASSERT(state_dir::encode_known_nodes(*book) == file);
  }
  return 0;
}
