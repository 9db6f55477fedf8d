import ServiceLifecycle
import TestSupport

@testable import ApusApp

/// An application with only one component.
struct SingleApp<Only: Component>: App {
    static var name: String { "single" }
    static var components: [any Component.Type] { [Only.self] }
}

extension App {
    /// Runs the components as the `run` command would, on the directory `data` within `directory`.
    static func runAssembled(
        in directory: TemporaryDirectory, _ body: (AppAssembly) async throws -> Void = { _ in }
    ) async throws {
        var settings = try AppEnvironment(of: name, ["APUS_DATA": directory.file("data")])
            .runtime(for: components.map { $0.name })
        settings.host.deregistrationDelay = .zero
        let app = try await AppAssembly(Self.self, running: components, settings: settings, logger: .silent)
        let group = ServiceGroup(services: app.services, logger: .silent)
        let running = Task { try await group.run() }
        var failure: (any Error)?
        do {
            try await app.runtime.waitUntilReady()
            try await body(app)
        } catch {
            failure = error
        }
        await group.triggerGracefulShutdown()
        try await running.value
        await app.runtime.close()
        withExtendedLifetime(directory) {}
        if let failure { throw failure }
    }
}
