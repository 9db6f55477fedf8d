import ApusTesting
import Testing

struct StatusAndHeaderTests {
    struct Wiki: App {
        static let components: [any Component.Type] = [Pages.self]
        static let errorFormat: ErrorFormat = .json { Failure(message: $0.detail ?? $0.title) }
    }

    struct Failure: Codable, Equatable { let message: String }
    struct Page: Codable, Equatable { let text: String }

    struct Edit: Codable {
        let id: String
        let text: String
        let version: Int
    }

    struct Lookup: Codable {
        let id: String
        let language: String?
    }

    struct Pages: Component {
        static let add = RPCMethod<Page, Page>("Pages.Add", rest: "POST /pages", status: .created)
        static let purge = RPCMethod<NoContent, NoContent>("Pages.Purge", rest: "DELETE /pages", status: .accepted)
        static let edit = RPCMethod<Edit, Reply<Page>>(
            "Pages.Edit", rest: "PUT /pages/{id}", status: .ok, .noContent, headers: ["X-Version": "version"])
        static let read = RPCMethod<Lookup, Reply<Page>>(
            "Pages.Read", .safe, rest: "GET /pages/{id}", status: .ok, .found, headers: ["Accept-Language": "language"],
            responseHeaders: ["ETag"])

        static func build(_ app: ComponentContext) {
            app.expose(add, to: .anyone) { $0 }
            app.router.get("/drafts") { _, _ -> String in throw Problem.conflict("There are no drafts.") }
            app.document("GET /drafts", response: .events(Page?.self))
            app.expose(purge, to: .anyone) { _ in NoContent() }
            app.expose(edit, to: .anyone) { edit in
                var reply = Reply(
                    Page(text: "\(edit.text) \(edit.version)"), status: edit.text.isEmpty ? .noContent : nil)
                reply.setCookie("last", edit.text)
                return reply
            }
            app.expose(read, to: .anyone) { lookup in
                if lookup.id == "old" { return .redirect(to: "/pages/new", status: .found) }
                return Reply(Page(text: lookup.language ?? "any"), headers: ["ETag": #""1""#])
            }
        }
    }

    @Test func `a method responds with its statuses and headers`() async throws {
        try await Wiki.test { app throws in
            #expect(try await app.request(.post, "/pages", body: #"{"text":"a"}"#).status == 201)
            let purged = try await app.request(.delete, "/pages")
            #expect(purged.status == 202)
            #expect(purged.body.isEmpty)

            let version: HTTPFields = [.init("X-Version")!: "7"]
            let edited = try await app.request(.put, "/pages/a", headers: version, body: #"{"text":"x;y"}"#)
            #expect(edited.text == #"{"text":"x;y 7"}"#)
            #expect(edited.headers[.setCookie] == "last=x%3By; Path=/; HttpOnly; SameSite=Lax; Secure")
            #expect(edited.headers[.cacheControl] == "no-store")
            let emptied = try await app.request(.put, "/pages/a", headers: version, body: #"{"text":""}"#)
            #expect(emptied.status == 204)
            #expect(emptied.body.isEmpty)

            let moved = try await app.request(.get, "/pages/old")
            #expect(moved.status == 302)
            #expect(moved.headers[.location] == "/pages/new")
            #expect(moved.body.isEmpty)
            let read = try await app.request(.get, "/pages/a", headers: [.acceptLanguage: "fr"])
            #expect(try read.decode() == Page(text: "fr"))
            #expect(read.headers[.vary] == "Accept-Language")
            #expect(try await app.request(.head, "/pages/a", headers: [.ifNoneMatch: #""1""#]).status == 304)

            let reply = try await app.call(Pages.edit, Edit(id: "a", text: "x", version: 3))
            #expect(reply.status == .ok)
            #expect(reply.body == Page(text: "x 3"))
        }
    }

    @Test func `a member of a header has no other place, and errors name the header`() async throws {
        try await Wiki.test { app throws in
            func edit(_ version: String?, query: String = "", _ body: String = #"{"text":"x"}"#) async throws -> String
            {
                var headers = HTTPFields()
                headers[.init("X-Version")!] = version
                let response = try await app.request(.put, "/pages/a" + query, headers: headers, body: body)
                return try response.status == 422 ? response.decode(Failure.self).message : "\(response.status)"
            }
            let misplaced = #""version" must be sent in the header X-Version."#
            #expect(try await edit(nil) == "The header X-Version is missing.")
            #expect(try await edit("x") == "The header X-Version must be a whole number.")
            #expect(try await edit(nil, #"{"text":"x","version":1}"#) == misplaced)
            #expect(try await edit("2", #"{"text":"x","version":1}"#) == misplaced)
            #expect(try await edit(nil, query: "?version=1") == misplaced)
            #expect(try await edit("1", query: "?version=1", #"{"text":"x","version":1}"#) == "200")
            #expect(try await app.request(.get, "/pages/a?language=fr").status == 422)
            #expect(try await app.request(.get, "/pages/a", body: #"{"language":"fr"}"#).status == 422)
        }
    }

    @Test func `the document has the statuses, the headers and the body of errors`() async throws {
        let document = try await APIDocument(of: Wiki.self)
        let page = APIDocument.reference("Page")
        #expect(
            document["paths", "/pages", "post", "responses", "201", "content", "application/json", "schema"] == page)
        #expect(document["paths", "/pages", "delete", "responses", "202"] == ["description": "The result"])
        #expect(
            document["paths", "/pages", "post", "responses", "default", "content", "application/json", "schema"]
                == APIDocument.reference("Failure"))
        #expect(
            document["paths", "/pages/{id}", "get", "parameters"] == [
                APIDocument.parameter("id", in: "path"), APIDocument.parameter("Accept-Language", in: "header"),
                APIDocument.parameter("If-None-Match", in: "header"),
            ])
        #expect(
            document["paths", "/pages/{id}", "get", "responses", "200", "content", "application/json", "schema"] == page
        )
        #expect(document["paths", "/pages/{id}", "get", "responses", "304", "headers", "ETag"] != .null)
        #expect(document["paths", "/pages/{id}", "get", "responses", "302", "headers", "Location"] != .null)
        #expect(document["paths", "/pages/{id}", "get", "responses", "302", "content"] == .null)
        #expect(
            document["paths", "/pages/{id}", "put", "requestBody", "content", "application/json", "schema", "required"]
                == ["text"])
    }

