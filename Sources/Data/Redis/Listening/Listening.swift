import ApusChannels
import ApusPrimitives
import ApusResilience
import Logging

/// Runs subscriptions and tracking on dedicated connections, and reconnects if one breaks or the primaries change.
struct Listening: Sendable {
    /// Wraps an error that causes a reconnect, to distinguish it from the handler's errors.
    private struct Interruption: Error {
        let cause: RedisError
    }

    /// The ping interval, and the timeout for a reply.
    private static let pulse = Duration.seconds(1)
    private static let responseTimeout = Duration.seconds(3)
    private static let pauses = RetryPolicy(
        maxAttempts: .max, baseDelay: .milliseconds(20), maxDelay: .seconds(1), jitter: .full)

    let client: RedisClient
    let channels: [String]
    let patterns: [String]
    /// Nil tracks nothing.
    let prefixes: [String]?

    private var topology: RedisTopology { client.topology }

    func run(_ handler: (RedisEvent) async throws -> Void) async throws {
        var (failures, random) = (0, SystemRandomNumberGenerator())
        while true {
            var wasListening = false
            do {
                try await listen { event in
                    if event == .listening { (wasListening, failures) = (true, 0) }
                    try await handler(event)
                }
            } catch let interruption as Interruption {
                if wasListening { try await handler(.interrupted) }
                let cause = interruption.cause
                guard cause.retry != .never else { throw cause }
                if failures == 0 {
                    client.logger.warning(
                        "the subscription to Redis failed", metadata: ["error": "\(ErrorText.describe(cause))"])
                }
                topology.suspect()
            }
            failures += 1
            try await TimeSource.continuous.sleep(for: Self.pauses.delay(afterAttempt: failures, using: &random))
        }
    }

    private func listen(_ handler: (RedisEvent) async throws -> Void) async throws {
        let events = Channel<RedisEvent>(capacity: max(client.settings.maxPendingMessages, 1))
        var connections: [RedisConnection] = []
        defer { for connection in connections { connection.close() } }
        let endpoints: [RedisEndpoint]
        do {
            endpoints = try await targets()
            for endpoint in endpoints {
                connections.append(try await connect(to: endpoint, isFirst: connections.isEmpty, into: events))
            }
        } catch let error as RedisError {
            throw Interruption(cause: error)
        }
        try await withThrowingDiscardingTaskGroup { group in
            defer { group.cancelAll() }
            for connection in connections {
                group.addTask {
                    if let cause = try? await connection.ended.value {
                        events.close(throwing: Interruption(cause: cause))
                    }
                }
                group.addTask { await test(connection, among: endpoints) }
            }
            try await handler(.listening)
            while let event = try await events.receive() { try await handler(event) }
        }
    }

    /// Messages reach every node of a cluster, but only a key's own node reports its changes.
    private func targets() async throws -> [RedisEndpoint] {
        let primaries = try await topology.primaries().map(\.endpoint).sorted()
        return prefixes == nil ? primaries.shuffled().suffix(1) : primaries
    }

    private func connect(to endpoint: RedisEndpoint, isFirst: Bool, into events: Channel<RedisEvent>) async throws
        -> RedisConnection
    {
        let deadline = min(topology.dialer.deadline, TimeSource.continuous.now() + Self.responseTimeout)
        let (connection, greeting) = try await topology.dialer.connect(to: endpoint, until: deadline) {
            push throws(RedisError) in
            guard let event = RedisEvent(push: push), !events.trySend(event).isSent else { return }
            throw RedisError(.overloaded, "\(events.capacity) messages wait for their handler", retry: .after(.zero))
        }
        do {
            var commands: [RedisCommand] = []
            if let prefixes {
                // In RESP2, changes arrive as pub/sub messages on the connection that `REDIRECT` names.
                let own =
                    greeting.isRESP3
                    ? nil : try await connection.send(RedisCommand("CLIENT", "ID"), until: deadline).integer()
                commands.append(
                    RedisCommand(
                        "CLIENT", "TRACKING", "ON", "BCAST", prefixes.map { ["PREFIX", $0] },
                        own.map { ["REDIRECT", String($0)] }))
                if own != nil { commands.append(RedisCommand("SUBSCRIBE", RedisEvent.trackingChannel)) }
            }
            // One command for each, because each is confirmed by a reply of its own.
            if isFirst {
                commands +=
                    channels.map { RedisCommand("SUBSCRIBE", $0) } + patterns.map { RedisCommand("PSUBSCRIBE", $0) }
            }
            for reply in try await connection.send(commands, until: deadline) { try reply.get() }
            return connection
        } catch {
            connection.close()
            throw error
        }
    }

    /// Pings the server, and fails the connection if it does not respond or the primaries have changed.
    private func test(_ connection: RedisConnection, among endpoints: [RedisEndpoint]) async {
        do {
            while true {
                try await TimeSource.continuous.sleep(for: Self.pulse)
                _ = try await connection.send(
                    [RedisCommand("PING")], until: TimeSource.continuous.now() + Self.responseTimeout)
                let primaries = try await topology.primaries().map(\.endpoint).sorted()
                guard prefixes == nil ? primaries.contains(connection.endpoint) : primaries == endpoints else {
                    throw RedisError.unavailable("the primaries have changed")
                }
            }
        } catch {
            if let error = error as? RedisError { connection.fail(error) }
        }
    }
}
