import ApusTesting
import Testing

@testable import conduit

/// Examples/Conduit, through its JSON. Each response is also compared with the OpenAPI document.
struct ConduitTests {
    private func run(_ body: (DocumentedClient, TestApp) async throws -> Void) async throws {
        let cheap = PasswordHasher(cost: { PasswordHash.Cost(log2N: 4, r: 1, p: 1) })
        try await Conduit.test(faking: [Blog.hasher.faked(cheap)]) { app in try await body(DocumentedClient(app), app) }
    }

    private func register(_ name: String, with client: DocumentedClient) async throws -> String {
        let body = #"{"user": {"username": "\#(name)", "email": "\#(name)@example.com", "password": "open sesame"}}"#
        return try await client.send("POST /api/users", body, expecting: 201).decode(UserResponse.self).user.token
    }

    private func publish(_ tag: String, token: String, with client: DocumentedClient) async throws -> String {
        let body = #"{"article": {"title": "Feed", "description": "d", "body": "b", "tagList": ["\#(tag)"]}}"#
        let response = try await client.send("POST /api/articles", body, token: token, expecting: 201)
        return try "/api/articles/" + response.decode(ArticleResponse.self).article.slug
    }

    @Test func `a user logs in, and changes or clears only the members that are sent`() async throws {
        try await run { client, _ in
            let earlier = try await register("ada", with: client)
            let wrong = #"{"user": {"email": "ada@example.com", "password": "guess"}}"#
            let denied = try await client.send("POST /api/users/login", wrong, expecting: 401)
            #expect(denied.text == #"{"errors":{"credentials":["invalid"]}}"#)
            let right = #"{"user": {"email": "Ada@example.com", "password": "open sesame"}}"#
            let token = try await client.send("POST /api/users/login", right).decode(UserResponse.self).user.token

            try await client.send("PUT /api/user", #"{"user": {"bio": "b", "image": "i"}}"#, token: token)
            try await client.send("PUT /api/user", #"{"user": {"image": null}}"#, token: token)
            let rejected = try await client.send(
                "PUT /api/user", #"{"user": {"email": null}}"#, token: token, expecting: 422)
            #expect(try rejected.decode(ErrorResponse.self).errors["email"] != nil)
            let user = try await client.send("GET /api/user", token: token).decode(UserResponse.self).user
            #expect(user.bio == "b")
            #expect(user.image == nil)
            #expect(
                try await client.send("GET /api/user", expecting: 401).text == #"{"errors":{"token":["is missing"]}}"#)

            try await client.send("PUT /api/user", #"{"user": {"password": "another one"}}"#, token: token)
            try await client.send("GET /api/user", token: token)
            let ended = try await client.send("GET /api/user", token: earlier, expecting: 401)
            #expect(ended.text == #"{"errors":{"token":["is invalid"]}}"#)
        }
    }

    @Test func `one of several concurrent registrations gets a name`() async throws {
        try await run { _, app in
            let outcomes = await withTaskGroup(of: Problem?.self) { group in
                for number in 1...4 {
                    let user = NewUser(username: "ada", email: "ada\(number)@example.com", password: "open sesame")
                    group.addTask {
                        do { try await app.call(Blog.register, RegisterRequest(user: user)) } catch {
                            return error as? Problem
                        }
                        return nil
                    }
                }
                return await group.reduce(into: [Int?]()) { $0.append($1?.status) }
            }
            #expect(outcomes.compactMap { $0 } == [409, 409, 409])
        }
    }

    @Test func `only its author changes an article or deletes a comment`() async throws {
        try await run { client, _ in
            let ada = try await register("ada", with: client)
            let bob = try await register("bob", with: client)
            let path = try await publish("swift", token: ada, with: client)
            let added = try await client.send(
                "POST \(path)/comments", #"{"comment": {"body": "c"}}"#, token: bob, expecting: 201)
            let comment = try "\(path)/comments/\(added.decode(CommentResponse.self).comment.id)"
            #expect(try await client.send("GET \(path)/comments").decode(CommentsResponse.self).comments.count == 1)

            let changes = #"{"article": {"tagList": []}}"#
            try await client.send("PUT \(path)", changes, token: bob, expecting: 403)
            try await client.send("DELETE \(path)", token: bob, expecting: 403)
            try await client.send("DELETE \(comment)", token: ada, expecting: 403)
            try await client.send("PUT \(path)", changes, token: ada)
            #expect(try await client.send("GET /api/tags").text == #"{"tags":[]}"#)
            try await client.send("DELETE \(comment)", token: bob, expecting: 204)
            try await client.send("DELETE \(path)", token: ada, expecting: 204)
            try await client.send("GET \(path)", expecting: 404)
        }
    }

    @Test func `lists are filtered, counted and paged`() async throws {
        try await run { client, _ in
            let ada = try await register("ada", with: client)
            let bob = try await register("bob", with: client)
            let first = try await publish("swift", token: ada, with: client)
            let second = try await publish("go", token: ada, with: client)
            let third = try await publish("swift", token: bob, with: client)
            try await client.send("POST \(first)/favorite", token: bob)
            try await client.send("POST /api/profiles/ada/follow", token: bob)
            func list(_ query: String) async throws -> [String] {
                let page = try await client.send("GET /api/articles\(query)", token: bob).decode(ArticlesResponse.self)
                return page.articles.map { "/api/articles/\($0.slug)" } + ["of \(page.articlesCount)"]
            }

            #expect(try await list("?tag=swift") == [third, first, "of 2"])
            #expect(try await list("?author=ada&favorited=bob") == [first, "of 1"])
            #expect(try await list("?limit=1&offset=1") == [second, "of 3"])
            #expect(try await list("/feed") == [second, first, "of 2"])
            try await client.send("GET /api/articles?offset=-1", expecting: 422)

            try await client.send("DELETE \(first)/favorite", token: bob)
            try await client.send("DELETE /api/profiles/ada/follow", token: bob)
            #expect(try await list("?favorited=bob") == ["of 0"])
            #expect(try await list("/feed") == ["of 0"])
        }
    }
}
