import ApusConsole
import ApusCoordination
import ApusPrimitives
import ApusTelemetryStore
import ArgumentParser
import Foundation
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// The console's pages for runs, on an application that has no code for them.
struct RunConsoleTests {
    struct Office: App {
        static let components: [any Component.Type] = [Leave.self, Parcels.self]
    }

    struct Application: Codable, PartitionKeyed {
        let partitionKey: String
    }

    struct Leave: Component {
        static let partitionKey: PartitionKey? = .input(tables: [:])
        static let apply: RPCMethod<Application, Bool> = .init("Leave.Apply", .idempotent)

        static func build(_ app: ComponentContext) {
            let wait: SagaStep<Int> = .wait(for: SagaSignal<Int>("approval"), timeout: nil) { $0 = $1 }
            let saga: SagaHandle<Int> = app.saga("leave", of: Int.self, steps: [wait])
            app.serve(apply) { try await saga.start(id: "\($0.partitionKey) <xss>'&", 0) }
        }
    }

    struct Parcels: Component {
        static let migrations: [SQLMigration] = WorkflowWorker.migrations

        static func build(_ app: ComponentContext) throws {
            let workflow = Workflow("parcel") { (_: Int, step) -> Int in try await step.wait(for: WorkflowSignal("go"))
            }
            let worker = try WorkflowWorker(database: app.database, owner: app.instance.id, logger: app.logger)
            worker.register(workflow)
            app.run([worker])
            app.every(.seconds(3_600), "start") { _ = try await worker.start(workflow, id: "p1", input: 0) }
        }
    }

    private struct Browser {
        let port: Int

        func send(_ target: String, form: String? = nil, origin: String = "localhost") async throws -> RawResponse {
            let head: String =
                "\(form == nil ? "GET" : "POST") \(target) HTTP/1.1\r\nHost: localhost\r\n"
                + "Authorization: Bearer \(TestSecret.value)\r\n"
            let rest: String =
                "Origin: http://\(origin)\r\nContent-Length: \(form?.utf8.count ?? 0)\r\n\r\n\(form ?? "")"
            return try await RawConnection.exchange(head + rest, port: port, within: .seconds(60))
        }

        func text(_ target: String) async throws -> String {
            let page: String = try await send(target).bodyText
            #expect(!page.contains("<xss"))
            return page.replacing(/<[^>]*>/, with: " ").split(whereSeparator: \.isWhitespace).joined(separator: " ")
        }

        func links(on target: String, to prefix: String) async throws -> [String] {
            try await send(target).bodyText.split(separator: "'").filter { $0.hasPrefix(prefix) }
                .map { String($0).replacing("&#38;", with: "&") }
        }

        func runs(_ query: String) async throws -> [String] {
            try await links(on: "/runs/list?\(query)", to: "/runs/run?")
        }

        /// Waits until the run's page offers the action.
        func action(_ name: String, on run: String) async throws -> String {
            var found: String?
            try await eventually {
                found = try await links(on: run, to: "/runs/run/action").first { $0.contains("action=\(name)") }
                return found != nil
            }
            return found ?? ""
        }
    }

    @Test func `an operator finds and operates the runs of all partitions, and sees which are missing`() async throws {
        let directory = try TemporaryDirectory()
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var settings = try AppEnvironment(of: Office.name, ["APUS_DATA": directory.file("data")])
            .runtime(for: ["leave", "parcels"])
        settings.usesCluster = true
        settings.host.port = 0
        let app = try await AppAssembly(Office.self, running: Office.components, settings: settings, logger: logger)
        let telemetry = try TelemetryStore(folder: directory.file("console"), logger: logger)
        var sources = ConsoleSources(store: app.runtime.store, telemetry: telemetry)
        sources.additions.clientSettings.installationSecret = app.runtime.secret
        var access = ConsoleSettings()
        access.token = TestSecret.value
        let console = ConsoleServer(sources, settings: access, logger: logger)
        let group = ServiceGroup(services: app.services + [console], logger: logger)
        async let ended: Void = group.run()
        try await app.runtime.waitUntilReady()
        try await Office.layout.reshard(settings.data, ReshardOptions.parse(["--to", "2"])) { _ in }
        for number in 0..<55 {
            let key: String = "user\(number)"
            _ = try await PartitionRoute.$current.withValue(.key(key)) {
                try await app.runtime.client.call(Leave.apply, Application(partitionKey: key), of: "leave")
            }
        }
        let browser = Browser(port: try await console.boundAddress.port)

        try await checkList(browser)
        try await checkActions(browser)
        try await checkParkedRuns(browser, data: settings.data)
        try await checkToken(of: app.runtime)
        try await checkGaps(browser, store: app.runtime.store)

        await group.triggerGracefulShutdown()
        try await ended
        await app.runtime.close()
        withExtendedLifetime(directory) {}
    }

