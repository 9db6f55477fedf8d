import ApusApp

private struct Favorite: Encodable { let articleID: Int, userID: Int }

extension Blog {
    static let favoriteTable: SQLMigration = .init(
        "4 favorites",
        statements: [
            """
            CREATE TABLE favorites (
                article_id BIGINT NOT NULL REFERENCES articles (id) ON DELETE CASCADE,
                user_id BIGINT NOT NULL REFERENCES users (id), PRIMARY KEY (article_id, user_id))
            """,
            "CREATE INDEX favorites_by_user ON favorites (user_id, article_id)",
        ])

    static let favorite: RPCMethod<BySlug, ArticleResponse> = .init(
        "Favorites.Add", .idempotent, rest: "POST /api/articles/{slug}/favorite")
    static let unfavorite: RPCMethod<BySlug, ArticleResponse> = .init(
        "Favorites.Remove", .idempotent, rest: "DELETE /api/articles/{slug}/favorite")

    static func exposeFavorites(_ app: ComponentContext) {
        app.expose(favorite, to: .users) { input in
            let user: Int = try Caller.current.userID
            return try await app.database.transaction { sql in
                let favorite = Favorite(articleID: try sql.articleID(input.slug), userID: user)
                try sql.upsert(favorite, into: "favorites", key: ["article_id", "user_id"])
                return try sql.article(input.slug, for: user)
            }
        }
        app.expose(unfavorite, to: .users) { input in
            let user: Int = try Caller.current.userID
            return try await app.database.transaction { sql in
                let article: Int = try sql.articleID(input.slug)
                try sql.execute("DELETE FROM favorites WHERE article_id = \(article) AND user_id = \(user)")
                return try sql.article(input.slug, for: user)
            }
        }
    }
}
