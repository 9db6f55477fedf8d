import ApusConfig
import ApusConsole
import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusTelemetryStore
import ArgumentParser
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// The command and the console, on the jobs and workflows of a running application with partitions.
struct RunOperatingTests {
    private typealias Parcels = Dispatch.Parcels

    private struct Bench {
        let app: AppAssembly
        let variables: [String: String]
        let data: DataSettings
        let port: Int

        func act(_ command: String, as sender: String, text: String? = nil) async throws {
            let order = Dispatch.Order(partitionKey: sender, command: command, text: text)
            _ = try await PartitionRoute.$current.withValue(.key(sender)) {
                try await app.runtime.client.call(Parcels.act, order, of: "parcels")
            }
        }

        func command(_ arguments: String...) async throws {
            try await AppVariables(variables).apply {
                guard
                    var command = try RootCommand<Dispatch>.parseAsRoot(["runs"] + arguments)
                        as? any AsyncParsableCommand
                else { throw AppError("\(arguments) is not asynchronous") }
                try await command.run()
            }
        }

        func inspect(_ body: ([SagaDatabase]) async throws -> Void) async throws {
            try await AppSagaSource<Dispatch>.parse([]).withSagaDatabases(in: data, body)
        }

        /// Waits until `runs list` has this number of runs.
        func wait(for count: Int, _ filter: String...) async throws {
            let query: RunQuery = try RunFilter.parse(filter).query(limit: 1_000)
            try await inspect { databases in
                try await eventually { try await RunTables.list(query, in: databases)[0].count == count + 1 }
            }
        }

        func send(_ target: String, form: String? = nil, token: String = TestSecret.value) async throws -> RawResponse {
            let request: String =
                "\(form == nil ? "GET" : "POST") \(target) HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\n"
                + "Authorization: Bearer \(token)\r\nContent-Length: \(form?.utf8.count ?? 0)\r\n\r\n\(form ?? "")"
            return try await RawConnection.exchange(request, port: port, within: .seconds(60))
        }
    }

