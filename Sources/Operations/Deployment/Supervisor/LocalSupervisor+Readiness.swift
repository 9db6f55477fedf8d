package import ServiceLifecycle

extension LocalSupervisor {
    private struct Opening: Service {
        let body: @Sendable () async throws -> Void

        func run() async throws {
            do { try await cancelWhenGracefulShutdown { try await body() } } catch is CancellationError {}
            try? await gracefulShutdown()
        }
    }

    /// Returns a service that calls `body` once all instances are ready. Run it after the supervisor.
    ///
    /// The service throws the errors of `waitUntilReady` and of `body`. A graceful shutdown cancels both.
    package func whenReady(
        within limit: Duration, _ body: @escaping @Sendable ([DeployedInstance]) async throws -> Void
    ) -> any Service {
        Opening { try await body(self.waitUntilReady(within: limit)) }
    }
}

extension ProcessPlan {
    static let probeTimeout: Duration = .seconds(2)

    /// Returns the plan of a process that is ready while its `/readyz` responds with status 200 within 2 s.
    ///
    /// - Parameter address: returns its `host:port`, or nil while that is unknown.
    package static func server(_ command: ProcessCommand, address: @escaping @Sendable () -> String?) -> ProcessPlan {
        ProcessPlan(command, address: address) {
            guard let address = address() else { return false }
            return await Probe.http("http://\(address)/readyz", status: 200).failure(within: probeTimeout) == nil
        }
    }
}
