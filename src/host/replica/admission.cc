#include "host/replica/admission.h"

#include <algorithm>
#include <utility>

#include "admission/divided_limit.h"
#include "base/coverage.h"

namespace multiraft::host {
namespace {

Status overloaded(const char* what, bool group) {
  return {StatusCode::kOverloaded, std::string(what) +
                                       (group ? " in this group" : " on this node") +
                                       ": the request was not accepted; try again after a moment"};
}

/// `of_tenant` is what the tenant has waiting in all groups of the worker.
bool exceeds(size_t used, size_t more, size_t limit, size_t of_tenant) {
  return used > 0 &&
         !admission::DividedLimit::with_reserve_above(limit).admits(used + more, of_tenant + more);
}

}  // namespace

Admission::Ticket::Ticket(std::shared_ptr<Account> account, uint64_t tenant, Load part)
    : account_(std::move(account)), tenant_(tenant), part_(part) {
  for (Load* load : account_->loads(tenant_)) {
    load->writes += part_.writes;
    load->write_bytes += part_.write_bytes;
    load->reads += part_.reads;
  }
  account_->all_->published_write_bytes.set(account_->all_->write_bytes);
}

Admission::Ticket& Admission::Ticket::operator=(Ticket&& other) noexcept {
  if (this == &other) return *this;
  release();
  account_ = std::move(other.account_);
  tenant_ = other.tenant_;
  part_ = other.part_;
  return *this;
}

void Admission::Ticket::release() {
  if (!account_) return;
  const std::array<Load*, 3> loads = account_->loads(tenant_);
  for (Load* load : loads) {
    load->writes -= part_.writes;
    load->write_bytes -= part_.write_bytes;
    load->reads -= part_.reads;
  }
  if (loads.back()->writes + loads.back()->reads == 0) account_->all_->by_tenant.erase(tenant_);
  account_->all_->published_write_bytes.set(account_->all_->write_bytes);
  account_.reset();
}

std::shared_ptr<Admission::Account> Admission::open_account() const {
  return std::make_shared<Account>(all_);
}

void Admission::note_uncommitted(Account& account, size_t bytes) const {
  all_->uncommitted_bytes += bytes;
  all_->uncommitted_bytes -= account.own_.uncommitted_bytes;
  account.own_.uncommitted_bytes = bytes;
}

size_t Admission::proposal_room(const Account& account) const {
  const auto left = [](size_t used, size_t limit) { return used < limit ? limit - used : 0; };
  return std::min(left(account.load().uncommitted_bytes, limits_.uncommitted_bytes_of_group),
                  left(all_->uncommitted_bytes, limits_.uncommitted_bytes));
}

Load Admission::load_of(uint64_t tenant) const {
  const auto found = all_->by_tenant.find(tenant);
  return found == all_->by_tenant.end() ? Load() : found->second;
}

Result<Admission::Ticket> Admission::admit_write(const std::shared_ptr<Account>& account,
                                                 size_t bytes, uint64_t tenant) const {
  const Load& own = account->load();
  const Load of_tenant = load_of(tenant);
  if (exceeds(own.writes, 1, limits_.writes_of_group, of_tenant.writes)) {
    return overloaded("too many writes are waiting", true);
  }
  if (exceeds(own.write_bytes, bytes, limits_.write_bytes_of_group, of_tenant.write_bytes)) {
    return overloaded("too many bytes of writes are waiting", true);
  }
  if (exceeds(all_->writes, 1, limits_.writes, of_tenant.writes)) {
    MR_COVERAGE("write refused: too many wait in the worker");
    return overloaded("too many writes are waiting", false);
  }
  if (exceeds(all_->write_bytes, bytes, limits_.write_bytes, of_tenant.write_bytes)) {
    MR_COVERAGE("write refused: too many bytes wait in the worker");
    return overloaded("too many bytes of writes are waiting", false);
  }
  return Ticket(account, tenant, {.writes = 1, .write_bytes = bytes});
}

Result<Admission::Ticket> Admission::admit_read(const std::shared_ptr<Account>& account,
                                                uint64_t tenant) const {
  const size_t of_tenant = load_of(tenant).reads;
  if (exceeds(account->load().reads, 1, limits_.reads_of_group, of_tenant)) {
    return overloaded("too many reads are waiting", true);
  }
  if (exceeds(all_->reads, 1, limits_.reads, of_tenant)) {
    MR_COVERAGE("read refused: too many wait in the worker");
    return overloaded("too many reads are waiting", false);
  }
  return Ticket(account, tenant, {.reads = 1});
}

}  // namespace multiraft::host
