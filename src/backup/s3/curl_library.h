#pragma once
// libcurl, loaded on first use. It needs some thirty other libraries, so linking it would slow the
// start of every command of multiraftctl by almost half.

#include <curl/curl.h>

#include "multiraft/status.h"

namespace multiraft::s3 {

struct CurlLibrary {
  decltype(&curl_easy_init) easy_init = nullptr;
  decltype(&curl_easy_cleanup) easy_cleanup = nullptr;
  decltype(&curl_easy_reset) easy_reset = nullptr;
  decltype(&curl_easy_setopt) easy_setopt = nullptr;
  decltype(&curl_easy_perform) easy_perform = nullptr;
  decltype(&curl_easy_strerror) easy_strerror = nullptr;
  decltype(&curl_slist_append) slist_append = nullptr;
  decltype(&curl_slist_free_all) slist_free_all = nullptr;
};

/// Thread-safe. The library stays loaded until the process ends.
const Result<CurlLibrary>& curl_library();

}  // namespace multiraft::s3
