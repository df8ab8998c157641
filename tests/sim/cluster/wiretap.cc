#include "wiretap.h"

#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "wire/batch.h"
#include "wire/frame.h"
#include "wire/snapshot_frames.h"

namespace multiraft::sim {
namespace {

/// A shorter command could also occur by chance in another place of its frame.
constexpr size_t kUniqueBytes = 12;

std::string_view view_of(std::span<char> bytes) { return {bytes.data(), bytes.size()}; }

}  // namespace

std::optional<ProposedChange> proposed_change(const wire::GroupMessage& sent) {
  const raft::Message& append = sent.message;
  if (append.type != raft::MessageType::kApp) return std::nullopt;
  for (const raft::Entry& entry : append.entries) {
    if (entry.type == raft::EntryType::kNormal) continue;
    if (entry.term != append.term || entry.index <= append.commit) continue;
    Result<raft::ConfChange> change = raft::decode_conf_change(entry.type, entry.data.view());
    if (change) return {{sent.group, append.from, entry.term, entry.index, std::move(*change)}};
  }
  return std::nullopt;
}

Wiretap::Wiretap(env::SimNetwork& network, uint64_t seed, OnMessage on_message,
                 OnRequest on_request)
    : network_(network),
      random_(seed ^ 0x7a9),
      on_message_(std::move(on_message)),
      on_request_(std::move(on_request)) {
  network_.set_tap([this](const std::string& host, std::span<char> bytes) { listen(host, bytes); });
}

Wiretap::~Wiretap() { network_.set_tap(nullptr); }

void Wiretap::listen(const std::string& host, std::span<char> bytes) {
  if (on_write_) on_write_(bytes.size());
  for (std::span<char> rest = bytes; !rest.empty();) {
    wire::FrameHeader header;
    MR_ASSERT_MSG(rest.size() >= wire::kFrameHeaderBytes &&
                      wire::decode_frame_header(view_of(rest), header).is_ok() &&
                      rest.size() >= wire::kFrameHeaderBytes + header.payload_bytes,
                  "a write consists of whole frames");
    const size_t size = wire::kFrameHeaderBytes + header.payload_bytes;
    if (header.kind == wire::FrameKind::kBatch) listen_to_batch(host, rest.first(size));
    if (header.kind == wire::FrameKind::kSnapshotHeader && on_snapshot_) {
      wire::SnapshotHeader snapshot;
      const auto payload = rest.subspan(wire::kFrameHeaderBytes, header.payload_bytes);
      MR_ASSERT(wire::decode(view_of(payload), snapshot).is_ok());
      std::exchange(on_snapshot_, nullptr)(snapshot);
    }
    rest = rest.subspan(size);
  }
  if (wire_flips_ == 0 || bytes.empty() || !random_.chance(0.2)) return;
  --wire_flips_;
  MR_COVERAGE("sim: bit flipped on the wire");
  flip(bytes);
}

void Wiretap::listen_to_batch(const std::string& host, std::span<char> frame) {
  using Item = wire::BatchReader::Item;
  wire::BatchReader records(SharedBytes::copy_of(view_of(frame.subspan(wire::kFrameHeaderBytes))));
  for (Item item = records.next(); item != Item::kEnd; item = records.next()) {
    MR_ASSERT_MSG(item != Item::kMalformed, "a node sends only what others can read");
    if (item == Item::kMessage) {
      on_message_(records.message());
      if (on_match_ && matches_(records.message())) std::exchange(on_match_, nullptr)();
      const std::vector<raft::Entry>& entries = records.message().message.entries;
      if (!entries.empty()) damage_command(frame, entries.back().data.view());
    } else if (item == Item::kRequest) {
      const wire::Request& request = records.request();
      on_request_(host, request);
      if (request.kind == wire::RequestKind::kPropose)
        damage_command(frame, request.payload.view());
    }
  }
}

void Wiretap::damage_command(std::span<char> frame, std::string_view command) {
  if (memory_flips_ == 0 || command.size() < kUniqueBytes) return;
  const std::span<char> payload = frame.subspan(wire::kFrameHeaderBytes);
  const size_t at = view_of(payload).rfind(command);
  if (at == std::string_view::npos) return;  // It is damaged already.
  --memory_flips_;
  MR_COVERAGE("sim: bit of a command flipped in memory");
  flip(payload.subspan(at, command.size()));
  wire::encode_frame_header(wire::FrameKind::kBatch, view_of(payload), {}, frame.data());
}

void Wiretap::flip(std::span<char> bytes) {
  char& byte = bytes[random_.below(bytes.size())];
  byte = static_cast<char>(byte ^ (1 << random_.below(8)));
}

}  // namespace multiraft::sim
