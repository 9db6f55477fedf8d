import ApusConfig
import ApusCoordination
import ApusTesting
import Testing

@testable import ApusApp

struct AppSettingTests {
    @Test func `a setting applies immediately, and after a crash`() async throws {
        try await Theater.test { app in
            try await app.set(Bookings.maxCents, to: 499)
            await expectProblem(409) { try await app.book("A1") }
            try await app.crash(Bookings.self)
            await expectProblem(409) { try await app.book("A1") }
            await expectAppError("int 1..10000") { try await app.set(Bookings.maxCents, to: 0) }
            await expectAppError("not declared") { try await app.set(Bookings.maxCents, to: 5, in: Seats.self) }
        }
    }

    @Test func `a stored value is clamped, and one of another type is ignored`() {
        #expect(Bookings.maxCents.value(from: .int(10_001)) == 10_000)
        #expect(Bookings.maxCents.value(from: .bool(true)) == 1_000)
    }

    @Test func `the config manager enforces the published schema`() async throws {
        let store = EmbeddedStore()
        let logger = Logger(label: "test")
        let context = ComponentContext(
            ComponentEnvironment(
                instance: ComponentInstance("shop"), components: [], database: nil, store: store, logger: logger))
        let cents = context.setting(Bookings.maxCents)
        let share = context.setting(Setting("share", default: 0.5, in: -1.0...1.0))
        let wait = context.setting(
            Setting<Duration>("wait", default: .seconds(1), in: .milliseconds(10) ... .seconds(90)))
        let isOpen = context.setting(Setting("open", default: false))
        _ = context.setting(Setting("title", default: "none"))
        _ = context.setting(Setting("tags", default: ["a"]))
        try context.finishBuilding()
        let config = try #require(context.config)
        try await context.publishSchema(in: config.scope)

        let manager = ConfigManager(store: store, logger: logger)
        try await manager.refresh()
        let access = manager.administrator("ada")
        let path = ConfigPath(config.scope, "application.properties")
        for (key, valid, invalid) in [
            ("maxCents", "7", "10001"), ("share", "-0.25", "1.5"), ("wait", "2s", "91s"), ("open", "true", "maybe"),
        ] {
            _ = try await access.set(key, to: valid, in: path)
            await #expect(throws: ConfigError.self) { try await access.set(key, to: invalid, in: path) }
        }
        try await config.refresh()
        #expect(cents.value == 7)
        #expect(share.value == -0.25)
        #expect(wait.value == .seconds(2))
        #expect(isOpen.value)
    }
}
