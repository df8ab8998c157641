#include "placement/fit.h"

#include <algorithm>
#include <set>

#include "base/assert.h"

namespace multiraft::placement {
namespace {

constexpr uint64_t kHashSeed = 0xcbf29ce484222325;

/// FNV-1a with 64 bits. A collision would only make the distribution slightly worse.
uint64_t hash_into(uint64_t hash, std::string_view text) {
  for (const char c : text) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  return (hash ^ 0xff) * 0x100000001b3;  // Separates "a" + "bc" from "ab" + "c".
}

/// How many of the surplus replicas of one role can fill gaps of the other role.
uint32_t exchangeable(uint32_t have, uint32_t want, uint32_t other_have, uint32_t other_want) {
  if (have <= want || other_have >= other_want) return 0;
  return std::min(have - want, other_want - other_have);
}

std::string count(uint32_t n, const std::string& one, const std::string& more) {
  return std::to_string(n) + " " + (n == 1 ? one : more);
}

std::string to_string(const std::vector<Constraint>& constraints) {
  std::string text;
  for (const Constraint& constraint : constraints) {
    text += (text.empty() ? "" : ",") + constraint.to_string();
  }
  return text;
}

bool all_admit(const std::vector<Constraint>& constraints, const Labels& labels) {
  return std::all_of(constraints.begin(), constraints.end(),
                     [&](const Constraint& constraint) { return constraint.admits(labels); });
}

/// Adds the places that a living seat shares with those before it.
void add_sharing(Fit& fit, Headcount wanted, const Seat& seat, std::span<const Seat> earlier) {
  uint32_t voters_in_zone = 0;
  for (const Seat& other : earlier) {
    if (other.presence == Presence::kDead) continue;
    const bool both_vote = seat.role == Role::kVoter && other.role == Role::kVoter;
    if (both_vote && seat.site->zone != 0 && seat.site->zone == other.site->zone) ++voters_in_zone;
    for (uint32_t level = 0; level < seat.site->levels; ++level) {
      const uint64_t place = seat.site->places[level];
      if (place == 0 || place != other.site->places[level]) continue;
      ++fit.sharing[level];
      if (both_vote) ++fit.voter_sharing[level];
      if (level + 1 == seat.site->isolated) ++fit.not_isolated;
    }
  }
  if (wanted.voters >= 3 && voters_in_zone >= (wanted.voters - 1) / 2) ++fit.zone_excess;
}

}  // namespace

Site site_of(const Rule& rule, const Labels& labels) {
  Site site;
  site.admitted = all_admit(rule.constraints, labels);
  site.may_lead = site.admitted && all_admit(rule.leaders, labels);
  site.levels = static_cast<uint32_t>(rule.spread.size());
  MR_ASSERT(site.levels <= Rule::kSpreadMax);
  if (!rule.isolation.empty()) {
    const auto at = std::find(rule.spread.begin(), rule.spread.end(), rule.isolation);
    site.isolated = static_cast<uint32_t>(at - rule.spread.begin()) + 1;
  }
  if (const std::string_view zone = labels.value(kZoneLabel); !zone.empty()) {
    site.zone = std::max<uint64_t>(hash_into(kHashSeed, zone), 1);
  }
  uint64_t path = kHashSeed;
  for (uint32_t level = 0; level < site.levels; ++level) {
    const std::string_view value = labels.value(rule.spread[level]);
    path = hash_into(path, value);
    const bool is_known = !value.empty() || level < site.isolated;
    site.places[level] = is_known ? std::max<uint64_t>(path, 1) : 0;
  }
  return site;
}

Fit fit(Headcount wanted, std::span<const Seat> seats) {
  Fit fit;
  uint32_t voters = 0;
  uint32_t learners = 0;
  for (size_t i = 0; i < seats.size(); ++i) {
    const Seat& seat = seats[i];
    if (seat.presence == Presence::kDead) continue;
    ++(seat.role == Role::kVoter ? voters : learners);
    if (seat.presence == Presence::kDeparting) ++fit.departing;
    if (!seat.site->admitted) ++fit.broken_constraints;
    add_sharing(fit, wanted, seat, seats.first(i));
  }
  const auto all = static_cast<uint32_t>(seats.size());
  const uint32_t present = voters + learners;
  if (present < wanted.all()) fit.missing = wanted.all() - present;
  if (all > wanted.all()) fit.wrong_roles = all - wanted.all();
  // While a voter is missing no learner is wanted: it could vote instead.
  fit.wrong_roles += exchangeable(voters, wanted.voters, learners, wanted.learners) +
                     exchangeable(learners, 0, voters, wanted.voters);
  return fit;
}

Fit fit(const Rule& rule, const std::vector<Resident>& residents) {
  std::vector<Site> sites;
  sites.reserve(residents.size());  // Seats point into it.
  std::vector<Seat> seats;
  for (const Resident& resident : residents) {
    sites.push_back(site_of(rule, resident.labels));
    seats.push_back({&sites.back(), resident.role, resident.presence});
  }
  return fit(rule, seats);
}

std::string Fit::describe(const Rule& rule) const {
  std::string text;
  const auto add = [&text](const std::string& fault) {
    if (!text.empty()) text += ", ";
    text += fault;
  };
  if (missing > 0)
    add(count(missing, "replica is missing or dead", "replicas are missing or dead"));
  if (departing > 0) {
    add(count(departing, "replica is on a node that is leaving",
              "replicas are on nodes that are leaving"));
  }
  if (wrong_roles > 0) {
    add(count(wrong_roles, "replica is surplus or has the wrong role",
              "replicas are surplus or have the wrong role"));
  }
  if (broken_constraints > 0) {
    add(count(broken_constraints, "replica is", "replicas are") + " where " +
        to_string(rule.constraints) + " does not hold");
  }
  for (size_t level = 0; level < rule.spread.size(); ++level) {
    if (sharing[level] == 0) continue;
    const bool is_isolated = rule.spread[level] == rule.isolation;
    add(count(sharing[level], "pair shares", "pairs share") + " a " + rule.spread[level] +
        (is_isolated ? ", which the rule forbids" : ""));
  }
  // Otherwise the pairs that share a zone have been named already.
  if (zone_excess > 0 && std::ranges::count(rule.spread, kZoneLabel) == 0) {
    add("one zone has too many of the voters");
  }
  return text;
}

std::string why_unmet(const Rule& rule, const std::vector<const Labels*>& nodes) {
  size_t admitted = 0;
  std::set<uint64_t> places;
  for (const Labels* labels : nodes) {
    const Site site = site_of(rule, *labels);
    if (!site.admitted) continue;
    ++admitted;
    if (site.isolated > 0) places.insert(site.places[site.isolated - 1]);
  }
  const std::string needs = "needs " + std::to_string(rule.members()) + " ";
  if (admitted < rule.members()) {
    const std::string with = rule.constraints.empty() ? "" : " with " + to_string(rule.constraints);
    return needs + "nodes" + with + ", there " +
           (admitted == 1 ? "is 1" : "are " + std::to_string(admitted));
  }
  if (!rule.isolation.empty() && places.size() < rule.members()) {
    return needs + "places that differ in \"" + rule.isolation + "\", there " +
           (places.size() == 1 ? "is 1" : "are " + std::to_string(places.size()));
  }
  return {};
}

std::string why_no_preferred_leader(const Rule& rule, const std::vector<const Labels*>& nodes) {
  const auto may_lead = [&](const Labels* labels) { return site_of(rule, *labels).may_lead; };
  if (rule.leaders.empty() || std::ranges::any_of(nodes, may_lead)) return {};
  return "prefers leaders with " + to_string(rule.leaders) +
         ", but no node that it allows has that";
}

}  // namespace multiraft::placement