    private let senders: [String] = (0..<8).map { "s\($0)" }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `runs are paused, shown, retried and resumed in all partitions`(engine: String) async throws {
        let directory = try TemporaryDirectory()
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var variables: [String: String] = ["APUS_DATA": directory.file("data")]
        if engine == "postgres" { variables["DATABASE_URL"] = try await PostgresServer.shared.newDatabase() }
        var settings = try AppEnvironment(of: Dispatch.name, variables).runtime(for: ["parcels"])
        settings.usesCluster = true
        settings.host.port = 0
        let app = try await AppAssembly(Dispatch.self, running: Dispatch.components, settings: settings, logger: logger)
        let telemetry = try TelemetryStore(folder: directory.file("console"), logger: logger)
        let config = ConfigManager(
            store: app.runtime.store, keyring: try ConfigKeyring(keys: [ConfigKeyring.newKey()]), logger: logger)
        var sources = ConsoleSources(store: app.runtime.store, config: config, telemetry: telemetry)
        sources.additions.clientSettings.installationSecret = app.runtime.secret
        var access = ConsoleSettings()
        access.token = TestSecret.value
        let console = ConsoleServer(sources, settings: access, logger: logger)
        let group = ServiceGroup(services: app.services + [console], logger: logger)
        async let ended: Void = group.run()
        try await app.runtime.waitUntilReady()
        let bench = Bench(
            app: app, variables: variables, data: settings.data, port: try await console.boundAddress.port)

        try await checkPause(bench)
        try await checkRetries(bench)
        try await checkResumption(bench)
        try await config.refresh()
        let reader: String? = try await config.administrator("grace").grant([.read], in: "console", to: "ada")
        try await config.refresh()
        try await checkValues(bench, reader: #require(reader))

        await group.triggerGracefulShutdown()
        try await ended
        await app.runtime.close()
        withExtendedLifetime(directory) {}
    }

    /// The partition that is added after the pause has it too.
    private func checkPause(_ bench: Bench) async throws {
        await expectAppError("no job or workflow 'pay'") { try await bench.command("pause", "pay") }
        try await bench.command("pause", "label")
        try await Dispatch.layout.reshard(bench.data, ReshardOptions.parse(["--to", "2"])) { _ in }
        for sender in senders {
            for command in ["label", "ship"] { try await bench.act(command, as: sender) }
        }
        try await bench.wait(for: 8, "--status", "failed", "--type", "workflow")
        try await bench.wait(for: 8, "--status", "running", "--type", "job", "--kind", "label")
        try await bench.inspect { databases in
            #expect(databases.count == 2)
            for database in databases {
                let tables: [RunTables.Table] = try await RunTables.list(RunQuery(limit: 1), in: [database])
                #expect(tables[1].last == ["parcels", "label"])
            }
        }
        #expect(try await bench.send("/runs").bodyText.contains("Unpause label"))
        #expect(try await bench.send("/runs/pause?action=pause&kind=lable", form: "reason=x").status == 404)
        #expect(try await bench.send("/runs/pause?action=unpause&kind=label", form: "reason=x").status == 303)
        try await bench.wait(for: 8, "--status", "parked")
    }

    private func checkRetries(_ bench: Bench) async throws {
        for sender in senders { try await bench.act("repair", as: sender) }
        try await bench.command("retry", "--kind", "label", "--tenant", "s0")
        try await bench.wait(for: 1, "--kind", "label", "--status", "succeeded")
        let cancel: String = "/runs/list/action?action=cancel&status=parked&tenant=s1"
        #expect(try await bench.send(cancel, form: "reason=x").bodyText.contains("Runs cancelled: 1."))
        let retry: String = "/runs/list/action?action=retry&status=parked&type=job"
        #expect(try await bench.send(retry, form: "reason=x").bodyText.contains("Runs retried: 6."))
        try await bench.wait(for: 7, "--kind", "label", "--status", "succeeded")
    }

    private func checkResumption(_ bench: Bench) async throws {
        await expectAppError("8 of 8 could not be resumed") {
            try await bench.command("resume", "--all", "--from-step", "wrap")
        }
        try await bench.command("resume", "/s0/ship/1", "--from-step", "weigh")
        let resume: String = "/runs/list/action?action=resume&status=failed"
        // A submission that continues with the second partition leaves the first alone.
        let rest: RawResponse = try await bench.send(
            resume, form: "reason=x&at_service=parcels&at_partition=2&count=100&rejected=0")
        #expect(rest.bodyText.contains(/Runs resumed: 10[1-6]\./))
        try await bench.command("resume", "--kind", "ship")
        try await bench.wait(for: 8, "--kind", "ship", "--status", "succeeded")
    }

    private func checkValues(_ bench: Bench, reader: String) async throws {
        try await bench.act("sign", as: "s0", text: "<xss>")
        try await bench.inspect { databases in
            let ship: [[String]] = RunTables.show(try await databases.findRun("/s0/ship/1").detail).flatMap(\.self)
            #expect(ship.contains(["result", #""7 kg""#]))
            #expect(ship.contains { $0.first == "weigh" && $0.last == "7" })
            let partition: Int = try await databases.findRun("/s0/sign/1").database.stored.schema.partition
            let link: String = "/runs/run?service=parcels&partition=\(partition)&type=workflow&id=/s0/sign/1"
            let page: String = try await bench.send(link).bodyText
            #expect(page.contains("Signals that it has not taken"))
            #expect(page.contains("&#60;xss&#62;"))
            #expect(!page.contains("<xss"))
            let restricted: String = try await bench.send(link, token: reader).bodyText
            #expect(restricted.contains("Signals that it has not taken"))
            #expect(!restricted.contains("xss"))
        }
    }
}
