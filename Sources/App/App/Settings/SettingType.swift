public import ApusCoordination

/// A type that a `Setting` can have: `Int`, `Int64`, `Double`, `Bool`, `String`, `Duration`, `[String]`, or your own.
public protocol SettingType: Sendable {
    /// Returns nil for an invalid value, so that the default applies.
    init?(settingValue: SettingValue)
    /// The value as it is stored.
    var settingValue: SettingValue { get }
}

extension Int: SettingType {
    /// Returns nil unless the stored value is an integer.
    public init?(settingValue: SettingValue) {
        guard case .int(let value) = settingValue else { return nil }
        self = value
    }

    /// The value as a stored integer.
    public var settingValue: SettingValue { .int(self) }
}

extension Int64: SettingType {
    /// Returns nil unless the stored value is an integer.
    public init?(settingValue: SettingValue) {
        guard case .int(let value) = settingValue else { return nil }
        self = Int64(value)
    }

    /// The value as a stored integer.
    public var settingValue: SettingValue { .int(Int(clamping: self)) }
}

extension Double: SettingType {
    /// Returns nil unless the stored value is a floating-point number.
    public init?(settingValue: SettingValue) {
        guard case .double(let value) = settingValue else { return nil }
        self = value
    }

    /// The value as a stored floating-point number.
    public var settingValue: SettingValue { .double(self) }
}

extension Bool: SettingType {
    /// Returns nil unless the stored value is a Boolean.
    public init?(settingValue: SettingValue) {
        guard case .bool(let value) = settingValue else { return nil }
        self = value
    }

    /// The value as a stored Boolean.
    public var settingValue: SettingValue { .bool(self) }
}

extension String: SettingType {
    /// Returns nil unless the stored value is a string.
    public init?(settingValue: SettingValue) {
        guard case .string(let value) = settingValue else { return nil }
        self = value
    }

    /// The value as a stored string.
    public var settingValue: SettingValue { .string(self) }
}

extension Duration: SettingType {
    /// Returns nil unless the stored value is a duration.
    public init?(settingValue: SettingValue) {
        guard case .duration(let value) = settingValue else { return nil }
        self = value
    }

    /// The value as a stored duration.
    public var settingValue: SettingValue { .duration(self) }
}

extension [String]: SettingType {
    /// Returns nil unless the stored value is a list.
    public init?(settingValue: SettingValue) {
        guard case .list(let value) = settingValue else { return nil }
        self = value
    }

    /// The value as a stored list.
    public var settingValue: SettingValue { .list(self) }
}