    @Test func `a stream keeps the status of its error, and its document the null of its messages`() async throws {
        try await Wiki.test { app in
            let problem = await #expect(throws: Problem.self) { try await app.stream("/drafts", of: Page?.self) }
            #expect(problem?.status == 409)
        }
        let document = try await APIDocument(of: Wiki.self)
        let schemas = document[
            "paths", "/drafts", "get", "responses", "200", "content", "text/event-stream", "x-data-schema", "oneOf"]
        #expect(schemas == [APIDocument.reference("Page"), ["enum": .array([.null])]])
    }

    @Test func `an inconsistent declaration fails the start`() async {
        func expect<Output>(_ text: String, _ method: RPCMethod<Edit, Output>) async {
            let declaration = AppDeclarationTests.Declaration { app in
                app.expose(method, to: .anyone) { _ in throw Problem.conflict("Unused.") }
            }
            await AppDeclarationTests.Declaration.$current.withValue(declaration) {
                await expectAppError(text) { try await AppDeclarationTests.Faulty.test { _ in } }
            }
        }
        typealias Method = RPCMethod<Edit, Page>
        await expect("Edit has no such member", Method("A.B", headers: ["If-Match": "tag"]))
        await expect("also in its path", Method("A.B", rest: "PUT /{id}", headers: ["X-ID": "id"]))
        await expect("cannot read the header 'Content-Length'", Method("A.B", headers: ["Content-Length": "version"]))
        await expect("must be a `Reply`", Method("A.B", status: .ok, .created))
        await expect("must be `NoContent`", Method("A.B", status: .noContent))
        await expect("throw a `Problem`", RPCMethod<Edit, Reply<Page>>("A.B", status: .ok, .conflict))
        await expect("must be a String or a UUID", Method("A.B", idempotencyKey: "version"))
        await expect("its handler must be a transaction", Method("A.B", idempotencyKey: "id"))
    }
}
