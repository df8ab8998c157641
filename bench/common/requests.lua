-- wrk script: writes or reads random keys of a cluster.
-- Arguments behind `--`: SYSTEM (multiraft|v1|keyspace|plain) OPERATION (put|get|fill|txn) KEYS
-- VALUE_BYTES or, for `plain`, a path to GET. `bundle METHOD PATH VALUE_BYTES` sends full bundles of
-- that request. Prints one JSON line at the end. The threads take the
-- ports in the environment's PORTS, "9090,9091", in turn. For multiraft a list of groups per thread
-- may follow, "1,4,5" "2,3"; the default is group 1. BENCH_TOKEN and the lines in BENCH_HEADERS are
-- sent with every request.

local with_idempotency_key = require("idempotency_keys")

local requests = {}
local in_order = false
local position = 0
-- wrk starts each thread before it prepares the next, and its clock only after the last. So many
-- keys get no prepared requests, but are put between a head and a tail.
local prepared_max = 10000
local keys, head, tail

-- A transaction of 32 puts to neighbouring keys, which lie in one range.
local function puts_below(key, value)
  local puts = {}
  for i = 1, 32 do
    puts[i] = string.format('{"put":{"key":"%s/%02d","value":"%s"}}', key, i, value)
  end
  return '{"then":[' .. table.concat(puts, ",") .. "]}"
end

local function request_for(system, operation, group, key, value)
  local json = { ["Content-Type"] = "application/json" }
  if system == "keyspace" or system == "v1" then
    local base = system == "v1" and "/v1/groups/" .. group or "/v1"
    if operation == "txn" then return wrk.format("POST", base .. "/txn", json, puts_below(key, value)) end
    local path = base .. "/kv/" .. key
    if operation == "get" then return wrk.format("GET", path) end
    return wrk.format("PUT", path, {}, value)
  end
  if operation == "get" then return wrk.format("GET", "/" .. group .. "/" .. key) end
  return wrk.format("PUT", "/" .. group, json, '{"Key":"' .. key .. '","Value":"' .. value .. '"}')
end

local function with_token(request)
  local token = os.getenv("BENCH_TOKEN") or ""
  local lines = os.getenv("BENCH_HEADERS") or ""
  if token ~= "" then lines = lines .. "Authorization: Bearer " .. token .. "\r\n" end
  return (request:gsub("\r\n", "\r\n" .. lines, 1))
end

local threads = 0

function setup(thread)
  local ports = {}
  for port in os.getenv("PORTS"):gmatch("%d+") do ports[#ports + 1] = port end
  thread.addr = wrk.lookup("127.0.0.1", ports[threads % #ports + 1])[1]
  threads = threads + 1
  thread:set("thread_number", threads)
end

function init(args)
  local system, operation = args[1], args[2]
  if system == "plain" then
    requests[1] = with_token(wrk.format("GET", operation))
    return
  end
  if system == "bundle" then
    local value = string.rep("v", tonumber(args[4]))
    local one = string.format("%s %s HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s",
      operation, args[3], #value, value)
    requests[1] = with_token(wrk.format("POST", "/v1/bundle", {}, string.rep(one, 64)))
    return
  end
  keys = tonumber(args[3])
  local value = string.rep("v", tonumber(args[4]))
  local groups = {}
  for group in (args[4 + thread_number] or "1"):gmatch("%d+") do groups[#groups + 1] = group end
  math.randomseed(os.time() * 100 + thread_number)
  local key_in_path = (system == "keyspace" or system == "v1") and #groups == 1
  if keys > prepared_max and key_in_path and (operation == "put" or operation == "get") then
    local pattern = with_token(request_for(system, operation, groups[1], "key-#", value))
    head, tail = pattern:match("^(.-)#(.*)$")
    return
  end
  for i = 1, math.max(keys, #groups) do
    local key = string.format("key-%012d", i) -- 16 bytes.
    requests[i] = with_token(request_for(system, operation, groups[i % #groups + 1], key, value))
  end
  in_order = operation == "fill"
end

local function next_request()
  if head then return string.format("%s%012d%s", head, math.random(keys), tail) end
  if in_order then
    position = position % #requests + 1
    return requests[position]
  end
  return requests[math.random(#requests)]
end

function request() return with_idempotency_key(next_request()) end

function done(summary, latency, _)
  local errors = summary.errors
  io.write(string.format(
    '{"requests":%d,"seconds":%.6f,"p50_us":%d,"p99_us":%d,"p999_us":%d,"refused":%d,"broken":%d}\n',
    summary.requests, summary.duration / 1e6, latency:percentile(50), latency:percentile(99),
    latency:percentile(99.9), errors.status, errors.connect + errors.read + errors.write + errors.timeout))
end
