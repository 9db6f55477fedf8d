import Foundation
import TestSupport
import TestTiers
import Testing

/// The built example, with a client from PyPI's openapi-python-client.
struct CoursesClientTests {
    private let directory: TemporaryDirectory

    init() throws {
        directory = try TemporaryDirectory()
    }

    @Test(.tags(.prove)) func `a generated client drives two replicas on PostgreSQL`() async throws {
        try await generateClient()
        let database = try await PostgresServer.shared.newDatabase()
        let ports = try await freePorts(2)
        var replicas: [BackgroundProgram] = []
        for port in ports {
            let replica = try BackgroundProgram(command(["run"], on: database, port: port))
            try await replica.wait(for: "is ready at")
            replicas.append(replica)
        }

        let admin = "root@example.com"
        let words = try command(["add-admin", admin], on: database, port: ports[0])
        let printed = try await ForeignProgram(["timeout", "120", "env"] + words).run()
        // The other lines are those of the log.
        let lines = printed.split(separator: "\n").map { String($0) }
        let password = try #require(lines.first(where: { UUID(uuidString: $0) != nil }), "\(printed)")

        let script = ForeignProgram.repository.appending(path: "Tests/App/Peers/courses_client.py").path
        let outcome = try await python([script, "\(ports[0])", "\(ports[1])", admin, password]).outcome()
        let logs = replicas.map(\.output).joined()
        #expect(outcome.status == 0 && outcome.output.hasSuffix("passed\n"), "\(outcome.output)\n\(logs)")
        for replica in replicas { #expect(try await replica.end() == 0, "\(replica.output)") }
    }

    /// Exports the document without any variable, and writes the package `courses_api`.
    private func generateClient() async throws {
        let document = try await ForeignProgram(["-i", try BuiltProgram.url("courses").path, "openapi"]).run()
        #expect(document.contains(#""1.2.0""#))
        try document.write(toFile: directory.file("openapi.json"), atomically: false, encoding: .utf8)
        // The default hooks only format the code.
        try "post_hooks: []".write(toFile: directory.file("config.yaml"), atomically: false, encoding: .utf8)
        let arguments = "generate --path openapi.json --config config.yaml --meta none --output-path courses_api"
        try await python(["-m", "openapi_python_client"] + arguments.components(separatedBy: " ")).run()
    }

    private func python(_ arguments: [String]) -> ForeignProgram {
        let packages = "PYTHONPATH=\(ForeignProgram.pythonPackages("openapi")):\(directory.path)"
        return ForeignProgram([packages, "timeout", "600", "python3", "-B"] + arguments, in: directory.url)
    }

    private func command(_ arguments: [String], on database: String, port: Int) throws -> [String] {
        // The client pays for nothing, so the URLs of the providers are never called.
        let unused = "http://127.0.0.1:\(port)/unused"
        let variables: [String] = [
            "-i", "DATABASE_URL=\(database)", "PORT=\(port)", "APUS_DATA=\(directory.file("data-\(port)"))",
            "APUS_REQUEST_TIMEOUT_SECONDS=60", "APUS_READ_TIMEOUT_SECONDS=59", "SMTP_URL=smtp://127.0.0.1:\(port)",
            "MAIL_FROM=courses@example.com",
            "PAYMENTS_URL=\(unused)", "PAYMENTS_KEY=key", "PAYMENTS_HOOK_SECRET=hook",
        ]
        return variables + [try BuiltProgram.url("courses").path] + arguments
    }
}
