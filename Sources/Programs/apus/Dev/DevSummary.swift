import ApusApp
import ApusDeployment
import ApusText
import Foundation

/// The addresses, process IDs and commands that `apus dev` prints when a build is ready.
struct DevSummary {
    let build: DevBuild
    let platform: DevPlatform
    let url: String

    func text(instances: [DeployedInstance]) async -> String {
        let processes = instances.compactMap { instance in instance.process.map { "\(instance.name) (\($0))" } }
        let endpoints = platform.ownEndpoint.map { " --endpoints \($0)" } ?? ""
        return """

              Application  \(url)
              Console      \(platform.consoleLink)
              Processes    \(processes.joined(separator: ", "))
              Settings     apus ctl config set\(endpoints) COMPONENT KEY VALUE\(variables)

              \(await example())

            """
    }

    /// A further line with the values of the components' plain variables, if any has one.
    private var variables: String {
        let given = AppVariables(platform.environment)
        let all: [String] = build.app.components.flatMap { $0.variables ?? [] }.compactMap { variable in
            (given[variable.name] ?? variable.defaultValue).map { "\(variable.name)=\($0.quotedForShell)" }
        }
        return all.isEmpty ? "" : "\n  Variables    \(Set(all).sorted().joined(separator: " "))"
    }

    private func example() async -> String {
        let routes = build.app.components.flatMap(\.routes)
        let plain = routes.first { $0.method == "GET" && !$0.path.contains(where: "{:*".contains) }
        guard let route = routes.first(where: { $0.exampleTarget != nil }) ?? plain else {
            return "Expose a method with an `example:` to get a request here."
        }
        var words = ["curl", "-X", route.method, url + (route.exampleTarget ?? route.path)]
        for header in route.exampleHeaders ?? [] { words += ["-H", header] }
        if let body = route.exampleBody { words += ["-H", "Content-Type: application/json", "-d", body] }
        let line = words.map(\.quotedForShell).joined(separator: " ")
        guard route.needsToken else { return line }
        let header = await token(scope: route.scope).map { "Authorization: Bearer \($0)".quotedForShell }
        return "\(line) -H \(header ?? #""Authorization: Bearer $TOKEN""#)"
    }

    /// Returns nil if tokens come from a real issuer, or if the program makes none.
    private func token(scope: String?) async -> String? {
        guard platform.environment["APUS_JWT_ISSUER"] == nil else { return nil }
        let arguments = ["token", "ada"] + (scope.map { ["--scope", $0] } ?? [])
        let output = try? await ProcessCommand(build.program, arguments, environment: platform.environment)
            .output(as: "token", through: platform.directory)
        return output?.split(separator: UInt8(ascii: "\n")).last.map { String(decoding: $0, as: UTF8.self) }
    }
}
