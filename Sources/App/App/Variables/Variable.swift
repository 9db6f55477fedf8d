/// A plain environment variable that the operator gives to a component, such as a provider's URL.
///
/// List it in `Component.variables`. It is fixed while a process runs, unlike a `Setting`, and is not hidden, unlike a `Secret`.
public struct Variable<Value: VariableType>: AnyVariable {
    /// The name in the environment.
    public let name: String
    /// The meaning, which `describe` and the manifests show to the operator.
    public let description: String
    /// The accepted values in words, such as "a whole number from 1 to 100".
    public private(set) var form: String = Value.variableForm
    /// Nil for a required variable.
    private(set) var defaultValue: Value?
    private(set) var placeholder: Value
    private var isInRange: @Sendable (Value) -> Bool = { _ in true }

    /// Declares a variable without which the component does not start.
    ///
    /// - Parameters:
    ///   - name: up to 100 capitals, digits and underscores, other than `APUS_…`, `DATABASE_URL`, `BROKER_URL` and a secret's.
    ///   - placeholder: the value in tests, and in commands such as `describe` if the variable is not set.
    public init(_ name: String, description: String = "", placeholder: Value = Value.variablePlaceholder) {
        self.name = name
        self.description = description
        self.placeholder = placeholder
    }

    /// Declares a variable with a default. For one that may have no value, write `Variable<URL?>("NAME", default: nil)`.
    public init(_ name: String, default defaultValue: Value, description: String = "") {
        self.init(name, description: description, placeholder: defaultValue)
        self.defaultValue = .some(defaultValue)
    }

    /// Declares a variable whose value must be in `range`. Without a default, it is required, and its placeholder is the
    /// lower bound.
    public init(
        _ name: String, default defaultValue: Value? = nil, in range: ClosedRange<Value>, description: String = ""
    )
    where Value: Comparable {
        self.init(name, description: description, placeholder: range.lowerBound)
        self.defaultValue = defaultValue
        form += " from \(range.lowerBound.variableText) to \(range.upperBound.variableText)"
        isInRange = { range.contains($0) }
    }

    /// The default as an operator would write it, or nil if the variable is required.
    public var defaultText: String? { defaultValue.map { $0.variableText } }

    /// Returns whether `text` is a valid value.
    public func accepts(_ text: String) -> Bool { value(of: text) != nil }

    func value(of text: String) -> Value? {
        guard let value = Value.parse(variableText: text), isInRange(value) else { return nil }
        return .some(value)
    }
}

/// A `Variable` of any type.
public protocol AnyVariable: Sendable {
    /// The name in the environment.
    var name: String { get }
    /// The meaning, for the operator.
    var description: String { get }
    /// The accepted values in words.
    var form: String { get }
    /// The default as an operator would write it, or nil if the variable is required.
    var defaultText: String? { get }
    /// Returns whether `text` is a valid value.
    func accepts(_ text: String) -> Bool
}

extension AnyVariable {
    /// - Parameter secrets: those of the whole application, since a plain variable with such a name would show the value.
    func validate(beside secrets: [Secret]) throws {
        guard name.wholeMatch(of: /(?!APUS_|(?:DATABASE|BROKER)_URL(?:_FILE)?$)[A-Z][A-Z0-9_]{0,99}/) != nil else {
            throw AppError("'\(name)' is reserved or invalid as the name of a variable; use one such as PROVIDER_URL")
        }
        // `ServiceLinks` removes these from the environment.
        guard !name.contains(/_SERVICE_(?:HOST$|PORT$|PORT_)/) else {
            throw AppError("the variable \(name) has a name that Kubernetes sets for a service; rename it")
        }
        if let secret = secrets.first(where: { [$0.name, "\($0.name)_FILE"].contains(name) }) {
            throw AppError("the variable \(name) has a name that belongs to the secret \(secret.name); rename it")
        }
        if let defaultText, !defaultText.isEmpty, !accepts(defaultText) {
            throw AppError("the default of the variable \(name) is not \(form)")
        }
    }

    func error(for text: String) -> AppError {
        // A URL may hold a password although it should not.
        let value: String =
            text.contains("@") ? "the value" : String(reflecting: String(text.unicodeScalars.prefix(100)))
        return .invalid("\(name): \(value) is not \(form)")
    }
}

extension ComponentContext {
    /// Returns the value of a variable that `Component.variables` lists. Each call parses it, so prefer to call it in `build`.
    public func variable<Value>(_ variable: Variable<Value>) -> Value {
        let declaration = AppDescription.Variable(variable)
        do {
            if let component, !component.variables.contains(where: { AppDescription.Variable($0) == declaration }) {
                throw AppError(
                    "\(component) reads the variable \(variable.name); add it to `static let variables: [any AnyVariable]`"
                )
            }
            return try environment.secrets.value(of: variable)
        } catch {
            // The listed variables were checked before `build`, so a handler gets here only with one that is not listed.
            guard !isBuilt else {
                // Safe: the program has failed to list the variable, and a placeholder would be a wrong result.
                guard let value = try? environment.secrets.value(of: variable) else { fatalError("\(error)") }
                logger.error("\(error)")
                return value
            }
            declare("the variable \(variable.name)") { $0.error = $0.error ?? .invalid("\(error)") }
            return variable.placeholder
        }
    }
}

extension AppContext {
    /// Returns the value of a variable. It throws `AppError` if that is invalid, or is missing and has no default.
    public func variable<Value>(_ variable: Variable<Value>) throws -> Value {
        try environment.secrets.value(of: variable)
    }
}
