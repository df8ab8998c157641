// Reads any bytes as one of the formats of 17b2f40; the first byte says which. Whatever is accepted
// must become something that today's readers accept.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/crc32c.h"
#include "env/memory/memory_file_system.h"
#include "fuzz/input.h"
#include "legacy/old_log.h"
#include "legacy/old_node_files.h"
#include "legacy/old_registry.h"
#include "legacy/old_states.h"
#include "registry/codec.h"

using namespace multiraft;

namespace {

void read_node_files(std::string file) {
  if (file.size() < sizeof(uint32_t)) return;
  const size_t at = file.size() - sizeof(uint32_t);
  fuzz::mend_checksum(file, at, crc32c(std::string_view(file).substr(0, at)));
  if (const auto old = legacy::decode_old_identity(file)) {
    const auto again = legacy::decode_old_identity(legacy::committed_identity(file));
    MR_ASSERT(again && again->is_committed && again->facts == old->facts);
  }
  if (const auto known = legacy::decode_old_peers(file)) {
    MR_ASSERT(*state_dir::decode_known_nodes(state_dir::encode_known_nodes(*known)) == *known);
  }
}

uint64_t hash_of(const registry::RegistryView& view) {
  return registry::hash_of(std::make_shared<const registry::RegistryView>(view));
}

/// A snapshot, then commands. Replicas that saved their states at different indexes must agree.
void read_registry(fuzz::Input& input) {
  const std::string_view snapshot = input.sized();
  Result<legacy::OldRegistry> old = legacy::OldRegistry();
  if (!snapshot.empty()) old = legacy::OldRegistry::read(snapshot);
  if (!old) return;
  registry::RegistryView replayed = *registry::RegistryReader::read(old->snapshot());
  for (uint64_t index = 2; !input.done() && index < 200; ++index) {
    const std::string change = old->translate(input.sized(), LogIndex(index));
    if (!change.empty()) replayed = *registry::RegistryReader::read_change(replayed, change);
    MR_ASSERT(hash_of(replayed) == hash_of(*registry::RegistryReader::read(old->snapshot())));
  }
}

void read_keys(fuzz::Input& input) {
  const LogIndex index(input.u64());
  const Term term(input.u64());
  legacy::KeysTranslator translator(index, term);
  kv::SnapshotDecoder decoder(index, term);
  while (!input.done()) {
    const Result<std::string> chunk = translator.translate(input.sized());
    if (!chunk) return;
    MR_ASSERT(decoder.append(*chunk, [](const kv::Record&) { return Status::ok(); }).is_ok());
  }
  MR_ASSERT(translator.is_complete() == decoder.finish().is_ok());
}

/// Bodies of batches, without the checksums around them.
void read_records(fuzz::Input& input) {
  legacy::RecordReplay replay(1'000);
  while (!input.done()) {
    const uint8_t records = input.u8();
    if (!replay.apply(input.sized(), records, 0, 1)) return;
  }
  const auto groups = replay.finish();
  if (!groups) return;
  for (const auto& [id, group] : *groups) {
    MR_ASSERT(group.log_start && group.has(*group.log_start));
    MR_ASSERT(group.last_index() == group.log_start->index + group.entries.size());
  }
}

void read_whole_file(std::string_view bytes) {
  env::MemoryFileSystem fs;
  const std::string path = "/log/0000000000000001.seg";
  MR_ASSERT(fs.create_directories("/log").is_ok() && fs.write_file_atomically(path, bytes).is_ok());
  if (auto state = legacy::OldStateFile::open(fs, path, GroupId())) {
    for (auto chunk = state->next(); chunk && !chunk->empty();) chunk = state->next();
  }
  auto log = legacy::OldLog::read(fs, "/log");
  MR_ASSERT(log || log.status().code() == StatusCode::kCorruption);
  if (!log) return;
  for (const auto& [id, group] : log->groups()) {
    for (size_t i = 0; i < group.entries.size(); ++i) {
      (void)log->entry(id, LogIndex(group.first + i));
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fuzz::Input input(fuzz::view_of(data, size));
  switch (input.u8() % 5) {
    case 0:
      read_node_files(std::string(input.rest()));
      break;
    case 1:
      read_registry(input);
      break;
    case 2:
      read_keys(input);
      break;
    case 3:
      read_records(input);
      break;
    default:
      read_whole_file(input.rest());
  }
  return 0;
}
