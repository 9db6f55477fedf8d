/// A component of the path to a value, for errors: a field name, a dictionary key or a list index.
package struct PathKey: CodingKey {
    package let stringValue: String
    package let intValue: Int?

    package init(_ name: String) { (stringValue, intValue) = (name, nil) }
    package init(_ index: Int) { (stringValue, intValue) = ("\(index)", index) }
    package init(stringValue: String) { self.init(stringValue) }
    package init(intValue: Int) { self.init(intValue) }
}

extension DecodingError {
    package static func misfit(_ type: any Any.Type) -> DecodingError {
        .typeMismatch(type, .init(codingPath: [], debugDescription: "another kind of value"))
    }

    package static func invalid(_ reason: String) -> DecodingError {
        .dataCorrupted(.init(codingPath: [], debugDescription: reason))
    }

    /// Returns the error with `key` prepended to its path. Paths are built while unwinding, so success costs nothing.
    package func within(_ key: any CodingKey) -> DecodingError { mappingPath { [key] + $0 } }

    func mappingPath(_ transform: ([any CodingKey]) -> [any CodingKey]) -> DecodingError {
        func around(_ context: Context) -> Context {
            Context(
                codingPath: transform(context.codingPath), debugDescription: context.debugDescription,
                underlyingError: context.underlyingError)
        }
        return switch self {
        case .typeMismatch(let type, let context): .typeMismatch(type, around(context))
        case .valueNotFound(let type, let context): .valueNotFound(type, around(context))
        case .keyNotFound(let missing, let context): .keyNotFound(missing, around(context))
        case .dataCorrupted(let context): .dataCorrupted(around(context))
        @unknown default: self
        }
    }
}
