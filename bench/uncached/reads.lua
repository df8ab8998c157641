-- wrk script: reads random keys. Arguments: `keyspace` or `store`, and the number of keys.
-- A key is a number of twelve digits, which a store's JSON gateway takes for base64.

local kind, keys

function init(args)
  kind, keys = args[1], tonumber(args[2])
  math.randomseed(os.time())
end

function request()
  local key = string.format("%012d", math.random(keys) - 1)
  if kind == "keyspace" then return wrk.format("GET", "/v1/kv/" .. key) end
  return wrk.format("POST", "/v3/kv/range", {}, '{"key":"' .. key .. '"}')
end

function done(summary)
  local errors = summary.errors
  print(string.format('{"rate":%f,"failed":%d}',
    (summary.requests - errors.status) * 1e6 / summary.duration,
    errors.status + errors.connect + errors.read + errors.write + errors.timeout))
end
