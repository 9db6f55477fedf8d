import ApusCoordination
import ApusHTTP
import ApusPrimitives
import ApusSecurity
import Foundation

extension AppRuntime {
    /// The secret that the calls of this process use; nil in a simulation.
    package var secret: InstallationSecret? { privatePort?.secret }

    /// Returns the private port of a process, which is not listening yet.
    static func makePrivatePort(_ layout: DataLayout, settings: RuntimeSettings, logger: Logger) async throws
        -> PrivatePort
    {
        let secret: InstallationSecret = try await settings.loadSecret(of: layout)
        var port: HostSettings = settings.host
        port.host = settings.instances.first?.host ?? HostSettings().host
        port.port = settings.instances.first?.port ?? 0
        // Comparing digests keeps the timing independent of the secrets.
        let digests: Set<String> = Set(try (secret.values + settings.operatorTokens()).map(Secrets.digest))
        return PrivatePort(settings: port, secret: secret, logger: logger) { digests.contains(Secrets.digest($0)) }
    }
}

extension RuntimeSettings {
    /// Returns the installation's secret, which keeps clients from calling a component in plaintext.
    package func loadSecret(of layout: DataLayout, components names: [String] = []) async throws -> InstallationSecret {
        var secret: InstallationSecret = try await StoredSecret(layout, settings: data).load()
        let all: [String] = names + components.map { $0.name }
        secret.services = Set(all + all.map(RunPlan.publicName))
        return secret
    }
}
