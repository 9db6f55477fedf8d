import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct DevCommandTests {
    @Test func `the last good build keeps running`() async throws {
        let project = try await DevProject(.invalid)
        let dev = try project.dev()
        try await dev.wait(for: "Waiting for a change.")
        #expect(dev.output.contains("error: expected a declaration"))
        #expect(try await project.status(of: "/readyz") == 503)

        // The second change arrives during a build.
        try project.save(.held)
        try await dev.wait(for: "still compiling")
        try project.save(.good)
        try await dev.waitUntilRunning(build: 3)
        #expect(try await project.shell(dev.curlLine()).contains("succeeded"))
        #expect(try await project.status(of: "/openapi.json") == 200)

        // The failed build destroys the executable in .build, so only a copy can be restarted.
        try project.save(.invalid)
        try await dev.wait(for: "Build 4 failed")
        #expect(try await project.shell(dev.curlLine()).contains("succeeded"))
        kill(try #require(Int32(try dev.last(/tickets-1 \((\d+)\)/))), SIGKILL)
        try await dev.wait(for: "tickets-1 restarted")
        try await eventually { try await project.status(of: "/readyz") == 200 }

        try project.save(.crashing)
        try await dev.wait(for: "Build 5 failed")
        #expect(dev.output.contains("tickets-1 | the migration failed"))
        #expect(try await project.shell(dev.curlLine()).contains("succeeded"))

        try project.save(.good)
        try await dev.waitUntilRunning(build: 6)
        let copies = "\(project.directory)/data/apus-dev/builds"
        try await eventually { try FileManager.default.contentsOfDirectory(atPath: copies) == ["6"] }

        try project.save(.breaking)
        try await dev.wait(for: "Build 7 failed")
        #expect(dev.output.contains("cannot run after its breaking migration (seats: main/9 rename)"))
        #expect(dev.output.matches(of: /Returning to the last good build/).count == 1)
        #expect(try await dev.end(SIGINT) == 0)

        try project.save(.good)
        let foreign = "\(project.directory)/data/mine.db"
        try "mine".write(toFile: foreign, atomically: true, encoding: .utf8)
        let reset = try project.dev("--reset")
        try await reset.waitUntilRunning(build: 1)
        #expect(FileManager.default.fileExists(atPath: foreign))
        #expect(try await reset.end(SIGINT) == 0)
        try FileManager.default.removeItem(atPath: "\(project.directory)/data/apus-dev")
        let rejected = try project.dev("--reset")
        try await rejected.wait(for: "did not create the data")
        try await eventually { !rejected.isRunning }
        #expect(project.processes == [])
    }

    @Test(.tags(.prove)) func `separate processes, one process and a plain run share their data`() async throws {
        let project = try await DevProject(.good)
        let separate = try project.dev("--processes")
        try await separate.waitUntilRunning(build: 1)
        #expect(try separate.last(/Processes +(.*)/).split(separator: ",").count == 3)
        let book = try separate.curlLine()
        let header = try separate.last(/(-H .Authorization.*)/)
        let mails = "curl http://127.0.0.1:\(project.port)/mails \(header)"
        try await eventually { try await project.shell(book).contains("succeeded") }
        try await eventually { try await project.shell(mails).contains("Seat A1") }
        #expect(try await project.status(of: "/bookings/1") == 405)
        #expect(try await project.status(of: "/bookings/1/more") == 404)
        let page = "curl -sL -b '' -o /dev/null -w '%{http_code} %{url_effective}'"
        let overview = "http://127.0.0.1:\(project.consolePort)/overview"
        #expect(try await project.shell("\(page) \(overview)") == "401 \(overview)")
        #expect(try await project.shell("\(page) '\(separate.last(/Console +(.*)/))'") == "200 \(overview)")
        for service in ["gateway", "seats"] {
            let search = "apus trace --service \(service)"
            try await eventually { try await project.shell(search).contains(/[0-9a-f]{32}/) }
        }
        try await project.shell(
            separate.last(/Settings +(.*)/).replacing("COMPONENT KEY VALUE", with: "bookings maxCents 1"))
        try await eventually { try await project.shell(book).contains("above the limit") }
        #expect(try await separate.end() == 0)

        let single = try project.dev(variables: ["APUS_CORS_ORIGINS=https://app.example"])
        try await single.waitUntilRunning(build: 1)
        #expect(try await project.shell(book).contains("above the limit"))
        let allowed = try await project.shell(book + " -i -H 'Origin: https://app.example'").lowercased()
        #expect(
            allowed.contains("above the limit") && allowed.contains("allow-origin: https://app.example"), "\(allowed)")
        #expect(try await project.shell(book + " -H 'Origin: https://other.example'").contains("other origins"))
        #expect(project.processes.count == 4)
        try await single.end(SIGKILL)
        try await eventually { project.processes.isEmpty }

        let plain = try project.start(["APUS_PORT=\(project.port)", project.tickets, "run"])
        try await eventually { try await project.status(of: "/readyz") == 200 || !plain.isRunning }
        #expect(try await project.shell(mails).contains("Seat A1"), "\(plain.output)")
        try await plain.end()
    }

    @Test func `a second run is rejected, and an interrupt ends a build`() async throws {
        let project = try await DevProject(.held)
        let dev = try project.dev()
        try await dev.wait(for: "still compiling")
        try await project.dev().wait(for: "is in use; choose another with --port")
        try await project.dev("--port", "0", "--console", "0").wait(for: "another supervisor is using")
        #expect(try await dev.end(SIGINT) == 0)
        try await eventually { project.processes.isEmpty }
    }

    @Test func `an existing control plane is used`() async throws {
        let project = try await DevProject(.good)
        let urls = try await freePorts(2).map { "http://127.0.0.1:\($0)" }
        let server = try project.start([
            project.apus, "server", "--listen-client-urls", urls[0], "--advertise-client-urls", urls[0],
            "--listen-peer-urls", urls[1],
        ])
        let dev = try project.dev(variables: ["APUS_ENDPOINTS=\(urls[0])"])
        try await dev.waitUntilRunning(build: 1)
        let keys = "apus ctl get --endpoints \(urls[0]) --prefix --keys-only ''"
        try await eventually { try await project.shell(keys).contains("seats") }
        #expect(!FileManager.default.fileExists(atPath: "\(project.directory)/data/apus-dev/control-plane"))
        try await dev.end()
        try await server.end()
    }
}
