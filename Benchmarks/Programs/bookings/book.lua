-- For wrk with one thread: each connection books a seat, and sends the next request as soon as it has any response.
-- The arguments are the token, and the share of the bookings that ask for the same seat.

local headers, taken
local sent = 0
-- These are global, because done() runs in another Lua state and reads them through the thread.
succeeded, rejected, failed = 0, 0, 0

function setup(thread)
    worker = thread
end

function init(arguments)
    headers = {["Content-Type"] = "application/json", Authorization = "Bearer " .. arguments[1]}
    taken = tonumber(arguments[2])
end

function request()
    sent = sent + 1
    -- The random prefix spreads the keys over the indexes, as real IDs do.
    local id = string.format("%08x-%d", math.random(0, 2 ^ 31 - 1), sent)
    local seat = math.random() < taken and "A1" or id
    return wrk.format("PUT", "/bookings/" .. id, headers, '{"seat":"' .. seat .. '"}')
end

function response(_, _, body)
    if body:find('"succeeded"', 1, true) then
        succeeded = succeeded + 1
    elseif body:find('"compensated"', 1, true) and body:find("The seat is taken", 1, true) then
        rejected = rejected + 1
    else
        failed = failed + 1
    end
end

function done(summary)
    local errors = summary.errors
    local lost = errors.connect + errors.read + errors.write + errors.timeout
    print(string.format("succeeded=%d rejected=%d failed=%d", worker:get("succeeded"), worker:get("rejected"), worker:get("failed") + lost))
end
