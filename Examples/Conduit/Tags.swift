import ApusApp

struct TagsResponse: Codable { let tags: [String] }

extension Blog {
    /// An article has its tags in `tag_list`, in its author's order. This table finds the articles of a tag.
    static let tagTable: SQLMigration = .init(
        "5 tags",
        statements: [
            """
            CREATE TABLE article_tags (
                article_id BIGINT NOT NULL REFERENCES articles (id) ON DELETE CASCADE, tag TEXT NOT NULL,
                PRIMARY KEY (article_id, tag))
            """,
            "CREATE INDEX articles_by_tag ON article_tags (tag, article_id)",
        ])

    static let listTags: RPCMethod<NoContent, TagsResponse> = .init("Tags.List", .safe, rest: "GET /api/tags")

    static func exposeTags(_ app: ComponentContext) {
        app.expose(listTags, to: .anyone) { _ in
            let popular: SQLQuery = """
                SELECT tag FROM article_tags GROUP BY tag
                ORDER BY count(*) DESC, max(article_id) DESC, tag LIMIT \(SQLQuery.maxPageSize)
                """
            return TagsResponse(tags: try await app.database.query(popular, as: String.self))
        }
    }
}

extension SQLConnection {
    /// Replaces the tags under which an article is found.
    func indexTags(_ tags: [String], of article: Int) throws {
        try execute("DELETE FROM article_tags WHERE article_id = \(article)")
        try execute(
            each: tags.map {
                "INSERT INTO article_tags (article_id, tag) VALUES (\(article), \($0)) ON CONFLICT DO NOTHING"
            })
    }
}

extension FieldErrors {
    private static let maxTags: Int = 20

    mutating func checkTags(_ tags: [String]) {
        check(tags.count <= Self.maxTags, "tagList", "is too long (maximum is \(Self.maxTags) tags)")
        for tag in tags.prefix(Self.maxTags) { checkText(tag, "tagList", maxLength: 64) }
    }
}
