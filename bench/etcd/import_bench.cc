// Writes a snapshot file of etcd, and reads it as `multiraftctl group restore` does. Prints the
// peak memory, and the time as a multiple of that for only hashing the file. The file is kept.
//
//   bench_etcd_import DIRECTORY [FILE_MIB=2048] [VALUE_BYTES=16]
//
// Small values are the worst case. The keys are in random order, and all of them have a lease.

#include <sys/resource.h>

#include <cstdio>
#include <cstdlib>
#include <string>

#include "base/assert.h"
#include "env/posix/posix_env.h"
#include "etcd/api/storage.pb.h"
#include "etcd/snapshot/bolt_reader.h"
#include "etcd/snapshot/bolt_writer.h"
#include "etcd/snapshot/importer.h"
#include "etcd/snapshot/schema.h"
#include "etcd/snapshot/sha256.h"

using namespace multiraft;
using namespace multiraft::etcd_snapshot;

namespace {

constexpr size_t kMiB = size_t{1} << 20;
constexpr int64_t kLeases = 1'000;

void write_bytes(env::File& file, uint64_t offset, std::string_view bytes) {
  MR_ASSERT(file.write_at(offset, {&bytes, 1}).is_ok());
}

void write_database(env::File& file, uint64_t file_bytes, size_t value_bytes) {
  constexpr uint32_t kPageBytes = 4096;
  BoltWriter writer(kPageBytes);
  uint64_t offset = BoltWriter::kFirstPage * kPageBytes;
  std::string pages;
  mvccpb::KeyValue record;
  record.set_value(std::string(value_bytes, 'v'));
  record.set_version(1);
  for (int64_t revision = 2; offset < file_bytes; ++revision) {
    record.set_key("/registry/" +
                   std::to_string(static_cast<uint64_t>(revision) * 0x9e3779b97f4a7c15));
    record.set_create_revision(revision);
    record.set_mod_revision(revision);
    record.set_lease(1 + revision % kLeases);
    writer.add(encode_revision({revision, 0}), record.SerializeAsString(), pages);
    if (pages.size() < kMiB) continue;
    write_bytes(file, offset, pages);
    offset += pages.size();
    pages.clear();
  }
  writer.end_bucket(kKeyBucket, pages);
  for (int64_t id = 1; id <= kLeases; ++id) {
    etcdstoragepb::Lease lease;
    lease.set_id(id);
    lease.set_ttl(3'600);
    writer.add(mvcc::lease_key(id).substr(1), lease.SerializeAsString(), pages);
  }
  writer.end_bucket(kLeaseBucket, pages);
  writer.end_bucket(kMetaBucket, pages);
  write_bytes(file, 0, first_pages(writer.finish(pages)));
  write_bytes(file, offset, pages);
}

void append_hash(env::File& file) {
  const uint64_t size = *file.size();
  Sha256 hash;
  for (uint64_t offset = 0; offset < size; offset += kMiB)
    hash.add(*read_bytes(file, offset, kMiB));
  write_bytes(file, size, hash.finish());
}

rusage usage() {
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  return used;
}

double cpu_seconds() {
  const rusage used = usage();
  return static_cast<double>(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
         static_cast<double>(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
}

int fail(const std::string& message) {
  std::fprintf(stderr, "%s\n", message.c_str());
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) return fail("usage: bench_etcd_import DIRECTORY [FILE_MIB] [VALUE_BYTES]");
  const std::string directory = argv[1];
  const size_t file_mib = argc > 2 ? std::strtoul(argv[2], nullptr, 10) : 2'048;
  const size_t value_bytes = argc > 3 ? std::strtoul(argv[3], nullptr, 10) : 16;
  const auto env = env::make_posix_environment();
  const auto file = env->file_system().open(directory + "/bench.db", env::OpenMode::kCreateNew);
  if (!file) return fail(file.status().message());
  write_database(**file, file_mib * kMiB, value_bytes);

  const double written_s = cpu_seconds();
  append_hash(**file);
  const double hashed_s = cpu_seconds();
  const auto importer = Importer::open(*env, **file, {directory});
  if (!importer) return fail(importer.status().message());
  size_t keys = 0;
  const Status read = (*importer)->for_each_row([&](std::string_view key, std::string_view) {
    if (key.front() == static_cast<char>(mvcc::Table::kKeys)) ++keys;
    return Status::ok();
  });
  if (!read) return fail(read.message());
  const double import_s = cpu_seconds() - hashed_s;
  std::printf("%zu MiB, %zu keys: peak memory %ld MiB; %.1f s of CPU, %.1f times the hash alone\n",
              file_mib, keys, usage().ru_maxrss / 1'024, import_s,
              import_s / (hashed_s - written_s));
  return 0;
}
