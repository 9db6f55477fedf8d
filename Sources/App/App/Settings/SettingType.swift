public import ApusCoordination

/// A type that a `Setting` can have: `Int`, `Int64`, `Double`, `Bool`, `String`, `Duration`, `[String]`, or your own.
public protocol SettingType: Sendable {
    /// Returns nil for an invalid value, so that the default applies.
    init?(settingValue: SettingValue)
    /// The value as it is stored.
    var settingValue: SettingValue { get }
}

extension Int: SettingType {
    public init?(settingValue: SettingValue) {
        guard case .int(let value) = settingValue else { return nil }
        self = value
    }

    public var settingValue: SettingValue { .int(self) }
}

extension Int64: SettingType {
    public init?(settingValue: SettingValue) {
        guard case .int(let value) = settingValue else { return nil }
        self = Int64(value)
    }

    public var settingValue: SettingValue { .int(Int(clamping: self)) }
}

extension Double: SettingType {
    public init?(settingValue: SettingValue) {
        guard case .double(let value) = settingValue else { return nil }
        self = value
    }

    public var settingValue: SettingValue { .double(self) }
}

extension Bool: SettingType {
    public init?(settingValue: SettingValue) {
        guard case .bool(let value) = settingValue else { return nil }
        self = value
    }

    public var settingValue: SettingValue { .bool(self) }
}

extension String: SettingType {
    public init?(settingValue: SettingValue) {
        guard case .string(let value) = settingValue else { return nil }
        self = value
    }

    public var settingValue: SettingValue { .string(self) }
}

extension Duration: SettingType {
    public init?(settingValue: SettingValue) {
        guard case .duration(let value) = settingValue else { return nil }
        self = value
    }

    public var settingValue: SettingValue { .duration(self) }
}

extension [String]: SettingType {
    public init?(settingValue: SettingValue) {
        guard case .list(let value) = settingValue else { return nil }
        self = value
    }

    public var settingValue: SettingValue { .list(self) }
}
