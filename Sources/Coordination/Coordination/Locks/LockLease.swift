import ApusChannels
package import ApusPrimitives
import ApusResilience
import Logging

/// The lease of one claim, and how long its owner may rely on it.
///
/// The store starts the time to live when a renewal arrives; the owner counts from when it was sent, minus a margin. So
/// the owner gives up first, whatever the network delay. Source: Burrows, *The Chubby lock service*, section 2.8.
package final class LockLease: Sendable {
    private struct State {
        /// When the last successful grant or renewal was sent.
        var renewed: MonotonicTime
        /// Why the lease was lost. Never changes once set.
        var loss: String?
    }

    private let name: LockName
    private let ttl: Duration
    private let calls: LockCalls
    private let extend: @Sendable () async throws -> Void
    private let release: @Sendable () async throws -> Void
    private let state: Locked<State>
    private let lost = Signal<Void>()

    /// - Parameters:
    ///   - sent: when the grant request was sent.
    ///   - extend: renews the lease, or throws `CoordinationError`.
    package init(
        for name: LockName, ttl: Duration, sent: MonotonicTime, calls: LockCalls,
        extend: @escaping @Sendable () async throws -> Void, release: @escaping @Sendable () async throws -> Void
    ) {
        (self.name, self.ttl, self.calls, self.extend, self.release) = (name, ttl, calls, extend, release)
        state = Locked(State(renewed: sent))
    }

    /// Renews the lease while `body` runs, and releases it afterwards.
    package func keeping<Value>(_ body: () async throws -> Value) async throws -> Value {
        let done = Signal<Void>()
        // An unstructured task ignores cancellation, so a cancelled holder keeps the lock until it has cleaned up.
        let renewal = Task { await keep(until: done) }
        let outcome: Result<Value, any Error>
        do { outcome = .success(try await body()) } catch { outcome = .failure(error) }
        lose("it was released")
        done.send()
        await renewal.value
        return try outcome.get()
    }

    /// Throws if the lease is lost. Reads the clock, because right after a process pause no timer has fired yet.
    func check(cause: (any Error)? = nil) throws {
        if calls.time.now() >= validUntil { lose("its lease could not be renewed in time") }
        guard let loss = state.withLock({ $0.loss }) else { return }
        throw CoordinationError(.lockLost, "\(name) is no longer held: \(loss)", cause: cause)
    }

    func lose(_ reason: String) {
        state.withLock { $0.loss = $0.loss ?? reason }
        lost.send()
    }

    /// Runs `body`, and cancels it when the lease is lost. Whatever it returns or throws after that becomes `.lockLost`.
    package func guarding<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) async throws -> Value {
        let outcome = await withThrowingTaskGroup(of: Value?.self) { group -> Result<Value, any Error> in
            group.addTask { .some(try await body()) }
            group.addTask {
                try? await self.lost.value
                return nil
            }
            while let result = await group.nextResult() {
                group.cancelAll()
                if case .success(let value?) = result { return .success(value) }
                if case .failure(let error) = result { return .failure(error) }
            }
            return .failure(CancellationError())
        }
        if case .failure(let error) = outcome, !(error is CancellationError) { try check(cause: error) }
        try check()
        return try outcome.get()
    }

    private var renewed: MonotonicTime { state.withLock { $0.renewed } }

    private var validUntil: MonotonicTime { renewed + (ttl - ttl / 5) }

    private func keep(until done: Signal<Void>) async {
        await withDiscardingTaskGroup { group in
            group.addTask { await self.renew() }
            group.addTask { try? await self.watchClock() }
            try? await done.value
            group.cancelAll()
        }
        do {
            try await calls.limited(release)
        } catch {
            guard (error as? CoordinationError)?.code != .leaseNotFound else { return }
            calls.logger.warning(
                "not released: the lock expires with its lease",
                metadata: ["lock": "\(name.text)", "error": "\(error)"])
        }
    }

    private func renew() async {
        do {
            while true {
                try await calls.time.sleep(until: renewed + ttl / 4)
                try await calls.retrying {
                    try check()
                    let sent = calls.time.now()
                    try await calls.limited(extend)
                    state.withLock { $0.renewed = sent }
                }
            }
        } catch {
            lose("its lease could not be renewed (\(error))")
        }
    }

    private func watchClock() async throws {
        while true {
            try await calls.time.sleep(until: validUntil)
            try check()
        }
    }
}
