import ApusChannels
import ApusEtcd
import ApusGRPC
import ApusPrimitives

/// A closed-loop load: each client sends its next request as soon as it has a response.
struct LoadRun: Sendable {
    let connections: [EtcdClient]
    let clients: Int
    let duration: Duration
    /// The maximum requests per second of all clients together, or nil for no limit.
    var rateLimit: Double?

    /// - Parameter request: receives the connection, the client's number and the client's own random generator.
    func run(
        _ request: @escaping @Sendable (EtcdClient, Int, inout SeededRandom) async throws -> Void
    ) async -> LoadReport {
        let start = TimeSource.continuous.now()
        let nextStart: Locked<MonotonicTime> = Locked(start)
        var report = await withTaskGroup(of: LoadReport.self) { group in
            for client in 0..<clients {
                let connection = connections[client % connections.count]
                // On the loop of the connection, a call costs no hop between threads.
                group.addTask(executorPreference: connection.taskExecutor) {
                    await ask(connection, client, from: start, nextStart, request)
                }
            }
            return await group.reduce(into: LoadReport()) { $0.merge($1) }
        }
        report.elapsed = TimeSource.continuous.now() - start
        report.latencies.sort()
        return report
    }

    private func ask(
        _ connection: EtcdClient, _ client: Int, from start: MonotonicTime, _ nextStart: Locked<MonotonicTime>,
        _ request: (EtcdClient, Int, inout SeededRandom) async throws -> Void
    ) async -> LoadReport {
        let time = TimeSource.continuous
        var report = LoadReport()
        var random = SeededRandom(seed: UInt64(client) &+ UInt64(bitPattern: start.nanoseconds))
        while true {
            if let rateLimit {
                let interval: Duration = .nanoseconds(Int64(1e9 / rateLimit))
                let due: MonotonicTime = nextStart.withLock { exchange(&$0, with: $0 + interval) }
                if due >= start + duration { break }
                try? await time.sleep(until: due)
            }
            let began = time.now()
            if began >= start + duration { break }
            do {
                try await request(connection, client, &random)
                report.latencies.append((time.now() - began).nanoseconds)
            } catch {
                report.add(error)
                try? await time.sleep(for: .milliseconds(1))
            }
        }
        return report
    }
}

struct LoadReport: Sendable {
    /// The latencies of the successful calls in nanoseconds, sorted once the run is over.
    var latencies: [Int64] = []
    var elapsed = Duration.zero
    var errorCount = 0
    var firstError: String?

    mutating func add(_ error: any Error) {
        errorCount += 1
        firstError = firstError ?? (error as? GRPCError)?.explained ?? ErrorText.describe(error)
    }

    mutating func merge(_ other: LoadReport) {
        latencies += other.latencies
        errorCount += other.errorCount
        firstError = firstError ?? other.firstError
    }

    /// Successful calls per second.
    var rate: Double { elapsed > .zero ? Double(latencies.count) / elapsed.seconds : 0 }

    /// Returns a quantile of the latencies, in milliseconds.
    func quantile(_ part: Double) -> Double {
        latencies.isEmpty ? 0 : Double(latencies[min(Int(Double(latencies.count) * part), latencies.count - 1)]) / 1e6
    }

    /// The standard deviation of the latencies, in seconds.
    var standardDeviation: Double {
        guard latencies.count > 1 else { return 0 }
        let mean = latencies.reduce(0.0) { $0 + Double($1) } / Double(latencies.count)
        let sum = latencies.reduce(0.0) { $0 + (Double($1) - mean) * (Double($1) - mean) }
        return (sum / Double(latencies.count - 1)).squareRoot() / 1e9
    }
}
