import ApusObservability
package import ServiceLifecycle

/// The components of one process with their public port, as the `run` command runs them.
package struct RunningProcess: Sendable {
    package let plan: RunPlan
    package let assembly: AppAssembly
    /// All services, in the order of their start.
    package var services: [any Service]
    /// Nil behind a gateway.
    package private(set) var publicPort: ServiceHost?
    /// Each waits until its part is ready, and returns a text for the operator.
    package var announcements: [@Sendable () async throws -> String] = []

    /// Opens the data, and builds everything. The caller closes the runtime of `assembly`.
    package init(_ plan: RunPlan, logger: Logger) async throws {
        self.plan = plan
        let login: [LoginProvider] = try plan.app.login + plan.environment.login
        let chosen: [any Component.Type] = plan.app.components.filter { plan.parts.contains($0.name) }
        assembly = try await AppAssembly(
            plan.app, running: chosen, layout: plan.layout, settings: plan.runtime, login: login, preloadsKeys: true,
            logger: logger)
        services = assembly.services
        do {
            try check(login: login, logger: logger)
            if !plan.hasGateway { try addPublicPort() }
            try await plan.app.cluster?.serve(&self)
        } catch {
            await assembly.runtime.close()
            throw error
        }
    }

    /// Returns a host with the exposed methods and the routes of some components, which starts when they are ready.
    package func publicHost(_ name: String, id: String, of contexts: [ComponentContext], settings: HostSettings) throws
        -> ServiceHost
    {
        var settings: HostSettings = settings
        settings.sharedRegistry = assembly.runtime.registry
        settings.authenticate =
            assembly.runtime.settings.verifier?.authenticate ?? assembly.runtime.settings.host.authenticate
        let host: ServiceHost = try PublicPort.host(
            plan.app, name: name, id: id, of: contexts, settings: settings, corsOrigins: plan.environment.corsOrigins,
            innermost: assembly.middleware, faults: assembly.runtime.faults, health: assembly.health)
        // Behind a gateway, each component has a host of its own. The calls of a front are admitted by the owner.
        if plan.hasGateway, let own = contexts.first, !own.environment.isFront {
            assembly.runtime.policies?.add(host.policy, as: LivePolicies.host(of: own.instance.component))
        }
        return host
    }

    private func check(login: [LoginProvider], logger: Logger) throws {
        if login.isEmpty, assembly.contexts.flatMap(\.publicRoutes).contains(where: \.needsToken) {
            throw AppError.invalid(
                "some methods need tokens; set APUS_JWT_ISSUER or `App.login`, or APUS_DEV_TOKENS=1 for development")
        }
        let isAlone: Bool = plan.runtime.controlPlane == nil && !plan.runtime.usesPostgresEngines
        if isAlone, !plan.app.components.allSatisfy({ plan.parts.contains($0.name) }) {
            let variable: String = plan.layout.terms.controlPlaneSetting
            logger.warning("the other components cannot be reached, because \(variable) is not set")
        }
        if try plan.environment.lacksSharedDevelopmentKey {
            logger.warning("replicas need the same APUS_DEV_KEY to accept the same development tokens")
        }
    }

    private mutating func addPublicPort() throws {
        let served: [String] = assembly.contexts.map(\.instance.component)
        if let name = plan.parts.first(where: { !served.contains($0) }) {
            throw AppError("\(name) has partitions but no `partitionKey`, so the public port cannot reach it")
        }
        let host: ServiceHost = try publicHost(plan.app.name, id: plan.id, of: assembly.contexts, settings: plan.port)
        publicPort = host
        services.append(assembly.runtime.whenReady(host))
        announcements.append { [plan] in
            try await host.waitUntilReady()
            let url: String = host.settings.localURL(port: try await host.boundAddress.port)
            return "\(plan.app.name) (\(plan.parts.joined(separator: ", "))) is ready at \(url)"
        }
    }
}
