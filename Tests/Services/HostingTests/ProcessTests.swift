import ApusHosting
import Foundation
import TestSupport
import Testing

/// The variables and the exit of a process that has hosts.
struct ProcessTests {
    @Test func `instances of the same name on two machines have different IDs`() {
        let settings = HostSettings(environment: ["APUS_INSTANCE": "far-1", "APUS_ADVERTISED_HOST": "a.example"])
        #expect(ServiceHost("far", settings: settings) { _ in }.id == "far-1-a.example")
    }

    @Test func `a service follows the supervisor's variables, and a second one on its port ends with one line`()
        async throws
    {
        let port = try await freePorts(1)[0]
        let hello = try BuiltProgram.url("hello").path
        let first = try BackgroundProgram([
            "PORT=\(port)", "APUS_INSTANCE=hello-7", "APUS_ENDPOINTS=127.0.0.1:\(port)", hello,
        ])
        try await first.wait(for: "serving")
        try #require(first.output.contains("127.0.0.1:\(port)"))
        #expect(first.output.contains(#""instance":"hello-7""#))
        #expect(first.output.contains("APUS_ENDPOINTS is ignored"))

        let second = try await ForeignProgram(["PORT=\(port)", hello]).outcome()
        #expect(second.status == 1)
        #expect(second.output == "Error: 127.0.0.1:\(port) is in use by another program: choose another port\n")
        #expect(try await first.end() == 0)
    }

    @Test func `a missing certificate ends the process with one line`() async throws {
        let path = try TemporaryDirectory().file("missing.pem")
        let outcome = try await ForeignProgram(["APUS_TLS_CERT_FILE=\(path)", BuiltProgram.url("hello").path]).outcome()
        #expect(outcome.status == 1 && outcome.output.hasPrefix("Error: cannot set up TLS"))
        #expect(outcome.output.split(separator: "\n").count == 1)
    }

    @Test func `PORT applies after APUS_PORT`() {
        #expect(HostSettings(environment: ["PORT": "81", "APUS_PORT": "0"]).port == 0)
        #expect(HostSettings(environment: ["PORT": "81", "APUS_PORT": "tcp://10.0.0.1:80"]).port == 81)
        #expect(HostSettings(environment: ["PORT": "http"]).warnings.first?.hasPrefix("PORT: ") == true)
    }

    @Test(arguments: [false, true])
    func `two hosts of a process do not collide`(secondNamesPort: Bool) async throws {
        let port = try await freePorts(1)[0]
        var settings = HostSettings(environment: ["PORT": "\(port)", "APUS_INSTANCE": "twin-\(port)"])
        let first = ServiceHost("twin", settings: settings) { _ in }
        if secondNamesPort { settings.port = port }
        let second = ServiceHost("twin", settings: settings) { _ in }
        #expect(first.id == "twin-\(port)" && second.id != first.id)

        async let _ = second.run()
        async let _ = first.run()
        let ports = try await [first.boundAddress.port, second.boundAddress.port]
        #expect(ports.firstIndex(of: port) == (secondNamesPort ? 1 : 0))
    }
}