    private func checkList(_ browser: Browser) async throws {
        try await eventually { try await browser.runs("type=workflow&status=waiting").count == 1 }
        let first: [String] = try await browser.runs("kind=leave")
        let older: [String] = try await browser.links(on: "/runs/list?kind=leave", to: "/runs/list?")
        let second: [String] = try await browser.links(on: try #require(older.first), to: "/runs/run?")
        #expect(first.count == 50 && Set(first + second).count == 55 && second.count == 5)
        for number in 1...2 { #expect(first.contains { $0.contains("partition=\(number)") }) }
        #expect(try await browser.links(on: "/runs", to: "/runs/run?").count == 10)
        for query in ["status=fine", "type=x", "q=%00", "before=x"] {
            #expect(try await browser.send("/runs/list?\(query)").status == 400, "\(query)")
        }
        #expect(try await browser.send("/runs/run?service=parcels&type=workflow&id=p2").status == 404)
    }

    private func checkActions(_ browser: Browser) async throws {
        let found: [String] = try await browser.runs("q=USER7%20")
        let saga: String = try #require(found.first)
        let signal: String = try await browser.action("signal", on: saga)
        let form: String = "nonce=1&reason=by+%3Cxss%3E+phone&payload=3"
        #expect(try await browser.send(signal, form: form, origin: "evil.example").status == 403)
        for bad in ["reason=+&payload=3", "reason=x&payload=three"] {
            #expect(try await browser.send(signal, form: bad).status == 422, "\(bad)")
        }
        for _ in 1...2 { #expect(try await browser.send(signal, form: form).status == 303) }
        try await eventually { try await browser.text(saga).contains("Status succeeded") }
        #expect(try await browser.text(saga).contains("signalled approval by somebody (console at 127.0.0.1)"))
        #expect(try await browser.text(saga).contains("Values State 3"))
        #expect(try await browser.text(saga).contains("Signal Sent Payload approval 3"))
        #expect(try await browser.send(signal, form: "nonce=2&reason=x&payload=3").status == 409)

        let workflow: String = try #require(try await browser.runs("q=p1").first)
        let cancel: String = try await browser.action("cancel", on: workflow)
        #expect(try await browser.send(cancel, form: "reason=lost").status == 303)
        try await eventually { try await browser.runs("status=cancelled&kind=parcel") == [workflow] }
        #expect(try await browser.links(on: "/changes", to: "/runs/run?") == [workflow, saga])
        #expect(
            try await browser.text("/changes").contains(
                "cancel parcels workflow p1 somebody (console at 127.0.0.1) lost"))
    }

    /// The sagas of both partitions are parked: the command retries them, and the console cancels them.
    private func checkParkedRuns(_ browser: Browser, data: DataSettings) async throws {
        func waitForRuns(_ count: Int) async throws {
            try await eventually { try await browser.runs("q=user1&status=waiting").count == count }
        }
        try await AppSagaSource<Office>.parse([]).withSagaDatabases(in: data) { databases in
            func park() async throws {
                try await waitForRuns(11)
                for database in databases {
                    try await database.stored.database.execute(
                        """
                        UPDATE apus_sagas SET phase = 'stuck', stuck_phase = 'running', error = 'parked', owner = NULL,
                            run = NULL, due_at_ms = \(Int64.max)
                        WHERE id LIKE '/user1%'
                        """)
                }
            }
            try await park()
            try await RunSelection.parse(["--all"]).perform(RunAction(.retry), in: databases)
            try await park()
            try await RunSelection.parse(["/user10/leave/user10 <xss>'&"]).perform(RunAction(.cancel), in: databases)
        }
        let actions: [String] = try await browser.links(on: "/runs/list?status=parked", to: "/runs/list/action")
        let cancel: String = try #require(actions.last)
        #expect(try await browser.send(cancel, form: "reason=+").status == 422)
        #expect(try await browser.send(cancel, form: "nonce=1&reason=x").bodyText.contains("Runs cancelled: 10."))
        try await eventually { try await browser.runs("status=compensated").count == 11 }
        #expect(try await browser.text("/changes").contains("cancel all parked runs"))
    }

    private func checkToken(of runtime: AppRuntime) async throws {
        for token in ["", "guess"] {
            for path in [RunAPI.listPath, RunAPI.detailPath, RunAPI.actionPath, RunAPI.batchPath, RunAPI.pausePath] {
                let request = ServiceRequest("POST", path, headers: [(RunAPI.tokenHeader, token)])
                #expect(try await runtime.client.send(request, to: "parcels").status == 403)
            }
        }
    }

    private func checkGaps(_ browser: Browser, store: any CoordinationStore) async throws {
        for name in ["gone", "dead"] { _ = try await store.put(Bytes(RunAPI.componentPrefix + name), "token") }
        // The console has no route for runs, like an instance of an earlier release.
        let dead = ServiceInstance(service: "dead", id: "dead-1", host: "127.0.0.1", port: browser.port)
        _ = try await store.put(dead.key, Bytes(try JSONEncoder().encode(dead)))
        try await eventually { try await !browser.text("/runs/list").contains("dead are missing. It has no") }
        let text: String = try await browser.text("/runs/list?q=p1")
        #expect(text.contains("Runs of gone are missing. It has no available instance."))
        #expect(text.contains("Runs of dead are missing.") && text.contains("p1 parcel"))
    }
}
