import ApusPrimitives

/// A service whose migrations a host checks for `/readyz`.
package protocol MonitoredPart {
    var monitor: PartMonitor { get }
}

/// Detects that a program has created a part, such as a saga coordinator, but has not run it or migrated its database.
package final class PartMonitor: Sendable {
    private struct State {
        var mustRun: Bool
        var hasStarted: Bool = false
        var isMigrated: Bool = false
    }

    private struct Reference {
        weak var monitor: PartMonitor?
    }

    private static let references: Locked<[ObjectIdentifier: Reference]> = Locked([:])

    /// The monitors of all parts that exist in this process, in no particular order.
    package static var all: [PartMonitor] { references.withLock { $0 }.values.compactMap(\.monitor) }

    private let name: String
    private let missingMigrations: @Sendable () async throws -> String?
    private let runsElsewhere: @Sendable () async throws -> Bool
    private let state: Locked<State>

    /// - Parameters:
    ///   - name: the type of the part.
    ///   - mustRun: false for a part that is useful without running, until `requireRun` is called.
    ///   - missingMigrations: returns a message if there are any. It is not called again once it has returned nil.
    ///   - runsElsewhere: returns whether another process does the work of this part.
    package init(
        _ name: String, mustRun: Bool, missingMigrations: @escaping @Sendable () async throws -> String? = { nil },
        runsElsewhere: @escaping @Sendable () async throws -> Bool = { false }
    ) {
        self.name = name
        self.missingMigrations = missingMigrations
        self.runsElsewhere = runsElsewhere
        state = Locked(State(mustRun: mustRun))
        Self.references.withLock { $0[ObjectIdentifier(self)] = Reference(monitor: self) }
    }

    deinit {
        let id = ObjectIdentifier(self)
        Self.references.withLock { $0[id] = nil }
    }

    /// Records that the program uses the part in a way that works only while it runs.
    package func requireRun() {
        state.withLock { $0.mustRun = true }
    }

    package func markStarted() {
        state.withLock { $0.hasStarted = true }
    }

    /// Returns what the program has forgotten, or nil. An unavailable database is no evidence of a mistake.
    package func mistake() async -> String? {
        do {
            if !state.withLock({ $0.isMigrated }) {
                if let message = try await missingMigrations() { return message }
                state.withLock { $0.isMigrated = true }
            }
            guard state.withLock({ $0.mustRun && !$0.hasStarted }), try await !runsElsewhere() else { return nil }
            return "the \(name) is not running: pass it to ServiceHost(services:) or runService(beside:)"
        } catch {
            return nil
        }
    }
}
