import ApusConfig
import ApusCoordination
import TestSupport
import Testing

@testable import ApusDialects

extension DialectBench {
    var admin: ConfigAccess { server.context.config.administrator("test") }

    /// - Parameter text: `namespace/application/environment/name`
    func path(_ text: String) -> ConfigPath {
        let names = text.split(separator: "/").map(String.init)
        return ConfigPath(ConfigScope(namespace: names[0], application: names[1], environment: names[2]), names[3])
    }

    func publish(_ file: String, _ text: String, secret: Bool = false, gray: GrayRule? = nil) async throws {
        try await admin.publish(text, to: path(file), secret: secret, gray: gray)
    }

    /// Protects the namespace `team`, and returns ada's token for it.
    func protectTeam(_ permissions: Set<ConfigPermission> = [.read, .edit, .publish]) async throws -> String {
        try #require(try await admin.grant(permissions, in: "team", to: "ada"))
    }

    func runConfigClient(_ name: String) async throws {
        let folder = try TemporaryDirectory()
        defer { withExtendedLifetime(folder) {} }
        try await PythonPeer(packages: "config-clients").run(
            "config_clients.py", name, "\(port)", protectTeam(), folder.path)
    }

    /// Returns the response to a long poll that is held while `action` runs.
    func held(
        _ method: String, _ target: String, headers: [String: String] = [:], during action: () async throws -> Void
    ) async throws -> RawResponse {
        async let response = send(method, target, headers: headers)
        try await eventually { pollTime.sleeperCount > 0 }
        try await action()
        return try await response
    }
}
