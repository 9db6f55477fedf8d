public import ApusCoordination

/// Reads the current values of `Setting`s, for code that has its own `ConfigCenter`.
public struct SettingValues: Sendable {
    /// Returns the default of every setting.
    public static let defaults: SettingValues = SettingValues { _ in nil }

    @usableFromInline let stored: @Sendable (String) -> SettingValue?

    /// Creates a reader from a function that returns the value of a key, or nil if it has none.
    public init(_ stored: @escaping @Sendable (String) -> SettingValue?) {
        self.stored = stored
    }

    /// Creates a reader for a center that declares the settings, with the `defaults` of their list.
    public init(_ center: ConfigCenter) {
        self.init { center.value(for: $0) }
    }

    /// The stored value clamped to the setting's range, or the default.
    @inlinable
    public subscript<Value>(setting: Setting<Value>) -> Value { setting.value(from: stored(setting.key)) }
}
