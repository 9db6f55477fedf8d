import ApusApp

/// The body of every error: messages by their subject, as in `{"errors": {"email": ["is invalid"]}}`.
struct ErrorResponse: Codable {
    var errors: [String: [String]] = [:]

    init(_ problem: Problem) {
        if case .array(let fields)? = problem.extensions["errors"] {
            for case .object(let error) in fields { add(error["detail"]?.stringValue, about: error["field"]) }
        } else if problem.status == 401, problem.extensions["field"] == nil {
            errors["token"] = [problem.slug == "invalid-token" ? "is invalid" : "is missing"]
        } else {
            add(problem.detail ?? problem.title, about: problem.extensions["field"])
        }
    }

    /// Apus names a field by its path, such as `user.email`, and this API by the last part.
    private mutating func add(_ message: String?, about field: JSONValue?) {
        let subject: Substring = field?.stringValue?.split(separator: ".").last ?? "body"
        errors[String(subject), default: []].append(message ?? "is invalid")
    }
}

extension Problem {
    static let wrongCredentials: Problem = Problem.unauthorized("invalid", challenge: "Token").about("credentials")
    static let unknownUser: Problem = Problem.unauthorized("is invalid", challenge: "Token").about("token")

    static func missing(_ resource: String) -> Problem { notFound("not found").about(resource) }
    static func notYours(_ resource: String) -> Problem { forbidden("forbidden").about(resource) }
    static func taken(_ field: String) -> Problem { conflict("has already been taken").about(field) }

    private func about(_ subject: String) -> Problem {
        var problem: Problem = self
        problem.extensions["field"] = .string(subject)
        return problem
    }
}

extension FieldErrors {
    /// Checks a text that must not be blank. Nil stands for a member that an update leaves alone.
    mutating func checkText(_ text: String?, _ field: String, maxLength: Int) {
        check(text?.allSatisfy(\.isWhitespace) != true, field, "can't be blank")
        checkLength(text, field, maxLength: maxLength)
    }

    /// Counts code points, because a single `Character` can have any size.
    mutating func checkLength(_ text: String?, _ field: String, maxLength: Int) {
        check(text?.unicodeScalars.count ?? 0 <= maxLength, field, "is too long (maximum is \(maxLength) characters)")
    }
}
