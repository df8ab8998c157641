#include "nodes/replication_report.h"

#include <algorithm>

#include "base/field_codec.h"
#include "base/limits.h"
#include "base/sorted_ids.h"

namespace multiraft::nodes {

template <class Io, MaybeConst<Copy> T>
void fields(Io& io, T& copy) {
  io(copy.node, copy.voter, copy.outgoing_voter, copy.state);
}

template <class Io, MaybeConst<ReplicationReport::Lineup> T>
void fields(Io& io, T& lineup) {
  io(lineup.copies);
  // Every node is a member of group 0, and for a while also with the replica of an earlier disk.
  io.require(lineup.copies.size() <= 2 * limits::kNodesMax);
}

template <class Io, MaybeConst<ReplicationReport::LedGroup> T>
void fields(Io& io, T& led) {
  io(led.group, led.lineup);
}

template <class Io, MaybeConst<ReplicationReport> T>
void fields(Io& io, T& report) {
  io(report.revision, report.lineups, report.led, report.behind, report.unheard);
}

const std::vector<Copy>* ReplicationReport::copies_of(GroupId group) const {
  const auto found = std::ranges::lower_bound(led, group, {}, &LedGroup::group);
  return found != led.end() && found->group == group ? &lineups[found->lineup].copies : nullptr;
}

std::string encode(const ReplicationReport& report) { return encode_fields(report); }

std::optional<ReplicationReport> decode_replication_report(std::string_view bytes) {
  ByteReader in(bytes);
  FieldDecoder io{in};
  ReplicationReport report;
  io(report);
  io.require(is_id_set(report.behind) && is_id_set(report.unheard));
  for (size_t i = 0; i < report.led.size(); ++i) {
    io.require(report.led[i].lineup < report.lineups.size());
    io.require(i == 0 || report.led[i - 1].group < report.led[i].group);
  }
  if (in.failed()) return std::nullopt;
  return report;
}

}  // namespace multiraft::nodes
