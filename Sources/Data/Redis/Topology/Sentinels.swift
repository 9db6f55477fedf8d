/// Asks sentinels for their primary. Source: redis.io, "Sentinel client spec".
struct Sentinels: Sendable {
    let dialer: RedisDialer
    let service: String

    func map(askingAmong candidates: [RedisEndpoint]) async throws -> ServerMap {
        try await firstResponse(among: candidates) { sentinel in
            let deadline = dialer.deadline
            let connection = try await dialer.connect(to: sentinel, isSentinel: true, until: deadline).connection
            defer { connection.close() }
            let replies = try await connection.send(
                [
                    RedisCommand("SENTINEL", "GET-MASTER-ADDR-BY-NAME", service),
                    RedisCommand("SENTINEL", "SENTINELS", service),
                ],
                until: deadline)
            guard let found = try replies[0].get().optional else {
                throw RedisError(.invalid, "the sentinel \(sentinel) knows no primary '\(service)'")
            }
            var map = ServerMap(primary: RedisEndpoint(host: try found[0].text(), port: Int(try found[1].integer())))
            for other in (try? replies[1].elements()) ?? [] {
                guard let fields = try? other.fields(), let host = try? fields["ip"]?.text(),
                    let port = try? fields["port"]?.integer()
                else { continue }
                map.informants.append(RedisEndpoint(host: host, port: Int(port)))
            }
            map.informants.insert(sentinel, at: 0)
            return map
        }
    }
}
