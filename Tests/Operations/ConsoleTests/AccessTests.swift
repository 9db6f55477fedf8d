import ApusConfig
import ApusCoordination
import ApusTelemetryStore
import Foundation
import TestSupport
import Testing

@testable import ApusConsole

struct AccessTests {
    private static let token = "a long; secret: tökén"
    private static let pages = [
        "/", "/overview", "/routes", "/traces", "/traces/\(String(repeating: "a", count: 32))", "/logs",
        "/query?query=up",
        "/runs", "/queues", "/changes", "/instances", "/partitions", "/settings", "/locks", "/unknown",
    ]

    private func withTelemetry(
        _ settings: ConsoleSettings, controlPlane: Bool = true, _ body: (inout ConsoleBench) async throws -> Void
    ) async throws {
        let folder = try TemporaryDirectory()
        try await ConsoleBench.run(settings) { sources in
            sources.telemetry = try TelemetryStore(folder: folder.file("data"), logger: ConsoleBench.logger)
            if !controlPlane { (sources.store, sources.config) = (nil, nil) }
        } _: {
            try await body(&$0)
        }
        withExtendedLifetime(folder) {}
    }

    @Test(arguments: [nil, "", "a token"])
    func `a console on the loopback admits nobody without a token`(own: String?) {
        var settings = ConsoleSettings(host: "127.0.0.1")
        settings.token = own
        let gate = Gate(settings: settings, config: nil)
        #expect(!gate.principal(token: nil, at: "127.0.0.1").isAdmitted)
        #expect(!gate.principal(token: "", at: "127.0.0.1").isAdmitted)
    }

    @Test func `a link signs in, and leads to an address without the token`() async throws {
        var settings = ConsoleSettings()
        settings.token = Self.token
        try await ConsoleBench.run(settings) { bench in
            let wrong = try await bench.get(ConsoleServer.signInLink("", token: "wrong"))
            #expect(wrong.status == 403)
            #expect(wrong.header("set-cookie") == nil)
            #expect(try await bench.get("/locks").status == 401)

            let response = try await bench.get(ConsoleServer.signInLink("", token: Self.token))
            #expect(response.header("location") == "/")
            bench.token = String(
                try #require(response.header("set-cookie")).drop { $0 != "=" }.dropFirst().prefix { $0 != ";" })
            #expect(try await bench.get("/locks").status == 200)
        }
    }

    @Test func `an address that guesses a short token is locked out`() {
        var settings = ConsoleBench.settings
        settings.token = "secret"
        let gate = Gate(settings: settings, config: nil)
        #expect((0..<20).contains { gate.principal(token: "guess \($0)", at: "a").retryAfter != nil })
        #expect(gate.principal(token: "secret", at: "b").isAdmitted)
    }

    @Test func `without a control plane, every page asks for the console's token`() async throws {
        var settings = ConsoleSettings(hostNames: ["console.test"])
        settings.token = Self.token
        try await withTelemetry(settings, controlPlane: false) { bench in
            for page in Self.pages {
                let text = try await bench.text(page, status: 401)
                #expect(text.contains("Your name") && !text.contains("Overview"))
            }
            #expect(try await bench.get("/console.css").status == 200)
            #expect(try await bench.post(to: "/sign-in", ["token": "a long"]).status == 403)

            let signedIn = try await bench.post(
                to: "/sign-in", ["token": Self.token, "name": "Zoë:\n<b>", "next": "/logs?level=error"])
            #expect(signedIn.header("location") == "/logs?level=error")
            bench.token = String(
                try #require(signedIn.header("set-cookie")).drop { $0 != "=" }.dropFirst().prefix { $0 != ";" })
            #expect(try await bench.text("/logs").contains("Zoë:&#60;b&#62; Sign out"))
            #expect(try await bench.get("/settings").status == 404)

            for next in ["//other.test", "/\\other.test", "https://other.test", "/\t/other.test"] {
                #expect(
                    try await bench.post(to: "/sign-in", ["token": Self.token, "next": next]).header("location") == "/")
            }
        }
    }

    @Test func `a grant in the namespace console admits, and the token of a service does not`() async throws {
        try await withTelemetry(ConsoleSettings(hostNames: ["console.test"])) { bench in
            #expect(try await bench.post("publish", ["version": "1", "text": "a: 1"]).status == 401)
            try await bench.signIn("billing", [.read], in: "finance")
            for page in ["/logs", "/runs/list"] { #expect(try await bench.get(page).status == 401) }
            #expect(
                try await bench.post(to: "/sign-in", ["token": bench.token]).bodyText.contains("billing has no grant"))

            try await bench.signIn("ada", [.read], in: "console")
            #expect(try await bench.get("/logs").status == 200)
            #expect(try await bench.post("publish", ["version": "1", "text": "a: 1"]).status == 403)
            let cancel: String = "/runs/run/action?service=order&type=saga&id=1&action=cancel"
            #expect(try await bench.get(cancel).status == 403)
            #expect(try await bench.post(to: cancel, ["reason": "none"]).status == 403)
            try await bench.admin.revoke("ada", in: "console")
            #expect(try await bench.get("/logs").status == 401)
            #expect(try bench.published == ConsoleBench.text)
        }
    }

    @Test func `a console without a token of its own admits nobody before the first grant`() async throws {
        try await ConsoleBench.run(ConsoleSettings()) { bench in
            #expect(try await bench.text("/settings", status: 401).contains("apus ctl config grant"))
            #expect(try await bench.post("publish", ["version": "1", "text": "a: 1"]).status == 401)
            try await bench.signIn("billing", [.read], in: "finance")
            #expect(try await bench.get("/locks").status == 401)
            try await bench.signIn("ada", [.read], in: "console")
            #expect(try await bench.get("/locks").status == 200)
        }
    }
}
