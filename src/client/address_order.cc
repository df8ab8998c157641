#include "client/address_order.h"

#include <algorithm>
#include <tuple>

namespace multiraft::client {

AddressOrder::AddressOrder(const Access& access, const env::Clock& clock)
    : access_(access), clock_(clock) {
  for (const env::Address& endpoint : access_.endpoints) {
    first_ordinals_.push_back(access_.names ? access_.names->first_ordinal(endpoint) : 0);
  }
}

Destination AddressOrder::destination_at(Position position) const {
  const env::Address& endpoint = access_.endpoints[position.endpoint];
  if (!access_.names || !is_host_name(endpoint.host)) return {endpoint};
  return {endpoint, first_ordinals_[position.endpoint] + position.step};
}

Position AddressOrder::at_random(uint64_t random) const {
  const size_t count = access_.endpoints.size();
  return {random % count, random / count % addresses_at(random % count)};
}

Position AddressOrder::begin_call(Position last) {
  visits_.clear();
  return nodes_.is_avoided(address_at(last), clock_.now()) ? best_from(last) : last;
}

void AddressOrder::begin_round() {
  for (auto& [address, visits] : visits_) visits.is_in_round = false;
}

Position AddressOrder::next_after(Position left) {
  if (const Destination to = destination_at(left); to.ordinal) {
    access_.names->set_first_ordinal(to.address, *to.ordinal + 1);
  }
  return best_from(after(left));
}

void AddressOrder::note_attempt(Position position) {
  Visits& visits = visits_[address_at(position)];
  ++visits.count;
  visits.is_in_round = true;
}

void AddressOrder::note_failure(Position position, const Response* response, int64_t waited_ns) {
  const std::string address = address_at(position);
  if (response != nullptr) nodes_.note_response(address, *response);
  std::optional<int64_t>& longest_ns = visits_[address].waited_ns;
  longest_ns = std::max(longest_ns.value_or(0), waited_ns);
}

/// A failure counts against a node only now, because it may concern a group that no node can serve.
void AddressOrder::note_service(Position position, const Response* response,
                                env::MonotonicTime started_at,
                                const std::vector<Position>& silent) {
  const std::string address = address_at(position);
  if (response != nullptr) nodes_.note_response(address, *response);
  nodes_.note_service(address, started_at);
  const auto leave = [&](const std::string& other, bool is_silent, int64_t waited_ns) {
    if (nodes_.node_at(other) == nodes_.node_at(address)) return;
    nodes_.leave(other, is_silent, waited_ns, clock_.now());
  };
  for (const auto& [other, visits] : visits_) {
    if (visits.waited_ns) leave(other, false, *visits.waited_ns);
  }
  for (const Position other : silent) leave(address_at(other), true, 0);
}

bool AddressOrder::has_stalled(Position position) const {
  return access_.address_count() > 1 && nodes_.has_stalled(address_at(position), clock_.now());
}

size_t AddressOrder::addresses_at(size_t endpoint) const {
  return access_.names ? access_.names->count(access_.endpoints[endpoint]) : 1;
}

std::string AddressOrder::address_at(Position position) const {
  const size_t ordinal = first_ordinals_[position.endpoint] + position.step;
  return access_.endpoints[position.endpoint].to_string() + " " +
         std::to_string(ordinal % addresses_at(position.endpoint));
}

Position AddressOrder::after(Position position) const {
  if (++position.step < addresses_at(position.endpoint)) return position;
  return {(position.endpoint + 1) % access_.endpoints.size()};
}

/// Each round asks every address once, so that the call finds the last node that can serve it. The
/// nodes that this call has asked least come first, and among them those that no call has left.
Position AddressOrder::best_from(Position first) const {
  std::map<std::string, uint32_t> visits_of_nodes;
  for (const auto& [address, visits] : visits_) {
    visits_of_nodes[nodes_.node_at(address)] += visits.count;
  }
  const env::MonotonicTime now = clock_.now();
  const size_t count = access_.address_count();
  std::vector<Position> positions{first};
  while (positions.size() < count) positions.push_back(after(positions.back()));
  return *std::ranges::min_element(positions, {}, [&](Position position) {
    const std::string address = address_at(position);
    const auto found = visits_.find(address);
    return std::tuple(found != visits_.end() && found->second.is_in_round,
                      visits_of_nodes[nodes_.node_at(address)], nodes_.is_avoided(address, now));
  });
}

}  // namespace multiraft::client
