import ServiceLifecycle

/// Runs the sagas, workflows and jobs of a component as one service, on its one runner.
struct ComponentRunner: Service {
    let runner: Runner
    let drivers: [any RunDriver]
    let conditions: [@Sendable () async throws -> Void]

    /// Returns the services of a component, with one `ComponentRunner` in the place of the drivers of its runner.
    static func combining(_ parts: ComponentContext.Parts) -> [any Service] {
        guard let runner = parts.runner else { return parts.services }
        func driver(_ service: any Service) -> (any RunDriver)? {
            (service as? any RunDriver).flatMap { $0.queue.runner === runner ? $0 : nil }
        }
        guard let place = parts.services.firstIndex(where: { driver($0) != nil }) else { return parts.services }
        var services: [any Service] = parts.services.filter { driver($0) == nil }
        let drivers: [any RunDriver] = parts.services.compactMap(driver)
        services.insert(
            ComponentRunner(runner: runner, drivers: drivers, conditions: parts.runnerConditions), at: place)
        return services
    }

    func run() async throws {
        for wait in conditions {
            do { try await cancelWhenGracefulShutdown(wait) } catch is CancellationError { return }
        }
        await runner.run(drivers)
    }
}

extension ComponentContext {
    /// Holds back the sagas, workflows and jobs of this instance until `wait` has returned. They can be started, enqueued and
    /// cancelled meanwhile. `App.test` does not wait.
    ///
    /// - Parameter wait: is cancelled at a shutdown. Any other error stops the process, so it must do its own retries.
    public func startBackgroundWork(after wait: @escaping @Sendable () async throws -> Void) {
        declare { $0.runnerConditions.append(wait) }
    }
}
