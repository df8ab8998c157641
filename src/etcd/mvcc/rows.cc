#include "etcd/mvcc/rows.h"

#include "base/bytes.h"
#include "etcd/api/validation.h"

namespace multiraft::mvcc {
namespace {

constexpr uint8_t kMetaFormat = 1;
constexpr size_t kHeadBytes = 40;
constexpr size_t kHistoryKeyBytes = 13;
/// Leaves room for a jump, so that no sum overflows.
constexpr uint64_t kCounterMax = uint64_t{7} << 60;

void write_signed(ByteWriter& out, int64_t number) { out.u64(static_cast<uint64_t>(number)); }

int64_t read_counter(ByteReader& in) {
  const uint64_t number = in.u64();
  if (number > kCounterMax) in.fail();
  return static_cast<int64_t>(number);
}

void write_position(ByteWriter& out, Position position) {
  write_signed(out, position.revision);
  out.u32(position.number);
}

Position read_position(ByteReader& in) { return {read_counter(in), in.u32()}; }

void write_head(ByteWriter& out, const Head& head) {
  write_position(out, head.position);
  out.u32(head.history_bytes);
  write_signed(out, head.create_revision);
  write_signed(out, head.version);
  write_signed(out, head.lease);
}

Head read_head(ByteReader& in) {
  return {read_position(in), in.u32(), read_counter(in), read_counter(in),
          static_cast<int64_t>(in.u64())};
}

std::string numbered_key(Table table, int64_t number) {
  std::string key = row_key(table);
  ByteWriter(key).u64(__builtin_bswap64(static_cast<uint64_t>(number)));
  return key;
}

}  // namespace

std::string row_key(Table table, std::string_view rest) {
  std::string key;
  key.reserve(1 + rest.size());
  key.push_back(static_cast<char>(table));
  key.append(rest);
  return key;
}

std::string table_end(Table table) { return {static_cast<char>(static_cast<char>(table) + 1)}; }

std::string history_key(Position position) {
  std::string key = numbered_key(Table::kHistory, position.revision);
  ByteWriter(key).u32(__builtin_bswap32(position.number));
  return key;
}

std::optional<Position> position_of(std::string_view key) {
  ByteReader in(key);
  in.u8();
  const uint64_t revision = __builtin_bswap64(in.u64());
  const uint32_t number = __builtin_bswap32(in.u32());
  if (!in.complete() || revision > kCounterMax) return std::nullopt;
  return Position{static_cast<int64_t>(revision), number};
}

std::string lease_key(int64_t id) { return numbered_key(Table::kLeases, id); }

std::optional<int64_t> lease_of(std::string_view key) {
  ByteReader in(key);
  in.u8();
  const auto id = static_cast<int64_t>(__builtin_bswap64(in.u64()));
  return in.complete() ? std::optional(id) : std::nullopt;
}

std::string attached_key(int64_t lease, std::string_view key) {
  std::string row = numbered_key(Table::kAttached, lease);
  row.append(key);
  return row;
}

std::string encode_head(const Head& head) {
  std::string row;
  row.reserve(kHeadBytes);
  ByteWriter out(row);
  write_head(out, head);
  return row;
}

std::optional<Head> decode_head(std::string_view row) {
  ByteReader in(row);
  const Head head = read_head(in);
  return in.complete() && head.position.revision > 0 ? std::optional(head) : std::nullopt;
}

std::string encode_version(const Version& version) {
  std::string row;
  row.reserve(kHeadBytes + sizeof(uint16_t) + version.key.size() + version.value.size());
  ByteWriter out(row);
  Head stored = version.head;
  stored.position = version.before;
  stored.history_bytes = version.before_bytes;
  write_head(out, stored);
  out.u16(static_cast<uint16_t>(version.key.size()));
  out.bytes(version.key);
  out.bytes(version.value);
  return row;
}

std::optional<Version> decode_version(Position position, std::string_view row) {
  ByteReader in(row);
  Version version{read_head(in)};
  version.before = version.head.position;
  version.before_bytes = version.head.history_bytes;
  version.head.position = position;
  version.head.history_bytes = static_cast<uint32_t>(kHistoryKeyBytes + row.size());
  version.key = in.bytes(in.u16());
  version.value = in.bytes(in.remaining());
  const bool is_valid = !in.failed() && version.before < position && !version.key.empty() &&
                        version.key.size() <= etcd_api::kKeyBytesMax &&
                        version.value.size() <= etcd_api::kRequestBytesMax;
  return is_valid ? std::optional(version) : std::nullopt;
}

size_t value_bytes_of(std::string_view key, const Head& head) {
  const size_t other_bytes = kHistoryKeyBytes + kHeadBytes + sizeof(uint16_t) + key.size();
  return head.history_bytes > other_bytes ? head.history_bytes - other_bytes : 0;
}

std::string encode_lease(const LeaseRow& row) {
  std::string bytes;
  ByteWriter out(bytes);
  write_signed(out, row.lease.ttl_s);
  out.u64(row.lease.renewals);
  out.u64(row.keys);
  out.u64(row.key_bytes);
  return bytes;
}

std::optional<LeaseRow> decode_lease(int64_t id, std::string_view row) {
  ByteReader in(row);
  const LeaseRow found{{id, read_counter(in), in.u64()}, in.u64(), in.u64()};
  const bool is_valid = in.complete() && found.lease.ttl_s >= etcd_api::kLeaseSecondsMin &&
                        found.lease.ttl_s <= etcd_api::kLeaseSecondsMax;
  return is_valid ? std::optional(found) : std::nullopt;
}

std::string encode_meta(const Meta& meta) {
  std::string row;
  row.reserve(sizeof meta);
  ByteWriter out(row);
  out.u8(kMetaFormat);
  write_signed(out, meta.revision);
  write_signed(out, meta.compacted);
  write_position(out, meta.released);
  write_position(out, meta.buried);
  for (const uint64_t number :
       {meta.bytes_used, meta.leases, meta.renewals, meta.settings.id, meta.settings.epoch,
        meta.settings.version, meta.settings.quota_bytes}) {
    out.u64(number);
  }
  return row;
}

std::optional<Meta> decode_meta(std::string_view row) {
  ByteReader in(row);
  const uint8_t format = in.u8();
  Meta meta{read_counter(in), read_counter(in), read_position(in), read_position(in)};
  for (uint64_t* number :
       {&meta.bytes_used, &meta.leases, &meta.renewals, &meta.settings.id, &meta.settings.epoch,
        &meta.settings.version, &meta.settings.quota_bytes}) {
    *number = in.u64();
  }
  const bool is_valid = in.complete() && format == kMetaFormat && meta.revision > 0 &&
                        meta.compacted <= meta.revision;
  return is_valid ? std::optional(meta) : std::nullopt;
}

std::string encode_list(const std::vector<std::string>& items) {
  std::string row;
  ByteWriter out(row);
  out.u32(static_cast<uint32_t>(items.size()));
  for (const std::string& item : items) out.sized(item);
  return row;
}

std::optional<std::vector<std::string>> decode_list(std::string_view row) {
  ByteReader in(row);
  std::vector<std::string> items;
  for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) items.emplace_back(in.sized());
  if (!in.complete()) return std::nullopt;
  return items;
}

std::string encode_permission(const etcdserverpb::Permission& permission) {
  std::string item;
  ByteWriter out(item);
  out.u32(static_cast<uint32_t>(permission.permtype()));
  out.sized(permission.key());
  out.bytes(permission.range_end());
  return item;
}

std::optional<etcdserverpb::Permission> decode_permission(std::string_view item) {
  using etcdserverpb::Permission;
  ByteReader in(item);
  Permission permission;
  const uint32_t type = in.u32();
  permission.set_key(std::string(in.sized()));
  permission.set_range_end(std::string(in.bytes(in.remaining())));
  if (in.failed() || type > Permission::READWRITE) return std::nullopt;
  permission.set_permtype(static_cast<Permission::Type>(type));
  return permission;
}

}  // namespace multiraft::mvcc
