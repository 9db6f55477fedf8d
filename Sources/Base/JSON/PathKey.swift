/// A part of the path to a value, for errors: the name of a field, a key of a dictionary, or the place in a list.
package struct PathKey: CodingKey {
    package let stringValue: String
    package let intValue: Int?

    package init(_ name: String) { (stringValue, intValue) = (name, nil) }
    package init(_ index: Int) { (stringValue, intValue) = ("\(index)", index) }
    package init(stringValue: String) { self.init(stringValue) }
    package init(intValue: Int) { self.init(intValue) }
}

extension DecodingError {
    /// Another kind of value than `type` is.
    package static func misfit(_ type: any Any.Type) -> DecodingError {
        .typeMismatch(type, .init(codingPath: [], debugDescription: "another kind of value"))
    }

    package static func invalid(_ reason: String) -> DecodingError {
        .dataCorrupted(.init(codingPath: [], debugDescription: reason))
    }

    /// The same error, seen from around. Paths are made on the way out, so that they cost nothing while all is well.
    package func within(_ key: any CodingKey) -> DecodingError {
        func around(_ context: Context) -> Context {
            Context(
                codingPath: [key] + context.codingPath, debugDescription: context.debugDescription,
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
