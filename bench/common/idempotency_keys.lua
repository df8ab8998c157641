-- The counterpart of idempotency_keys.py for the scripts of wrk. The module is a function that adds
-- a new idempotency key to the text of a write to multiraft, and leaves other requests unchanged.

if os.getenv("BENCH_IDEMPOTENCY_KEYS") == "0" then
  return function(request) return request end
end

-- os.time() has only whole seconds, and a busy group may not remember keys for that long.
local ffi = require("ffi")
ffi.cdef([[
  struct bench_time { long seconds, microseconds; };
  int gettimeofday(struct bench_time* time, void* zone);
  long getrandom(void* bytes, size_t size, unsigned flags);
]])
local now = ffi.new("struct bench_time")
local random = ffi.new("uint32_t[3]")
ffi.C.getrandom(random, 12, 0)
local prefix = string.format("%08x%08x%08x", random[0], random[1], random[2])
local sent = 0

return function(request)
  if request:sub(1, 16) == "POST /v1/bundle " then return request end
  -- Reads, and the calls of etcd's API, take no key.
  if request:sub(1, 4) == "GET " or request:sub(1, 9) == "POST /v3/" then return request end
  sent = sent + 1
  ffi.C.gettimeofday(now, nil)
  local now_ms = tonumber(now.seconds) * 1000 + math.floor(tonumber(now.microseconds) / 1000)
  local _, line_end = request:find("\r\n", 1, true)
  -- The multiplication scatters the keys, because those of the libraries have no order either.
  local lines = string.format("Idempotency-Key: %08x%s\r\nIdempotency-Time: %.0f\r\n",
    sent * 2654435 % 2 ^ 31, prefix, now_ms)
  return request:sub(1, line_end) .. lines .. request:sub(line_end + 1)
end
