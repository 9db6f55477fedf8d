public import ApusCoordination

/// A value that an operator can change while the application runs.
public struct Setting<Value: SettingType>: AnySetting {
    /// The name of the setting within its component.
    public let key: String
    /// The value that applies until another is stored.
    public let defaultValue: Value
    /// The type and range in the notation of `ConfigSchema`, such as `int 1..100`.
    public let schema: String
    @usableFromInline let clamp: @Sendable (Value) -> Value

    /// Declares a setting. `key` is its name within the component, and should include the unit of a number.
    public init(_ key: String, default defaultValue: Value) {
        self.key = key
        self.defaultValue = defaultValue
        schema = defaultValue.settingValue.typeName
        clamp = { $0 }
    }

    /// Declares a setting with a `range`, which must contain the default. `apus ctl config set` rejects other values,
    /// and one that reaches the store in another way is clamped.
    @inlinable
    public init(_ key: String, default defaultValue: Value, in range: ClosedRange<Value>) where Value: Comparable {
        // The caller specializes this closure, which runs for every read.
        self.init(key, defaultValue, range) { min(max($0, range.lowerBound), range.upperBound) }
    }

    @usableFromInline
    init(_ key: String, _ defaultValue: Value, _ range: ClosedRange<Value>, clamp: @escaping @Sendable (Value) -> Value)
    where Value: Comparable {
        precondition(range.contains(defaultValue), "the default of the setting \(key) is outside its range")
        self.key = key
        self.defaultValue = defaultValue
        let limits = " \(range.lowerBound.settingValue.text)..\(range.upperBound.settingValue.text)"
        schema = defaultValue.settingValue.typeName + (defaultValue is String ? "" : limits)
        self.clamp = clamp
    }

    /// The default value in the form that a config center takes.
    public var storedDefault: SettingValue { defaultValue.settingValue }

    /// Returns the value that applies when a config center has `stored`.
    @inlinable
    public func value(from stored: SettingValue?) -> Value {
        stored.flatMap(Value.init(settingValue:)).map(clamp) ?? defaultValue
    }
}

/// A `Setting` of any type.
public protocol AnySetting: Sendable {
    /// The name within the component.
    var key: String { get }
    /// The default, as a config center takes it.
    var storedDefault: SettingValue { get }
    /// The type and range in the notation of `ConfigSchema`, such as `int 1..100`.
    var schema: String { get }
}

extension [any AnySetting] {
    /// The declarations for a `ConfigCenter`.
    public var defaults: [String: SettingValue] { Dictionary(map { ($0.key, $0.storedDefault) }) { first, _ in first } }
}
