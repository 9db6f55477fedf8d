import ApusApp

/// The only component, because nearly every response joins users, articles and follows. Each resource has its own file.
struct Blog: Component {
    static let migrations: [SQLMigration] =
        AuthStore.migrations + [userTable, followTable, articleTable, favoriteTable, tagTable, commentTable]

    static func build(_ app: ComponentContext) throws {
        try exposeUsers(app)
        exposeProfiles(app)
        exposeArticles(app)
        exposeArticleLists(app)
        exposeFavorites(app)
        exposeComments(app)
        exposeTags(app)
    }
}

extension Caller {
    /// The caller's row in `users`, or nil for an anonymous reader. Tokens have this ID because names can change.
    var readerID: Int? { subject.flatMap { Int($0) } }

    /// The caller's row in `users`, in a method that needs a login.
    var userID: Int {
        get throws {
            guard let readerID else { throw Problem.unknownUser }
            return readerID
        }
    }
}

extension SQLQuery {
    static let maxPageSize: Int = 100

    /// Returns the clause that selects one page of a list, with at most `maxPageSize` rows.
    static func page(limit: Int, offset: Int?) throws -> SQLQuery {
        var errors = FieldErrors()
        errors.check(limit > 0, "limit", "must be positive")
        errors.check(offset ?? 0 >= 0, "offset", "can't be negative")
        try errors.throwIfAny()
        return "LIMIT \(min(limit, maxPageSize)) OFFSET \(offset ?? 0)"
    }
}
