import ApusCoordination
import ApusKV

extension ExploredApp {
    /// Changes a setting of a component. The value applies when this returns, and after restarts.
    ///
    /// - Parameter component: is needed only if several components declare the key.
    /// - Throws: `AppError` if the value is out of range, or unless exactly one component matches.
    public func set<Value>(_ setting: Setting<Value>, to value: Value, in component: (any Component.Type)? = nil)
        async throws
    {
        var scopes: [ConfigScope] = []
        for name in world.system.app.components.map({ $0.name }) where component == nil || name == component?.name {
            let scope: ConfigScope = ConfigScope(application: name)
            let schema: [String: [ConfigItem]]? = try await world.store.get(ConfigLayout.schemaKey(of: scope))
                .flatMap { ConfigLayout.decode($0.value) }
            if schema?["items"]?.contains(where: { $0.key == setting.key }) == true { scopes.append(scope) }
        }
        guard let scope = scopes.first else {
            let subject: String = component?.name ?? "the application"
            throw AppError("\(subject) does not declare the setting '\(setting.key)' with `app.setting`")
        }
        guard scopes.count == 1 else {
            throw AppError("several components declare the setting '\(setting.key)'; choose one with `in:`")
        }
        guard setting.value(from: value.settingValue).settingValue == value.settingValue else {
            throw AppError("\(value) is not valid for the setting '\(setting.key)' (\(setting.schema))")
        }
        let config: ConfigCenter = ConfigCenter(
            store: world.store, scope: scope, defaults: [setting.key: setting.storedDefault],
            logger: Logger(label: "") { _ in TimelineLogHandler(process: "the client") })
        try await config.set(setting.key, to: value.settingValue)
        world.recorder?.noteState("after the setting '\(setting.key)' has changed")
        // The processes learn of it from their watches.
        try await Task.sleep(for: World.shortDelay)
    }
}
