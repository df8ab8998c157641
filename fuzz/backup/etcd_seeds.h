#pragma once
// The seeds of the target backup_etcd, by their names.

#include <map>
#include <string>

#include "etcd/snapshot/bolt_writer.h"
#include "etcd/snapshot/schema.h"

namespace multiraft::fuzz {

/// An input has room for eight small pages, so each seed has only one of the optional buckets.
inline std::map<std::string, std::string> etcd_seeds() {
  std::map<std::string, std::string> seeds;
  using etcd_snapshot::encode_revision;
  const std::string optional_records[][3] = {
      {"lease", mvcc::lease_key(7).substr(1), "\x08\x07\x10\x3c"},
      {"auth", "authEnabled", "\x01"},
      {"authUsers", "u", "\x0a\x01u\x1a\x01r"},
      {"authRoles", "r", "\x0a\x01r\x12\x05\x08\x01\x12\x01k"},
      {"multiraft", "settings", "any"}};
  for (const auto& [bucket, key, value] : optional_records) {
    etcd_snapshot::BoltWriter writer(512);
    std::string pages;
    mvccpb::KeyValue record;
    record.set_create_revision(2);
    record.set_version(1);
    record.set_value("v");
    for (int64_t revision = 2; revision <= 8; ++revision) {
      record.set_key(std::to_string(revision % 4));
      record.set_mod_revision(revision);
      record.set_lease(revision % 2 * 7);
      writer.add(encode_revision({revision, 0}) + (revision == 8 ? "t" : ""),
                 record.SerializeAsString(), pages);
    }
    writer.end_bucket("key", pages);
    writer.add("finishedCompactRev", encode_revision({2, 0}), pages);
    writer.add("storageVersion", "3.6.0", pages);
    writer.end_bucket("meta", pages);
    writer.add(key, value, pages);
    writer.end_bucket(bucket, pages);
    const etcd_snapshot::BoltLayout layout = writer.finish(pages);
    seeds[bucket] = first_pages(layout) + pages;
  }
  return seeds;
}

}  // namespace multiraft::fuzz
