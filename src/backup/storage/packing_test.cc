#include "backup/storage/packing.h"

#include <absl/strings/escaping.h>
#include <gtest/gtest.h>
#include <boost/algorithm/hex.hpp>

#include "backup/storage/packed_format.h"
#include "backup/storage/testing/memory_storage.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/prng.h"
#include "env/memory/memory_file_system.h"
#include "env/posix/posix_env.h"

namespace multiraft::storage {
namespace {

// A separate program has computed these from the description of the format.
constexpr const char* kPlainGolden =
    "894d525041434b0a010000000000000000000000000000000000000000000000000000000000000000000000000000"
    "000000000000000000000000001106768f03000000006f6e65c7f60684030000000074776fe46d290d030000000165"
    "6e642af44394";
constexpr const char* kEncryptedGolden =
    "894d525041434b0a0100010073737373737373737373737373737373737373737373737373737373737373739108b3"
    "617bf9c9710af8deb7f5ca43e8f90ea8ad03000000006885247fad99d3d2390427e03bf261443ffd51030000000047"
    "7a92c44f1db790d9f5655355ff9393bae0a4030000000190d5b9d3df2f20437303cc140ed0e9f1f31fd4";
constexpr const char* kCompressedGolden =
    "894d525041434b0a010000000000000000000000000000000000000000000000000000000000000000000000000000"
    "000000000000000000000000001106768f110000000328b52ffd206445000010787801003f012c1f6ce7f1";
constexpr size_t kHeaderSize = 64;

EncryptionKey key_of(char byte) {
  EncryptionKey key;
  key.bytes.fill(static_cast<unsigned char>(byte));
  return key;
}

class PackingTest : public testing::Test {
 protected:
  std::unique_ptr<Storage> open(const Packing& packing) {
    return with_packing(*env_, subdirectory(memory_, ""), packing);
  }
  Result<std::string> unpack(const std::string& file, const Packing& packing) {
    memory_.put("f", file);
    return read_small(*open(packing), "f", size_t{16} << 20);
  }
  static std::string pack_three_frames(const Packing& packing) {
    auto packer = Packer::start(packing, std::string(32, 's'));
    std::string file = (*packer)->header();
    file += (*packer)->pack("one", false);
    file += (*packer)->pack("two", false);
    return file.append((*packer)->pack("end", true));
  }

