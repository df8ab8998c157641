#include "security/expiry.h"

#include <gtest/gtest.h>

namespace multiraft::security {
namespace {

constexpr int64_t day_number(int64_t days) { return 1'700'000'000 + days * kDaySeconds; }

Identity valid_for(int64_t days, PrivateKey key = nullptr) {
  return *issue({Subject::Use::kClient, "ada", {}, days * kDaySeconds, std::move(key)}, nullptr,
                day_number(0));
}

TEST(Expiry, SeveralCas_ReportTheNextOneThatWasNotExtended) {
  const Identity extended = valid_for(5);
  const Expiry expiry{
      "", "",
      ends_of({valid_for(300, extended.key).chain[0], extended.chain[0], valid_for(100).chain[0]})};
  EXPECT_EQ(expiry.at(day_number(0)), day_number(100));
  EXPECT_EQ(expiry.at(day_number(101)), day_number(300));
  EXPECT_EQ(expiry.at(day_number(301)), day_number(300));
}

TEST(Expiry, Client_IsReportedUntilItIsRenewedOrHasExpired) {
  ClientExpiries clients;
  clients.observe(valid_for(7).leaf(), day_number(1));
  EXPECT_FALSE(clients.first(day_number(1)));
  clients.observe(valid_for(365).leaf(), day_number(360));
  EXPECT_EQ(clients.first(day_number(360)).value().ends.front(), day_number(365));
  EXPECT_FALSE(clients.first(day_number(366)));
  clients.observe(valid_for(700).leaf(), day_number(361));
  EXPECT_FALSE(clients.first(day_number(361)));
}

}  // namespace
}  // namespace multiraft::security
