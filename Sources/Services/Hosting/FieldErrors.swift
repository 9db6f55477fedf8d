public import ApusRPC

/// Collects the invalid fields of a request, so that one response names all of them.
public struct FieldErrors: Sendable {
    @usableFromInline var list: [(field: String, detail: String)]

    /// Creates an empty collection.
    @inlinable
    public init() { list = [] }

    /// Whether every check has passed.
    @inlinable
    public var isEmpty: Bool { list.isEmpty }

    /// Returns the first requirement that a field does not meet, such as "must be positive"; nil if it is valid.
    public subscript(field: String) -> String? { list.first { $0.field == field }?.detail }

    /// The `Problem` 422 `invalid-fields`, with the first field in `field` and all of them in `errors`.
    public var problem: Problem {
        Problem(
            "invalid-fields", status: 422, title: "Invalid Fields",
            detail: list.map { "\"\($0.field)\" \($0.detail)" }.joined(separator: "; ") + ".",
            extensions: [
                "field": .string(list.first?.field ?? ""),
                "errors": .array(list.map { .object(["field": .string($0.field), "detail": .string($0.detail)]) }),
            ])
    }

    /// Records the field unless it is valid.
    ///
    /// - Parameter detail: the requirement, such as "must be positive". It must not repeat the value, which may be secret.
    @inlinable
    public mutating func check(_ isValid: Bool, _ field: @autoclosure () -> String, _ detail: @autoclosure () -> String)
    {
        if !isValid { list.append((field(), detail())) }
    }

    /// Throws `problem` if a check has failed.
    @inlinable
    public func throwIfAny() throws {
        if !isEmpty { throw problem }
    }

    /// Returns the `problem` for a single invalid field.
    public static func fail(_ field: String, _ detail: String) -> Problem {
        var errors = FieldErrors()
        errors.check(false, field, detail)
        return errors.problem
    }

    /// Returns the fields that a client's error names, or nil if it names none.
    init?(_ problem: Problem) {
        guard problem.status < 500 else { return nil }
        list = []
        if case .array(let errors)? = problem.extensions["errors"] {
            for case .object(let error) in errors {
                guard let field = error["field"]?.stringValue, let detail = error["detail"]?.stringValue else {
                    continue
                }
                list.append((field, detail))
            }
        } else if let field = problem.extensions["field"]?.stringValue {
            // Such a detail is a sentence, which usually begins with the field's name.
            let detail: Substring = (problem.detail ?? problem.title).trimmingPrefix("\"\(field)\" ")
            list.append((field, String(detail.hasSuffix(".") ? detail.dropLast() : detail)))
        }
        if list.isEmpty { return nil }
    }
}
