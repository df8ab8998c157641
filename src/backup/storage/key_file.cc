// Reads the key with which backups are encrypted.

#include <absl/strings/ascii.h>

#include <algorithm>
#include <boost/algorithm/hex.hpp>

#include "backup/storage/packing.h"
#include "base/base64.h"
#include "base/typed_text.h"
#include "env/whole_file.h"

namespace multiraft::storage {
namespace {

constexpr size_t kEncryptionKeyBytes = EncryptionKey().bytes.size();

bool is_text(std::string_view bytes) {
  return std::ranges::all_of(
      bytes, [](unsigned char c) { return absl::ascii_isprint(c) || absl::ascii_isspace(c); });
}

/// The bytes that the file encodes, of any number.
std::string decode_key(std::string_view file) {
  const Result<std::string_view> text = without_byte_order_mark(file);
  if (text && is_text(trim_blanks(*text))) {
    // Text never counts as raw bytes, because a password of 32 characters is not a random key.
    std::string digits(trim_blanks(*text));
    std::erase_if(digits, absl::ascii_isspace);  // xxd and base64 wrap their lines.
    if (digits.size() == 2 * kEncryptionKeyBytes &&
        std::ranges::all_of(digits, absl::ascii_isxdigit)) {
      return boost::algorithm::unhex(digits);
    }
    if (trim_blanks(*text).find(' ') != std::string_view::npos) return "";
    return decode_base64(digits).value_or("");
  }
  const std::string_view rest = file.substr(std::min(file.size(), kEncryptionKeyBytes));
  if (rest == "\n" || rest == "\r\n") file.remove_suffix(rest.size());
  return std::string(file);
}

}  // namespace

Result<EncryptionKey> read_key_file(env::FileSystem& fs, const std::string& path) {
  const std::string advice =
      "To make a key for new backups, run `(umask 077; openssl rand -hex 32 > FILE)`";
  const Result<std::string> file = env::read_whole_file(fs, path, 1);
  if (!file) {
    return Status(StatusCode::kInvalidArgument,
                  "cannot read the key file: " + file.status().message() + ". " + advice);
  }
  const std::string bytes = decode_key(*file);
  if (bytes.size() != kEncryptionKeyBytes) {
    return Status(StatusCode::kInvalidArgument,
                  path +
                      " is not a key file: it must hold 32 random bytes, either raw or as "
                      "hexadecimal or base64 text in UTF-8. " +
                      advice);
  }
  EncryptionKey key;
  std::ranges::copy(bytes, key.bytes.begin());
  return key;
}

}  // namespace multiraft::storage
