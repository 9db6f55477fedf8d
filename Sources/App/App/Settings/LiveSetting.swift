public import ApusCoordination
import ApusKV

/// The current value of a `Setting`.
public struct LiveSetting<Value: SettingType>: Sendable {
    fileprivate let setting: Setting<Value>
    fileprivate let context: ComponentContext

    /// The stored value, or the default. It never waits for the store. Read it in handlers: in `build` it is the default.
    public var value: Value { setting.value(from: context.config?.value(for: setting.key)) }
}

extension ComponentContext {
    /// Declares a setting, which `apus ctl config set COMPONENT KEY VALUE` changes.
    public func setting<Value>(_ setting: Setting<Value>) -> LiveSetting<Value> {
        declareSetting(setting)
        return LiveSetting(setting: setting, context: self)
    }

    /// Declares the last of the component's settings, and returns their center, for code that follows its `changes`.
    ///
    /// Read the values with `SettingValues`. A later declaration of a setting fails the start.
    public func settings(_ settings: [any AnySetting]) -> ConfigCenter {
        for setting in settings { declareSetting(setting) }
        return openSettings()
    }

    private func declareSetting(_ setting: any AnySetting) {
        let late: AppError? = config.map { _ in AppError("declare the setting '\(setting.key)' before `app.settings`") }
        declare("the setting '\(setting.key)'") { parts in
            parts.settings.append(setting)
            parts.error = parts.error ?? late
        }
    }

    /// Stores the types and ranges of the settings, against which the console and `apus ctl` check a new value.
    ///
    /// Other keys stay in the schema: a published file may still have them, and an earlier version may still run.
    func publishSchema(in scope: ConfigScope) async throws {
        let key = ConfigLayout.schemaKey(of: scope)
        let own = parts.settings.map { ConfigItem(key: $0.key, value: $0.schema) }
        let stored: [String: [ConfigItem]]? = try await store.get(key).flatMap { ConfigLayout.decode($0.value) }
        let others = (stored?["items"] ?? []).filter { item in !own.contains { $0.key == item.key } }
        let schema = ["items": own + others]
        if schema != stored { try await store.put(key, ConfigLayout.encode(schema)) }
    }
}
