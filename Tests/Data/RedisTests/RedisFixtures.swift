import ApusPrimitives
import ApusRedis
import Logging
import TestSupport
import Testing

let quiet = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

/// A deployment and a protocol.
struct RedisVariant: Sendable, CustomStringConvertible {
    /// The slice has every deployment, but both protocols only on a single server.
    static let all = RedisDeployment.Kind.allCases
        .flatMap { [RedisVariant(kind: $0, version: 2), RedisVariant(kind: $0, version: 3)] }
        .filter { Search.isWhole || $0.kind == .alone || $0.version == 3 }

    let kind: RedisDeployment.Kind
    let version: Int

    var description: String { "\(kind), RESP\(version)" }

    /// Gives `body` a client, and a prefix for its keys.
    func run(_ body: (RedisClient, String) async throws -> Void) async throws {
        let redis = try client("\(try await RedisDeployment.shared(kind).url)?protocol=\(version)")
        defer { redis.close() }
        try await body(redis, "\(UInt32.random(in: 0 ... .max)):")
    }
}

/// Has timeouts that are long enough for a busy machine.
func client(_ url: String, _ change: (inout RedisSettings) -> Void = { _ in }) throws -> RedisClient {
    var settings = RedisSettings()
    settings.timeout = .seconds(30)
    change(&settings)
    return try RedisClient(url: url, settings: settings, logger: quiet)
}

@discardableResult
func expectError(
    _ code: String, sourceLocation: SourceLocation = #_sourceLocation, _ body: () async throws -> Any
) async -> RedisError? {
    let error = await #expect(throws: RedisError.self, sourceLocation: sourceLocation) { try await body() }
    #expect(error?.code.rawValue == code, "\(String(describing: error))", sourceLocation: sourceLocation)
    return error
}

/// Collects the events of a subscriber or tracker, while it exists.
final class Ear: Sendable {
    private let received: Locked<[RedisEvent]>
    private let task: Task<Void, any Error>

    private init(heard: Locked<[RedisEvent]>, task: Task<Void, any Error>) {
        (self.received, self.task) = (heard, task)
    }

    static func listening(_ listen: @escaping @Sendable (@Sendable (RedisEvent) -> Void) async throws -> Void)
        async throws -> Ear
    {
        let heard = Locked<[RedisEvent]>([])
        let ear = Ear(heard: heard, task: Task { try await listen { event in heard.withLock { $0.append(event) } } })
        try await ear.wait(for: .listening)
        return ear
    }

    deinit { task.cancel() }

    var events: [RedisEvent] { received.withLock { $0 } }

    func wait(for event: RedisEvent, times: Int = 1) async throws {
        try await eventually { events.count { $0 == event } >= times }
    }
}
