#include "cli/rows/two_pass_file.h"

#include <unistd.h>

#include <cstdlib>
#include <utility>

#include "cli/input.h"
#include "env/posix/posix_env.h"

namespace multiraft::cli {

Result<TwoPassFile> TwoPassFile::open(const std::string& path) {
  TwoPassFile input;
  input.file_.reset(path == "-" ? fdopen(dup(STDIN_FILENO), "rb")
                                : std::fopen(path.c_str(), "rbe"));
  if (!input.file_) return Status(StatusCode::kIoError, file_error(path));
  if (ftello(input.file_.get()) == 0) return input;
  input.pipe_ = std::move(input.file_);
  const std::string directory = temporary_directory();
  std::string& name = input.copy_name_;
  name = directory + "/multiraftctl-XXXXXX";
  const int descriptor = mkstemp(name.data());
  if (descriptor >= 0) input.file_.reset(fdopen(descriptor, "w+b"));
  if (!input.file_) {
    return Status(StatusCode::kIoError,
                  file_error(directory) + "; set TMPDIR to a directory that can be written");
  }
  unlink(name.c_str());
  const Result<env::SpaceInfo> space =
      env::make_posix_environment()->file_system().space(directory);
  if (space && space->total_bytes > 0) input.copy_bytes_max_ = space->free_bytes / 2;
  return input;
}

ByteSource TwoPassFile::from_start() {
  std::rewind(file_.get());
  return [this, stored = bytes_of_file(file_.get())]() -> Result<std::string> {
    MR_RETURN_IF_ERROR(failure_);
    Result<std::string> bytes = stored();
    if (bytes && bytes->empty() && pipe_) return copy_more();
    return bytes;
  };
}

Result<std::string> TwoPassFile::copy_more() {
  Result<std::string> bytes = bytes_of_file(pipe_.get())();
  if (!bytes) return bytes;
  if (bytes->empty()) {
    pipe_.reset();
    return bytes;
  }
  copy_bytes_ += bytes->size();
  if (copy_bytes_ > copy_bytes_max_) {
    failure_ = {StatusCode::kNoSpace, "the input is too large: its copy in " +
                                          copy_name_.substr(0, copy_name_.rfind('/')) +
                                          " may take half of the free space, " +
                                          std::to_string(copy_bytes_max_) +
                                          " bytes; import a file, or set TMPDIR to a larger disk"};
    return failure_;
  }
  // After a failure the copy lacks these bytes, so no later pass may succeed either.
  if (std::fwrite(bytes->data(), bytes->size(), 1, file_.get()) != 1 ||
      std::fflush(file_.get()) != 0) {
    failure_ = {StatusCode::kIoError, file_error(copy_name_) + "; set TMPDIR to a larger disk"};
    return failure_;
  }
  return bytes;
}

}  // namespace multiraft::cli
