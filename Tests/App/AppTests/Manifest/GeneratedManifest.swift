import ArgumentParser
import TestSupport

@testable import ApusApp

/// The output of `manifest` in a temporary directory.
struct GeneratedManifest {
    /// An application with overlapping routes, special characters, and names that YAML would read as Booleans.
    static let sample: AppDescription = AppDescription(
        name: "on",
        components: [
            component("no", ["GET /files/**", "GET /seats/{id}", "GET /"]),
            component(
                "postgres",
                ["PUT /seats/:id", "GET /seats/free", "GET /files/{name}.png", "GET /files/**/v*", "GET /it's $(ü)#"],
                needsToken: true),
            .init(
                name: "mailer", routes: [], secrets: [Secret("NO"), Secret("HOOK", isOptional: true), Secret("NO")],
                variables: [.init(Variable("SIZE", default: 5, description: "Two\nlines: ${X} \\"))]),
        ])

    let directory: TemporaryDirectory
    let files: [ManifestFile]
    let paths: [String]

    init(_ arguments: [String], for app: AppDescription = sample) throws {
        let directory = try TemporaryDirectory()
        self.directory = directory
        files = try ManifestSettings.parse(arguments + ["--output", directory.path]).files(for: app)
        paths = try files.map { try $0.write(into: directory.path) }
    }

    static func component(_ name: String, _ routes: [String], needsToken: Bool = false) -> AppDescription.Component {
        let routes = routes.map { $0.split(separator: " ", maxSplits: 1).map(String.init) }
        return .init(name: name, routes: routes.map { .init(method: $0[0], path: $0[1], needsToken: needsToken) })
    }

    /// Runs Python assertions on `documents`, the YAML documents of the first file.
    func check(_ script: String) async throws {
        let prelude = "import sys, yaml\ndocuments: list[dict] = list(yaml.safe_load_all(sys.stdin))\n"
        try await ForeignProgram(["python3", "-c", prelude + script]).run(input: files[0].text)
    }
}
