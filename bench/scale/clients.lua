-- wrk script: the clients of one node, which read and write random keys of the sharded keyspace.
-- Arguments behind `--`: KEYS VALUE_BYTES WRITE_PERCENT ZIPF_EXPONENT MEAN_PAUSE_MS SEED.
-- The exponent 0 gives uniform keys. Prints one line of JSON at the end.

local with_idempotency_key = require("idempotency_keys")
local keys_by_rank, cumulative_weights = {}, {}
local value, write_percent, mean_pause_ms, only_thread
sent_bytes = 0 -- Global, so that done() can read it from the thread.

function setup(thread) only_thread = thread end

function init(args)
  local keys, exponent = tonumber(args[1]), tonumber(args[4])
  value = string.rep("v", tonumber(args[2]))
  write_percent, mean_pause_ms = tonumber(args[3]), tonumber(args[5])
  if mean_pause_ms == 0 then delay = nil end
  -- Popular keys are scattered over the keyspace. The seed is fixed for this shuffle, so that the
  -- clients of all nodes prefer the same keys.
  math.randomseed(1)
  for rank = 1, keys do
    local other = math.random(rank)
    keys_by_rank[rank] = keys_by_rank[other]
    keys_by_rank[other] = rank - 1
    cumulative_weights[rank] = (cumulative_weights[rank - 1] or 0) + rank ^ -exponent
  end
  math.randomseed(tonumber(args[6]))
end

local function random_key()
  local low, high = 1, #cumulative_weights
  local weight = math.random() * cumulative_weights[high]
  while low < high do
    local middle = math.floor((low + high) / 2)
    if cumulative_weights[middle] < weight then low = middle + 1 else high = middle end
  end
  return keys_by_rank[low]
end

-- Pauses are random, because clients that send in step would share batches.
function delay() return math.floor(-mean_pause_ms * math.log(1 - math.random()) + 0.5) end

function request()
  local path = string.format("/v1/kv/key-%012d", random_key())
  local writes = math.random(100) <= write_percent
  local text = writes and wrk.format("PUT", path, {}, value) or wrk.format("GET", path)
  text = with_idempotency_key(text)
  sent_bytes = sent_bytes + #text
  return text
end

function done(summary)
  local errors = summary.errors
  io.write(string.format('{"succeeded":%d,"failed":%d,"bytes":%d,"seconds":%.6f}\n',
    summary.requests - errors.status,
    errors.status + errors.connect + errors.read + errors.write + errors.timeout,
    summary.bytes + only_thread:get("sent_bytes"), summary.duration / 1e6))
end
