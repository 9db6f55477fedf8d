import ApusApp

/// The filters of a list, all of which must match. `author` and `favorited` are usernames.
struct ArticleQuery: Codable {
    var tag: String?
    var author: String?
    var favorited: String?
    var limit: Int?
    var offset: Int?

    fileprivate var condition: SQLQuery {
        var condition: SQLQuery = "TRUE"
        if let tag {
            condition = "\(condition) AND articles.id IN (SELECT article_id FROM article_tags WHERE tag = \(tag))"
        }
        if let author {
            condition = "\(condition) AND author_id = (SELECT id FROM users WHERE username = \(author))"
        }
        if let favorited {
            let fan: SQLQuery = "SELECT id FROM users WHERE username = \(favorited)"
            condition = "\(condition) AND articles.id IN (SELECT article_id FROM favorites WHERE user_id = (\(fan)))"
        }
        return condition
    }
}

struct FeedQuery: Codable { var limit: Int?, offset: Int? }

/// One page of articles, newest first, and the number of those on all pages.
struct ArticlesResponse: Codable { let articles: [Article], articlesCount: Int }

extension Blog {
    static let listArticles: RPCMethod<ArticleQuery, ArticlesResponse> = .init(
        "Articles.List", .safe, rest: "GET /api/articles")
    static let feed: RPCMethod<FeedQuery, ArticlesResponse> = .init(
        "Articles.Feed", .safe, rest: "GET /api/articles/feed")

    static func exposeArticleLists(_ app: ComponentContext) {
        app.expose(listArticles, to: .anyone) { query in
            try await articles(where: query.condition, limit: query.limit, offset: query.offset, in: app)
        }
        app.expose(feed, to: .users) { query in
            let followed: SQLQuery = "SELECT followed_id FROM follows WHERE follower_id = \(try Caller.current.userID)"
            return try await articles(
                where: "author_id IN (\(followed))", limit: query.limit, offset: query.offset, in: app)
        }
    }

    /// Runs two queries, whatever the size of the page. They see one snapshot, so the count agrees with the page.
    private static func articles(
        where condition: SQLQuery, limit: Int?, offset: Int?, in app: ComponentContext
    ) async throws -> ArticlesResponse {
        let page: SQLQuery = try .page(limit: limit ?? 20, offset: offset)
        // The page is chosen first, so that no favorites are counted for the rows that the offset skips.
        let ids: SQLQuery = "SELECT id FROM articles WHERE \(condition) ORDER BY id DESC \(page)"
        let all: SQLQuery = Article.select(for: Caller.current.readerID, withBody: false)
        return try await app.database.read { sql in
            let rows: [SQLRow] = try sql.query("\(all) WHERE articles.id IN (\(ids)) ORDER BY articles.id DESC")
            let count: Int? = try sql.queryValue("SELECT count(*) FROM articles WHERE \(condition)")
            return ArticlesResponse(articles: try rows.map { try Article($0) }, articlesCount: count ?? 0)
        }
    }
}
