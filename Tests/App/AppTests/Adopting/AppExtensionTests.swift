import ArgumentParser
import TestSupport
import Testing

@testable import ApusApp

struct AppExtensionTests {
    struct Kiosk: App {
        static let components: [any Component.Type] = [Till.self]
        static let extensions: [any AppExtension] = [FormerSetup()]
    }

    struct Till: Component {
        static let currency = Dependency<String>("currency") { _ in "none" }

        static func build(_ app: ComponentContext) {}
    }

    struct FormerSetup: AppExtension {
        func configure(_ program: inout CommandConfiguration) {
            program.subcommands.removeAll { $0._commandName == "backup" }
        }

        func configure(_ variables: inout AppVariables) throws {
            guard let directory = variables["KIOSK_HOME"] else { throw AppError.invalid("set KIOSK_HOME") }
            variables.values["APUS_DATA"] = directory
        }

        func configure(_ layout: inout DataLayout) { layout.terms.dataSetting = "KIOSK_HOME" }
        func configure(_ data: inout DataSettings, from variables: AppVariables) { data.maxConnections = 17 }
        func configure(_ plan: inout RunPlan) { plan.port.port = 9_000 }

        func attach(to process: inout ProcessContext) {
            process.provide(Till.currency, "EUR")
            process.middleware.append(LogRequestsMiddleware(.debug))
        }
    }

    @Test func `an extension takes part in the commands and in the start`() async throws {
        let commands = RootCommand<Kiosk>.configuration.subcommands.map { $0._commandName }
        #expect(commands.contains("restore") && !commands.contains("backup"))

        let directory = try TemporaryDirectory()
        let plan = try await AppVariables(["KIOSK_HOME": directory.file("kiosk")]).apply {
            try await RunPlan(Kiosk.self)
        }
        #expect(plan.variables["APUS_DATA"] == directory.file("kiosk"))
        #expect(plan.layout.terms.dataSetting == "KIOSK_HOME")
        #expect(plan.runtime.data.maxConnections == 17)
        #expect(plan.port.port == 9_000)

        try await Kiosk.runAssembled(in: directory) { app in
            let currency = try app.contexts[0].dependency(Till.currency)
            #expect(currency == "EUR")
            #expect(app.middleware.count == 1)
        }
    }

    @Test func `the error of an extension ends a command`() async {
        await expectAppError("set KIOSK_HOME") { _ = try Kiosk.dataSettings(from: AppVariables()) }
    }
}