  const std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  MemoryStorage memory_;
  const Packing plain_{};
  const Packing encrypted_{.key = key_of('k')};
};

TEST_F(PackingTest, GoldenBytes) {
  EXPECT_EQ(absl::BytesToHexString(pack_three_frames(plain_)), kPlainGolden);
  EXPECT_EQ(absl::BytesToHexString(pack_three_frames(encrypted_)), kEncryptedGolden);
  EXPECT_EQ(*unpack(boost::algorithm::unhex<std::string>(kPlainGolden), plain_), "onetwoend");
  EXPECT_EQ(*unpack(boost::algorithm::unhex<std::string>(kEncryptedGolden), encrypted_),
            "onetwoend");
  EXPECT_EQ(*unpack(boost::algorithm::unhex<std::string>(kCompressedGolden), plain_),
            std::string(100, 'x'));
}

TEST_F(PackingTest, AnyContent_IsReadAsItWasWritten) {
  constexpr size_t kFrame = kFrameContentBytesMax;
  const std::vector<size_t> sizes = {0, 1, 7, 8, kFrame - 1, kFrame, kFrame + 1, 2 * kFrame};
  for (uint64_t seed = 0; seed < 4 * sizes.size(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Prng random(seed);
    std::string content(random.between(0, 1) == 0 ? kPackedMagic : "");
    const uint64_t mask = random.between(0, 1) == 0 ? 3 : UINT64_MAX;
    while (content.size() < sizes[seed / 4]) ByteWriter(content).u64(random.next() & mask);
    content.resize(sizes[seed / 4]);
    Packing packing = seed % 2 == 0 ? plain_ : encrypted_;
    packing.compresses = seed % 4 < 2;
    const auto storage = open(packing);
    auto writer = storage->create("f");
    for (size_t at = 0, step = 0; at < content.size(); at += step) {
      step = random.between(0, content.size());
      ASSERT_TRUE((*writer)->append(std::string_view(content).substr(at, step)));
    }
    ASSERT_TRUE((*writer)->finish());
    memory_.set_read_bytes(random.between(1, content.size() + 1));
    EXPECT_TRUE(*read_small(*storage, "f", content.size()) == content);
  }
}

TEST_F(PackingTest, ChangedTruncatedExtendedOrReorderedFile_IsCorrupt) {
  for (const Packing& packing : {plain_, encrypted_}) {
    const std::string file = pack_three_frames(packing);
    const auto code = [&](const std::string& bytes) {
      return unpack(bytes, packing).status().code();
    };
    for (size_t bit = 0; bit < 8 * file.size(); ++bit) {
      std::string changed = file;
      changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ (1 << (bit % 8)));
      ASSERT_EQ(code(changed), StatusCode::kCorruption) << bit;
    }
    for (size_t size = packing.key ? 0 : 1; size < file.size(); ++size) {
      ASSERT_EQ(code(file.substr(0, size)), StatusCode::kCorruption) << size;
    }
    const size_t size = (file.size() - kHeaderSize) / 3;
    const auto frame = [&](size_t number) {
      return file.substr(kHeaderSize + number * size, size);
    };
    const std::string header = file.substr(0, kHeaderSize);
    EXPECT_EQ(code(header + frame(0) + frame(1) + frame(2)), StatusCode::kOk);
    EXPECT_EQ(code(header + frame(1) + frame(0) + frame(2)), StatusCode::kCorruption);
    EXPECT_EQ(code(header + frame(0) + frame(2)), StatusCode::kCorruption);
    EXPECT_EQ(code(file + "x"), StatusCode::kCorruption);
  }
}

TEST_F(PackingTest, DamagedFrame_DoesNotReachTheSink) {
  std::string file = pack_three_frames(encrypted_);
  file.back() = static_cast<char>(~file.back());
  memory_.put("f", file);
  std::string seen;
  EXPECT_FALSE(open(encrypted_)->read("f", [&](std::string_view bytes) {
    seen += bytes;
    return Status::ok();
  }));
  EXPECT_EQ(seen, "onetwo");
}

TEST_F(PackingTest, WrongMissingOrNeedlessKey_IsNotDamage) {
  const auto expect = [&](const std::string& file, const Packing& packing, const char* text) {
    const Status status = unpack(file, packing).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    EXPECT_TRUE(status.message().starts_with(text)) << status.message();
  };
  expect(pack_three_frames(encrypted_), {.key = key_of('x')}, "memory/f is encrypted with another");
  expect(pack_three_frames(encrypted_), plain_, "memory/f is encrypted; give its key");
  expect(pack_three_frames(plain_), encrypted_, "memory/f is not encrypted");
  expect("a file of an old release", encrypted_, "memory/f is not encrypted");
  expect("old", encrypted_, "memory/f is not encrypted");
}

TEST_F(PackingTest, NewerVersion_IsUnsupported) {
  std::string file = pack_three_frames(plain_);
  file[kPackedMagic.size()] = 2;
  ByteWriter(file).patch_u32(kHeaderSize - 4, crc32c(file.substr(0, kHeaderSize - 4)));
  EXPECT_EQ(unpack(file, plain_).status().code(), StatusCode::kUnsupported);
}

TEST_F(PackingTest, ManifestStaysReadable_UnlessThereIsAKey) {
  const std::string text(10'000, 'm');
  ASSERT_TRUE(write_small(*open(plain_), "base/MANIFEST", text));
  ASSERT_TRUE(write_small(*open(plain_), "base/range-1", text));
  ASSERT_TRUE(write_small(*open({.compresses = false}), "range-2", text));
  ASSERT_TRUE(write_small(*open(encrypted_), "a/MANIFEST", text));
  ASSERT_TRUE(write_small(*open(encrypted_), "b/MANIFEST", text));
  auto files = memory_.files();
  EXPECT_EQ(files["base/MANIFEST"], text);
  EXPECT_EQ(files["range-2"], text);
  EXPECT_LT(files["base/range-1"].size(), 200U);
  EXPECT_EQ(files["a/MANIFEST"].find("mmmmmmmm"), std::string::npos);
  EXPECT_NE(files["a/MANIFEST"].substr(kHeaderSize), files["b/MANIFEST"].substr(kHeaderSize));
}

Result<EncryptionKey> parse_key(const std::string& content) {
  env::MemoryFileSystem fs;
  EXPECT_TRUE(fs.create_directories("/keys"));
  EXPECT_TRUE(fs.write_file_atomically("/keys/key", content));
  return read_key_file(fs, "/keys/key");
}

TEST(KeyFileTest, UsualForms_GiveTheSameKey) {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Prng random(seed);
    std::string raw(seed % 4 == 0 ? "\xef\xbb\xbf" : seed % 4 == 1 ? "\xff\xfe" : "");
    while (raw.size() < 32) ByteWriter(raw).u8(static_cast<uint8_t>(random.next()));
    if (seed % 5 == 0) raw.back() = '\n';
    const std::string hex = absl::BytesToHexString(raw);
    for (const std::string& file : {raw, raw + "\n", hex, hex + "\n", "\xef\xbb\xbf" + hex + "\r\n",
                                    hex.substr(0, 60) + "\n" + hex.substr(60) + "\n",
                                    encode_base64(raw) + "\n", encode_base64(raw, Base64::kUrl)}) {
      const auto key = parse_key(file);
      ASSERT_TRUE(key) << absl::CEscape(file);
      EXPECT_EQ(std::string(key->bytes.begin(), key->bytes.end()), raw);
    }
  }
}

TEST(KeyFileTest, AnythingElse_SaysHowToMakeAKey) {
  for (const std::string& file :
       {std::string(), std::string("secret\n"), std::string(32, 'a'), std::string(31, 'a') + "\n",
        std::string(63, 'a'), std::string(128, 'a'), std::string(33, '\x81'),
        std::string("correct horse battery staple and a few more words here")}) {
    const Status status = parse_key(file).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << file;
    EXPECT_NE(status.message().find("openssl rand -hex 32"), std::string::npos);
  }
}

}  // namespace
}  // namespace multiraft::storage
