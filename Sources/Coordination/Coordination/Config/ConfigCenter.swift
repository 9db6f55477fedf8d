import ApusChannels
public import ApusKV
import ApusObservability
import ApusPrimitives
public import ApusResilience
import ApusRuntime
public import Logging
public import ServiceLifecycle

/// The settings of a service: declared defaults, which shared stored values override at run time.
///
/// A setting is declared by its default, which determines its type; only declared settings can be set, and only to
/// values of their type. Reading takes no lock and never waits for the store: while that is unavailable, the last
/// known values apply. Published files (`ApusConfig`) apply on top of the defaults, and overrides (`set`) on top of
/// those. Overrides are stored as text under `apus/config/<application>/<key>`, so that operators can read and write
/// them with their tools.
public final class ConfigCenter: Sendable, Service {
    /// The current state of a setting.
    public struct Entry: Hashable, Sendable {
        public var key: String
        public var value: SettingValue
        public var defaultValue: SettingValue
        /// The revision that stored it, for `set(_:to:expecting:)`; `.zero` without an override.
        public var revision: Revision
    }

    /// The options that can differ between the instances of a service.
    public struct Options: Sendable {
        /// Selects canary releases. A host fills in its ID.
        public var audience: ConfigAudience
        /// The directory that keeps the last known settings, for a start while the store is unavailable; nil for none.
        public var snapshotFolder: String?
        /// Decrypts secret files. Without it, they are skipped with a warning.
        public var keyring: ConfigKeyring?

        public init(
            audience: ConfigAudience = ConfigAudience(), snapshotFolder: String? = nil, keyring: ConfigKeyring? = nil
        ) {
            self.audience = audience
            self.snapshotFolder = snapshotFolder
            self.keyring = keyring
        }
    }

    /// The name of the application, `scope.application`.
    public let namespace: String
    public let scope: ConfigScope
    let givenStore: (any CoordinationStore)?
    let logger: Logger
    let monitor: PartMonitor = PartMonitor("ConfigCenter", mustRun: false)
    let mirror: ConfigMirror
    let snapshot: SettingsSnapshot?
    let options: ReadMostly<Options>
    let table: ReadMostly<SettingsTable>
    let callbacks = Locked<[Callback]>([])
    private let defaults: [String: SettingValue]

    var broadcast: Broadcast<Void> { mirror.broadcast }

    /// - Parameters:
    ///   - namespace: usually the name of the service; not empty, without "/".
    ///   - defaults: all settings, by key.
    public convenience init(
        store: any CoordinationStore, namespace: String, defaults: [String: SettingValue],
        time: TimeSource = .continuous, logger: Logger
    ) {
        precondition(!namespace.isEmpty && !namespace.contains("/"), "a namespace must not be empty or contain \"/\"")
        self.init(
            store: store, scope: ConfigScope(application: namespace), defaults: defaults, time: time, logger: logger)
    }

    /// Creates a center, and loads the snapshot from `options.snapshotFolder` if there is one.
    ///
    /// - Parameters:
    ///   - store: nil for a service that gets its settings over the bus (`ApusConfigBus`), and cannot write any.
    ///   - defaults: all settings, by key.
    public init(
        store: (any CoordinationStore)?, scope: ConfigScope, defaults: [String: SettingValue],
        options: Options = Options(), time: TimeSource = .continuous, logger: Logger
    ) {
        var logger = logger.lateBound
        logger[metadataKey: "namespace"] = "\(ConfigLayout.folder(of: scope))"
        namespace = scope.application
        givenStore = store
        self.scope = scope
        self.defaults = defaults
        self.logger = logger
        self.options = ReadMostly(options)
        table = ReadMostly(SettingsTable(defaults: defaults))
        mirror = ConfigMirror(store: store, scope: scope, time: time, logger: logger) { [table, live = self.options] in
            table.write(SettingsTable(defaults: defaults, $0[scope], in: scope.environment, live.read(\.self)))
        }
        snapshot = options.snapshotFolder.map { SettingsSnapshot(folder: $0, scope: scope, logger: logger) }
        if let folder = snapshot?.load() { mirror.restore(folder, of: scope) }
    }

    /// Returns the stored or default value, or nil if no such setting is declared.
    public func value(for key: String) -> SettingValue? {
        table.read { $0.values[key] }
    }

    /// The text of a published file, of any format: this environment's, else the default environment's.
    public func file(_ name: String) -> String? {
        table.read { $0.files[name] }
    }

    /// Every declared setting, in the order of the keys.
    public var entries: [Entry] {
        let table = table.read(\.self)
        return defaults.sorted { $0.key < $1.key }.map { key, defaultValue in
            Entry(
                key: key, value: table.values[key] ?? defaultValue, defaultValue: defaultValue,
                revision: table.revisions[key] ?? .zero)
        }
    }

    public func entry(for key: String) -> Entry? {
        entries.first { $0.key == key }
    }

    /// Whether the values are current.
    package var freshness: StoreFreshness {
        mirror.contents.freshness
    }

    /// Returns a notification at the start and after each change of any setting. Unconsumed notifications are
    /// coalesced, so a slow consumer costs no memory: read the values after each.
    public func changes() -> ChangeNotices {
        ChangeNotices(of: broadcast)
    }

    /// The value of a setting now, and after each change. A slow consumer gets only the latest.
    public func updates(of key: String) -> DistinctUpdates<SettingValue?> {
        DistinctUpdates(notices: ChangeNotices(of: broadcast), read: { self.value(for: key) })
    }
}
