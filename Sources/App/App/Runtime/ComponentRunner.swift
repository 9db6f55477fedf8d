import ServiceLifecycle

/// Runs the sagas, workflows and jobs of a component as one service, on its one runner.
struct ComponentRunner: Service {
    let runner: Runner
    let drivers: [any RunDriver]

    /// Returns the services of a component, with one `ComponentRunner` in the place of the drivers of its runner.
    static func combining(_ parts: ComponentContext.Parts) -> [any Service] {
        guard let runner = parts.runner else { return parts.services }
        func driver(_ service: any Service) -> (any RunDriver)? {
            (service as? any RunDriver).flatMap { $0.queue.runner === runner ? $0 : nil }
        }
        guard let place = parts.services.firstIndex(where: { driver($0) != nil }) else { return parts.services }
        var services: [any Service] = parts.services.filter { driver($0) == nil }
        services.insert(ComponentRunner(runner: runner, drivers: parts.services.compactMap(driver)), at: place)
        return services
    }

    func run() async throws { await runner.run(drivers) }
}
