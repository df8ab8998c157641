#include "security/names.h"

#include <gtest/gtest.h>

namespace multiraft::security {
namespace {

TEST(Pattern, Star_StaysWithinALabel) {
  EXPECT_TRUE(matches_pattern("*.db.example", "N1.DB.example"));
  EXPECT_TRUE(matches_pattern("n*-*a.example", "n1-x-baa.example"));
  EXPECT_TRUE(matches_pattern("spiffe://corp/db/*", "spiffe://corp/db/n1"));
  for (const char* name : {"db.example", "a.b.db.example", "n1.db.example.org", "n1.db.examples",
                           "n1/db.example", ""}) {
    EXPECT_FALSE(matches_pattern("*.db.example", name)) << name;
  }
  EXPECT_FALSE(matches_pattern("db.example", "*.example"));
  EXPECT_FALSE(matches_pattern("db", std::string_view("db\0x", 4)));
}

TEST(Host, WhatCouldAddAnotherName_IsNone) {
  EXPECT_TRUE(is_dns_name("*.a-b_c.example"));
  EXPECT_TRUE(is_ip_address("::1"));
  EXPECT_TRUE(is_ip_address("192.0.2.7"));
  for (const char* text : {"", "*", "a,DNS:b", "a..b", "a.*.b", "[::1]", "1.2.3.4 x", "a:80"}) {
    EXPECT_FALSE(is_dns_name(text) || is_ip_address(text)) << text;
  }
}

}  // namespace
}  // namespace multiraft::security
