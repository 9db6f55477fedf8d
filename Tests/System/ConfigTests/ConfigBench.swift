import ApusConfig
import ApusCoordination
import ApusEtcd
import ApusKV
import ApusObservability
import ApusPrimitives
import Logging
import ServiceLifecycle
import Testing

/// A config center on its own store, with a record of its log.
struct ConfigBench {
    let store: any CoordinationStore
    let keyring: ConfigKeyring
    let manager: ConfigManager
    let admin: ConfigAccess
    let logger: Logger
    private let output = Locked<[UInt8]>([])

    init(store: any CoordinationStore = EmbeddedStore()) async throws {
        self.store = store
        keyring = try ConfigKeyring(keys: [ConfigKeyring.newKey()])
        logger = Logger(label: "test") { [output] label in
            JSONLogHandler(label: label, service: "test") { line in output.withLock { $0 += line } }
        }
        manager = ConfigManager(store: store, keyring: keyring, logger: logger)
        admin = manager.administrator("ada")
        try await manager.refresh()
    }

    var log: String { Bytes(output.withLock { $0 }).text }

    static let defaults: [String: SettingValue] = ["limit": 1, "name": "none", "hosts": [], "ratio": 0.5]

    func center(_ scope: ConfigScope = .order, _ options: ConfigCenter.Options = .init()) -> ConfigCenter {
        ConfigCenter(store: store, scope: scope, defaults: Self.defaults, options: options, logger: logger)
    }

    func everythingStored() async throws -> String {
        try await store.list(prefix: "apus/").kvs.map(\.value.text).joined()
    }
}

extension EtcdClientSettings {
    /// Settings with long timeouts, for a busy machine.
    static var patient: Self {
        var settings = Self()
        (settings.callTimeout, settings.dialTimeout, settings.keepaliveTimeout) = (
            .seconds(60), .seconds(60), .seconds(60)
        )
        return settings
    }
}

extension ConfigScope {
    static let order = ConfigScope(application: "order")
    static let production = ConfigScope(application: "order", environment: "prod")
}

extension ConfigPath {
    static let yaml = ConfigPath(.order, "application.yml")
    static let properties = ConfigPath(.order, "application.properties")
}

func running(_ services: [any Service], _ body: () async throws -> Void) async throws {
    try await withThrowingTaskGroup { group in
        for service in services { group.addTask { try await service.run() } }
        try await body()
        group.cancelAll()
    }
}

func configError<Value>(
    sourceLocation: SourceLocation = #_sourceLocation, _ body: () async throws -> Value
) async -> ConfigError? {
    await #expect(throws: ConfigError.self, sourceLocation: sourceLocation) { _ = try await body() }
}
