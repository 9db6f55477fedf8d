import ApusChannels

/// A replica of the data on another machine. This one only simulates the latency.
struct Replica: Sendable, CustomStringConvertible {
    struct IsDown: Error {}

    let name: String
    let latency: Duration
    let isDown: Bool

    var description: String { name }

    func read(on time: TimeSource) async throws -> String {
        try await time.sleep(for: latency)
        if isDown { throw IsDown() }
        return "the value, from \(name)"
    }
}

/// Queries all replicas and returns when a majority has responded, so a slow or failed replica causes no delay.
func readFromReplicas(
    of count: Int, within limit: Duration, time: TimeSource = .continuous
) async throws -> Gathered<Replica, String> {
    let replicas = (1...count).map { number in
        Replica(name: "replica \(number)", latency: .milliseconds(10 * number), isDown: number == 2)
    }
    return try await gather(from: replicas, until: .majority, within: limit, time: time) { replica in
        try await replica.read(on: time)
    }
}
