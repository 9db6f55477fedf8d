import ApusCoordination
import ApusResilience
import Synchronization

extension ServiceClient {
    /// The longest time that a call without a deadline waits for the first registry read. Without this limit, the call
    /// would hang forever if the `ServiceDirectory` was never started.
    private static let maxDirectoryWait: Duration = .seconds(10)

    /// Waits for the directory's first read of the registry, unless an instance of the service is known.
    ///
    /// Calls wait before their `ResiliencePolicy` runs, so that waiting uses no attempt and no bulkhead permit.
    ///
    /// - Throws: `Problem` 503 if the wait reaches `timeout` or the current deadline; `CancellationError`.
    @inline(never)
    func waitForDirectory(toCall service: String, timeout: Duration?) async throws {
        if settings.partition?.host(of: service) != nil { return }
        if directory.instances(of: service).isEmpty, directory.freshness == .neverSynced {
            let limit = timeout ?? Deadline.current?.remaining(at: time.now()) ?? Self.maxDirectoryWait
            do {
                try await Deadline.within(limit, on: time) { try await self.directory.waitUntilReady() }
            } catch is ResilienceError {
                throw noInstance(of: service)
            }
        }
        isDirectoryRead.store(true, ordering: .relaxed)
    }

    func noInstance(of service: String) -> Problem {
        let why = directory.freshness == .neverSynced ? "the registry has not been read yet" : "none is registered"
        return .notSent("No instance of \(service) is known: \(why).", policy: "discovery", retryAfter: .seconds(1))
    }
}
