import ApusCache
import ApusChannels
import ApusPrimitives
import Logging
import ServiceLifecycle
import TestSupport
import Testing

let quiet = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

/// A table of numbers that only grow, which are also their versions. It can be held up, and can fail.
final class Origin: Sendable {
    struct Down: Error {}

    private struct State {
        var rows: [[UInt8]: Int] = [:]
        var loads = 0
        var running = 0
        var peak = 0
        var gate: Signal<Void>?
        var isDown = false
    }

    private let state = Locked(State())

    init(_ keys: [String] = ["k"]) { for key in keys { write(key) } }

    var loads: Int { state.withLock { $0.loads } }
    var running: Int { state.withLock { $0.running } }
    /// The highest number of concurrent loads.
    var peak: Int { state.withLock { $0.peak } }
    var keys: [String] { state.withLock { $0.rows.keys.map { Bytes($0).text } } }

    var versioned: CacheOrigin<Int> {
        CacheOrigin(versioned: {
            let value = try await self.load($0)
            return (value, Int64(value ?? 0))
        })
    }

    @discardableResult
    func write(_ key: String = "k") -> Int {
        state.withLock { state in
            state.rows[Array(key.utf8), default: 0] += 1
            return state.rows[Array(key.utf8)] ?? 0
        }
    }

    func setDown(_ isDown: Bool) { state.withLock { $0.isDown = isDown } }

    /// Loads that begin from now on read their row, and then wait for the signal.
    func hold() -> Signal<Void> {
        let gate = Signal<Void>()
        state.withLock { $0.gate = gate }
        return gate
    }

    /// Lets later loads pass those that are held.
    func stopHolding() { state.withLock { $0.gate = nil } }

    func load(_ key: String) async throws -> Int? {
        let (value, gate, isDown) = state.withLock { state in
            (state.loads, state.running) = (state.loads + 1, state.running + 1)
            state.peak = max(state.peak, state.running)
            return (state.rows[Array(key.utf8)], state.gate, state.isDown)
        }
        defer { state.withLock { $0.running -= 1 } }
        try await gate?.value
        if isDown { throw Down() }
        return value
    }
}

/// Services that run until the end of a test.
final class Background: Sendable {
    private let tasks = Locked<[Task<Void, any Error>]>([])

    static func with(_ body: (Background) async throws -> Void) async rethrows {
        let background = Background()
        defer { for task in background.tasks.withLock({ $0 }) { task.cancel() } }
        try await body(background)
    }

    @discardableResult
    func run<Running: Service>(_ service: Running) -> Running {
        let task = Task.immediate { try await service.run() }
        tasks.withLock { $0.append(task) }
        return service
    }
}

extension CacheSettings {
    /// Has no jitter, and timeouts that are long enough for a busy machine.
    init(test change: (inout CacheSettings) -> Void) {
        self.init(ttl: .seconds(1_000))
        (jitter, storeTimeout, loadTimeout) = (0, .seconds(30), .seconds(60))
        change(&self)
    }
}

extension Cache {
    func settle() async throws { try await eventually { statistics.flights == 0 } }

    /// Reads until the local tier has the value, because Redis also notifies an instance of its own fill.
    func warm(_ key: String = "k") async throws { try await eventually { try await read(key).source == .process } }
}

func expectError(
    _ code: CacheError.Code, sourceLocation: SourceLocation = #_sourceLocation, _ body: () async throws -> Any
) async {
    let error = await #expect(throws: CacheError.self, sourceLocation: sourceLocation) { try await body() }
    #expect(error?.code == code, "\(String(describing: error))", sourceLocation: sourceLocation)
}
