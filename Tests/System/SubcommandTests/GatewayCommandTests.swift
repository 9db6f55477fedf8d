import Foundation
import TestSupport
import Testing

@Suite struct GatewayCommandTests {
    @Test func `apus gateway runs, reloads, checks and explains a file`() async throws {
        let folder = try TemporaryDirectory()
        defer { withExtendedLifetime(folder) {} }
        let (command, file) = (
            [try BuiltProgram.url("apus").path(percentEncoded: false), "gateway"], folder.file("g.yaml")
        )
        func save(status: Int) throws {
            try "listen: 0\nroutes: [{respond: {status: \(status)}}]".write(
                toFile: file, atomically: true, encoding: .utf8)
        }
        try save(status: 1)
        let rejected = try await ForeignProgram(command + ["check", file]).outcome()
        #expect(rejected.status == 1 && rejected.output.contains("g.yaml:2: routes[0].respond.status"))

        try save(status: 201)
        #expect(try await ForeignProgram(command + ["check", file]).run().contains("ok: 1 route"))
        let explain = ["explain", "-f", file, "-X", "PUT", "http://shop.example/", "-H", "a: b"]
        #expect(try await ForeignProgram(command + explain).run().contains("201 with 0 bytes"))

        let gateway = try BackgroundProgram(command + [file])
        try await gateway.wait(for: "default http://")
        let port = try #require(gateway.output.firstMatch(of: /default http:..127.0.0.1:(\d+)/).flatMap { Int($0.1) })
        try save(status: 202)
        try await gateway.wait(for: "policy reloaded")
        let response = try await RawConnection.exchange(
            "GET / HTTP/1.1\r\nHost: a\r\n\r\n", port: port, within: .seconds(60))
        #expect(response.status == 202)
        #expect(try await gateway.end() == 0)
    }
}
