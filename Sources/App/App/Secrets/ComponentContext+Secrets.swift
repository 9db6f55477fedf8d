/// The name of a password, token or key that the operator gives to a component.
///
/// The value comes from the variable `NAME`, or from the file that `NAME_FILE` names. List the secret in `Component.secrets`.
public struct Secret: Sendable, Hashable, Codable {
    private enum CodingKeys: CodingKey { case name, isOptional }

    /// The name of the variable.
    public let name: String
    /// Whether the component starts without a value.
    public let isOptional: Bool
    private(set) var placeholder: String = ""

    /// Declares a secret.
    ///
    /// - Parameters:
    ///   - name: up to 100 capitals, digits and underscores, other than `APUS_…`, `…_FILE`, `DATABASE_URL` and `BROKER_URL`.
    ///   - placeholder: the value of a required secret in tests, and in commands such as `describe` if it is not set. Choose
    ///     one if `build` parses the value.
    public init(_ name: String, isOptional: Bool = false, placeholder: String = "placeholder") {
        self.name = name
        self.isOptional = isOptional
        self.placeholder = placeholder
    }

    func validate() throws {
        if name.wholeMatch(of: /(?!APUS_|(?:DATABASE|BROKER)_URL$|.*_FILE$)[A-Z][A-Z0-9_]{0,99}/) != nil { return }
        throw AppError("'\(name)' is reserved or invalid as the name of a secret; use one such as MAIL_API_KEY")
    }
}

extension ComponentContext {
    /// Returns the value of a secret, without which the component does not start.
    public func secret(_ secret: Secret) -> SecretValue {
        if let value = optionalSecret(secret) { return value }
        let message: String = "\(instance.component) needs \(secret.name); set it, or read it with `optionalSecret`"
        declare { $0.error = $0.error ?? .invalid(message) }
        return SecretValue(secret.placeholder)
    }

    /// Returns the value of an optional secret, or nil if it is not set.
    public func optionalSecret(_ secret: Secret) -> SecretValue? {
        declare { $0.secrets.append(secret) }
        do {
            return try environment.secrets.value(of: secret)
        } catch {
            declare { $0.error = $0.error ?? error }
            return nil
        }
    }
}
