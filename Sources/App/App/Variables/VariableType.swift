import ApusCoordination
public import Foundation

/// A type that a `Variable` can have: `String`, `Int`, `Double`, `Bool`, `Duration`, `URL`, `[String]`, an optional of one,
/// or your own. An enum of strings that is `CaseIterable` only needs to declare the conformance.
public protocol VariableType: Sendable {
    /// The accepted values in words that can follow "is not", such as "a whole number".
    static var variableForm: String { get }
    /// The value of a required variable in tests, unless the declaration has a placeholder of its own.
    static var variablePlaceholder: Self { get }
    /// Parses a text that is not empty and has no surrounding white space. Returns nil if it is invalid.
    ///
    /// It is no initializer, because one more with a `String` would make `Int.init` ambiguous in every program.
    static func parse(variableText: String) -> Self?
    /// The value as an operator would write it.
    var variableText: String { get }
}

extension VariableType where Self: SettingType {
    /// Parses the text as `apus ctl config set` does.
    public static func parse(variableText: String) -> Self? {
        guard let value = SettingValue(variableText, like: Self.variablePlaceholder.settingValue) else { return nil }
        return Self(settingValue: value)
    }

    /// The value as `apus ctl config` shows it.
    public var variableText: String { settingValue.text }
}

extension VariableType where Self: CaseIterable & RawRepresentable, RawValue == String {
    /// The list of the raw values.
    public static var variableForm: String { "one of " + allCases.map(\.rawValue).joined(separator: ", ") }
    /// The first case.
    public static var variablePlaceholder: Self { allCases[allCases.startIndex] }
    /// Returns the case with this raw value.
    public static func parse(variableText: String) -> Self? { Self(rawValue: variableText) }
    /// The raw value.
    public var variableText: String { rawValue }
}

extension String: VariableType {
    /// Any text is valid.
    public static var variableForm: String { "a text" }
    /// The word "placeholder".
    public static var variablePlaceholder: String { "placeholder" }
}

extension Int: VariableType {
    /// Decimal digits with an optional sign.
    public static var variableForm: String { "a whole number" }
    /// One, which is safe as a divisor and as a size.
    public static var variablePlaceholder: Int { 1 }
}

extension Double: VariableType {
    /// Any finite number.
    public static var variableForm: String { "a number" }
    /// One, which is safe as a divisor.
    public static var variablePlaceholder: Double { 1 }
}

extension Bool: VariableType {
    /// Also 1 and 0, on and off, or yes and no.
    public static var variableForm: String { "true or false" }
    /// False.
    public static var variablePlaceholder: Bool { false }
}

extension Duration: VariableType {
    /// Numbers with units, as Go writes them.
    public static var variableForm: String { "a duration (such as 500ms or 1h30m)" }
    /// One second.
    public static var variablePlaceholder: Duration { .seconds(1) }
}

extension [String]: VariableType {
    /// Items that commas separate.
    public static var variableForm: String { "a list with commas" }
    /// A list with the word "placeholder".
    public static var variablePlaceholder: [String] { [.variablePlaceholder] }
}

extension URL: VariableType {
    /// An absolute URL.
    public static var variableForm: String { "a URL with a scheme and a host" }
    /// `https://placeholder.invalid`, whose name never resolves (RFC 2606).
    public static var variablePlaceholder: URL { URL(string: "https://placeholder.invalid") ?? URL(filePath: "/") }

    /// Returns nil for a URL without a scheme or a host, with white space, or with an invalid port.
    public static func parse(variableText: String) -> URL? {
        guard !variableText.unicodeScalars.contains(where: \.properties.isWhitespace),
            let url = URL(string: variableText),
            url.scheme != nil, url.host()?.isEmpty == false, (1...65_535).contains(url.port ?? 1)
        else { return nil }
        return url
    }

    /// The whole URL.
    public var variableText: String { absoluteString }
}

extension Optional: VariableType where Wrapped: VariableType {
    /// The form of the wrapped type.
    public static var variableForm: String { Wrapped.variableForm }
    /// The placeholder of the wrapped type.
    public static var variablePlaceholder: Wrapped? { Wrapped.variablePlaceholder }

    /// Parses the wrapped type.
    public static func parse(variableText: String) -> Wrapped?? {
        Wrapped.parse(variableText: variableText).map(Optional.some)
    }

    /// The text of the value. That of nil is empty, which counts as unset.
    public var variableText: String { self?.variableText ?? "" }
}
