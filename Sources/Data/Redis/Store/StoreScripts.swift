/// The atomic operations of `RedisStore`. docs/guides/data/redis.md describes the keys for other programs.
enum StoreScripts {
    /// KEYS: key. ARGV: milliseconds, value.
    static let extend = RedisScript(
        """
        if redis.call('GET', KEYS[1]) ~= ARGV[2] then return 0 end
        return redis.call('PEXPIRE', KEYS[1], ARGV[1])
        """, isRepeatable: true)

    /// KEYS: key. ARGV: value.
    static let delete = RedisScript(
        """
        if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
        return redis.call('DEL', KEYS[1])
        """, isRepeatable: true)

    /// KEYS: lock, last token. ARGV: owner, milliseconds. Gives the token, or the other owner.
    ///
    /// A token is at least the server's time in microseconds, so it grows even if the last one expires or is lost.
    static let lock = RedisScript(
        """
        if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then
          local owner = redis.call('GET', KEYS[1])
          if owner ~= ARGV[1] then return owner end
          redis.call('PEXPIRE', KEYS[1], ARGV[2])
        end
        local time = redis.call('TIME')
        local token = math.max(time[1] * 1000000 + time[2], (tonumber(redis.call('GET', KEYS[2])) or 0) + 1)
        redis.call('SET', KEYS[2], string.format('%.0f', token), 'EX', 86400)
        return token
        """, isRepeatable: true)

    /// KEYS: bucket. ARGV: permits, burst, microseconds for one permit, longest wait. Gives the wait in microseconds.
    static let reserve = RedisScript(
        """
        local count, burst, interval, max_wait = ARGV[1] + 0, ARGV[2] + 0, ARGV[3] + 0, ARGV[4] + 0
        local time, bucket = redis.call('TIME'), redis.call('HMGET', KEYS[1], 'permits', 'at')
        local now = time[1] * 1000000 + time[2]
        local left = math.min(burst, (bucket[1] or burst) + math.max(0, now - (bucket[2] or now)) / interval)
        local wait = math.floor(math.max(0, count - left) * interval + 0.5)
        if wait <= max_wait then left = left - count end
        redis.call('HSET', KEYS[1], 'permits', string.format('%.17g', left), 'at', string.format('%.0f', now))
        redis.call('PEXPIRE', KEYS[1], string.format('%.0f', math.min((burst - left) * interval / 1000 + 1, 1e15)))
        return wait
        """)

    /// Returns the server's run ID. An entry or claim from another run comes from a snapshot or a replica, and may have
    /// missed an invalidation. The check is skipped for a user who may not call INFO.
    private static let run = """
        local function run()
          local info = redis.pcall('INFO', 'server')
          return type(info) == 'string' and string.match(info, 'run_id:(%x+)') or '-'
        end

        """

    /// KEYS: value, note, claim. ARGV: token, claim's milliseconds, freshness or ''.
    /// Gives the claim (needless, granted, taken, impossible), then the value, its fresh and stale milliseconds, its version.
    ///
    /// Our values end in a tab, which JSON ignores: one whose note was evicted is not taken for another program's.
    static let lookUp = RedisScript(
        run + """
            local value, ttl = redis.call('GET', KEYS[1]), redis.call('PTTL', KEYS[1])
            local server, stale, version = run(), 0, ''
            if ttl < 0 then ttl = 1e15 end
            if value and value:byte(-1) == 9 then
              local by, digest, s, v = string.match(redis.call('GET', KEYS[2]) or '', '^(%S+) (%x+) (%d+) (%S*)$')
              if by == server and digest == redis.sha1hex(value) then stale, version = s + 0, v else value = false end
            end
            local claim = 'needless'
            if not value or ARGV[3] == '' or ttl - stale <= ARGV[3] + 0 then
              local by, token = string.match(redis.call('GET', KEYS[3]) or '', '^(%S+) (.*)$')
              claim = 'taken'
              if by ~= server or token == ARGV[1] then
                local reply = redis.pcall('SET', KEYS[3], server .. ' ' .. ARGV[1], 'PX', ARGV[2])
                if reply.err and not string.find(reply.err, 'OOM') then return reply end
                claim = reply.err and 'impossible' or 'granted'
              end
            end
            return {claim, value, ttl - stale, stale, version}
            """, isRepeatable: true)

    /// KEYS: value, note, claim. ARGV: token; then nothing to release, the claim's milliseconds to extend, or to fill the
    /// milliseconds in all, the stale ones, the version and the value.
    static let update = RedisScript(
        run + """
            local server = run()
            if redis.call('GET', KEYS[3]) ~= server .. ' ' .. ARGV[1] then return 0 end
            if #ARGV == 2 then return redis.call('PEXPIRE', KEYS[3], ARGV[2]) end
            if #ARGV == 5 then
              local value = ARGV[5] .. string.char(9)
              redis.call('SET', KEYS[1], value, 'PX', ARGV[2])
              redis.call('SET', KEYS[2], table.concat({server, redis.sha1hex(value), ARGV[3], ARGV[4]}, ' '), 'PX', ARGV[2])
            end
            return redis.call('DEL', KEYS[3])
            """, isRepeatable: true)
}
