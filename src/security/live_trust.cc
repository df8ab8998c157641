#include "security/live_trust.h"

#include <algorithm>
#include <utility>

namespace multiraft::security {
namespace {

constexpr int64_t kIdleCheckNs = env::kSecond;
/// A node cannot see that another node has replaced its certificate. So when a rotation drops the
/// old CA, the connections that this node has opened get some time to finish their requests.
constexpr int64_t kOutgoingGraceNs = 5 * env::kSecond;

}  // namespace

Trust LiveTrust::get() const {
  const bool is_late = is_unwatched();
  MutexLock lock(mutex_);
  Trust trust = trust_;
  trust.is_behind |= is_late;
  return trust;
}

void LiveTrust::set(Trust trust) {
  MutexLock lock(mutex_);
  trust.is_behind = trust_.is_behind;
  std::swap(trust_, trust);
  generation_.fetch_add(1, std::memory_order_release);
}

void LiveTrust::set_behind(bool is_behind) {
  MutexLock lock(mutex_);
  trust_.is_behind = is_behind;
  generation_.fetch_add(1, std::memory_order_release);
}

Judgement PeerJudge::operator()(X509* leaf, STACK_OF(X509) * others) const {
  Identification found =
      trust->get().identify(leaf, others, audience, trust->clock().wall_ns() / env::kSecond);
  Judgement judgement;
  if (found.kind == PeerKind::kNobody) {
    judgement.error = found.error;
    judgement.why = std::move(found.why);
    return judgement;
  }
  // Nodes keep their connections when a certificate is renewed, so those must outlive the old one.
  std::optional<int64_t> end;
  if (found.kind != PeerKind::kNode) {
    end = valid_until(leaf);
    trust->client_expiries().observe(leaf, trust->clock().wall_ns() / env::kSecond);
  }
  judgement.peer.is_node = found.kind == PeerKind::kNode;
  judgement.peer.is_store_client = found.kind == PeerKind::kStoreClient;
  judgement.peer.user = found.user;
  judgement.peer.fingerprint = found.keys.front();
  judgement.check = std::make_shared<PeerCheck>(*this, std::move(found), end);
  return judgement;
}

PeerCheck::PeerCheck(PeerJudge judge, Identification peer, std::optional<int64_t> valid_until)
    : judge_(std::move(judge)), peer_(std::move(peer)), valid_until_(valid_until) {}

void PeerCheck::refresh() {
  const bool is_in_doubt = peer_.kind == PeerKind::kStoreClient && judge_.trust->is_unwatched();
  // The generation is read first, so a change in between only causes one more check.
  const uint64_t generation = judge_.trust->generation();
  if (std::exchange(generation_, generation) == generation && !is_in_doubt) return;
  const Trust trust = judge_.trust->get();
  const bool is_outgoing = !judge_.outgoing_key.empty();
  is_outdated_ |= is_outgoing && judge_.outgoing_key != trust.issuers->own_key;
  std::string objection = trust.objection_to(peer_, judge_.audience);
  if (objection.empty()) return;
  objection_ = std::move(objection);
  is_outdated_ = true;
  const bool has_grace = is_outgoing && !trust.records->is_revoked(peer_.keys.front());
  const env::MonotonicTime end = judge_.trust->clock().now() + (has_grace ? kOutgoingGraceNs : 0);
  ends_at_ = std::min(end, ends_at_.value_or(end));
}

Status PeerCheck::check() {
  if (valid_until_ && judge_.trust->clock().wall_ns() / env::kSecond > *valid_until_) {
    return {StatusCode::kIoError, "its certificate has expired"};
  }
  refresh();
  if (!ends_at_ || judge_.trust->clock().now() < *ends_at_) return Status::ok();
  return {StatusCode::kIoError, "its certificate is no longer accepted: " + objection_};
}

bool PeerCheck::is_outdated() {
  refresh();
  return is_outdated_;
}

/// The times are aligned, so that a thread wakes up once for all of its connections.
env::MonotonicTime PeerCheck::next_check_at() const {
  return {(judge_.trust->clock().now().ns / kIdleCheckNs + 1) * kIdleCheckNs};
}

}  // namespace multiraft::security
