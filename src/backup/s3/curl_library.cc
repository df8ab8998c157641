#include "backup/s3/curl_library.h"

#include <dlfcn.h>

#include <string>

namespace multiraft::s3 {
namespace {

template <class Function>
bool find_function(void* library, const char* name, Function& function) {
  function = reinterpret_cast<Function>(dlsym(library, name));
  return function != nullptr;
}

Status unusable_curl(const std::string& why) {
  return {StatusCode::kIoError, "S3 needs libcurl (the package libcurl4 on Debian): " + why};
}

Result<CurlLibrary> load_curl() {
  void* const library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  // NOLINTNEXTLINE(concurrency-mt-unsafe): glibc keeps this message per thread.
  if (library == nullptr) return unusable_curl(dlerror());
  CurlLibrary curl;
  decltype(&curl_global_init) global_init = nullptr;
  if (!find_function(library, "curl_global_init", global_init) ||
      !find_function(library, "curl_easy_init", curl.easy_init) ||
      !find_function(library, "curl_easy_cleanup", curl.easy_cleanup) ||
      !find_function(library, "curl_easy_reset", curl.easy_reset) ||
      !find_function(library, "curl_easy_setopt", curl.easy_setopt) ||
      !find_function(library, "curl_easy_perform", curl.easy_perform) ||
      !find_function(library, "curl_easy_strerror", curl.easy_strerror) ||
      !find_function(library, "curl_slist_append", curl.slist_append) ||
      !find_function(library, "curl_slist_free_all", curl.slist_free_all)) {
    return unusable_curl("libcurl.so.4 lacks a function");
  }
  if (global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) return unusable_curl("it failed to initialize");
  return curl;
}

}  // namespace

const Result<CurlLibrary>& curl_library() {
  static const Result<CurlLibrary> kLibrary = load_curl();
  return kLibrary;
}

}  // namespace multiraft::s3
