import ApusTesting
import HTTPTypes
import Testing

@testable import ApusApp

/// A parsed OpenAPI document.
struct APIDocument {
    let bytes: [UInt8]
    private let json: JSONValue

    init<A: App>(of app: A.Type) async throws {
        bytes = try await A.withBuiltComponents { A.openAPIDocument(of: $0) }
        json = try JSONCoding.decode(JSONValue.self, from: bytes)
    }

    /// Returns the member at a path, or null.
    subscript(path: String...) -> JSONValue {
        var value = json
        for name in path {
            guard case .object(let members) = value, let member = members[name] else { return .null }
            value = member
        }
        return value
    }

    static func reference(_ name: String) -> JSONValue { ["$ref": .string("#/components/schemas/\(name)")] }

    static func parameter(_ name: String, in place: String, _ type: String = "string") -> JSONValue {
        var members: [String: JSONValue] = ["name": .string(name), "in": .string(place)]
        members["schema"] = ["type": .string(type)]
        if place == "path" { members["required"] = true }
        return .object(members)
    }
}

struct AppOpenAPITests {
    private struct Museum: App {
        static let apiVersion = "2.1.0"
        static let components: [any Component.Type] = [Gym.Members.self, Rooms.self, Uploads.self]
        static let login: [LoginProvider] = [
            .sessions(of: Gym.Members.self),
            .oidc(issuer: "https://login.example/", audiences: ["museum"], keys: "keys.json", userPrefix: "sso:"),
        ]
    }

    private struct Filter: Codable {
        let room: Bool
        let title: String?
    }

    private struct Rooms: Component {
        static let isOpen = RPCMethod<String, Bool>("Rooms.Open", .safe, rest: "GET /rooms/{id}")
        static let count = RPCMethod<NoContent, Int>("Rooms.Count")

        static func build(_ app: ComponentContext) {
            app.expose(isOpen, to: .scope("staff")) { _ in true }
            app.serve(count) { _ in 1 }
            app.router.post("/rooms/{room}") { _, _ in "" }
            app.document(
                "POST /rooms/:any", as: "addRoom", query: Filter.self, headers: ["Idempotency-Key"],
                request: .json(Filter.self))
            app.document("POST /rooms/{room}", response: .events(Filter.self), status: 201)
            app.router.get("/plans/:day/**") { _, _ in "" }
            app.router.get("/a-b") { _, _ in "" }
            app.router.get("/a/b") { _, _ in "" }
        }
    }

    private struct Depot: App {
        static let components: [any Component.Type] = [Uploads.self]
    }

    private struct Careless: App {
        static let components: [any Component.Type] = [Lost.self]
    }

    private struct Lost: Component {
        static func build(_ app: ComponentContext) { app.document("GET /lost") }
    }

    @Test func `the document has the places of tokens and the rules of audiences`() async throws {
        let document = try await APIDocument(of: Forum.self)
        #expect(document["components", "securitySchemes", "authorization", "name"] == "Authorization")
        #expect(
            document["components", "securitySchemes", "header"] == [
                "type": "apiKey", "in": "header", "name": "X-API-Key",
            ])
        #expect(
            document["components", "securitySchemes", "cookie"] == [
                "type": "apiKey", "in": "cookie", "name": "session",
            ])
        #expect(
            document["paths", "/token", "get", "security"] == [
                ["authorization": []], ["bearer": []], ["cookie": []], ["header": []],
            ])
        #expect(document["paths", "/token", "get", "description"] == "Who may call: users (not banned).")
        #expect(document["paths", "/token", "get", "responses", "403"] != .null)
    }

    @Test func `the port serves the exported document, also without methods`() async throws {
        let (museum, depot) = (try await APIDocument(of: Museum.self), try await APIDocument(of: Depot.self))
        #expect(museum["info"] == ["title": "museum", "version": "2.1.0"])
        #expect(museum["paths", "/Rooms/Count"] == .null)
        let academy = try await APIDocument(of: Academy.self)
        try await Academy.test { app in
            let served = try await app.request(.get, "/openapi.json")
            #expect(served.body == academy.bytes)
        }
        try await Depot.test { app in
            let served = try await app.request(.get, "/openapi.json")
            #expect(served.body == depot.bytes)
        }
    }

    @Test func `operations have their audiences, and sessions their routes`() async throws {
        let api = try await APIDocument(of: Museum.self)
        #expect(api["components", "securitySchemes", "bearer"] == ["type": "http", "scheme": "bearer"])
        let url = api["components", "securitySchemes", "oidc1", "openIdConnectUrl"]
        #expect(url == "https://login.example/.well-known/openid-configuration")
        let staff: JSONValue = [["bearer": ["staff"]], ["oidc1": ["staff"]]]
        #expect(api["paths", "/rooms/{id}", "get", "security"] == staff)
        #expect(api["paths", "/avatar", "put", "security"] == staff)
        let users: JSONValue = [["bearer": []], ["oidc1": []]]
        #expect(api["paths", "/auth/logout", "post", "security"] == users)
        #expect(api["paths", "/auth/logout", "post", "requestBody", "required"] == false)
        #expect(api["paths", "/auth/logout", "post", "responses", "204"] == ["description": "The result"])
        #expect(api["paths", "/auth/refresh", "post", "security"] == .null)
        let tokens = api["paths", "/auth/refresh", "post", "responses", "200", "content", "application/json", "schema"]
        #expect(tokens == APIDocument.reference("SessionTokens"))
        #expect(api["components", "schemas", "RefreshRequest", "required"] == ["refresh_token"])
    }

    @Test func `a plain route is listed by itself, with a unique name`() async throws {
        let api = try await APIDocument(of: Museum.self)
        let path = "/plans/{day}/{wildcard}"
        #expect(api["paths", path, "get", "operationId"] == "getPlansByDayByWildcard")
        let parameters = ["day", "wildcard"].map { APIDocument.parameter($0, in: "path") }
        #expect(api["paths", path, "get", "parameters"] == .array(parameters))
        #expect(api["paths", path, "get", "responses", "2XX", "content", "*/*"] != .null)
        let problem = api["paths", path, "get", "responses", "default", "content", "application/problem+json", "schema"]
        #expect(problem == APIDocument.reference("Problem"))
        #expect(api["paths", "/a-b", "get", "operationId"] == "getAB")
        #expect(api["paths", "/a/b", "get", "operationId"] == "getAB2")
    }

    @Test func `a documented route and an upload have their types`() async throws {
        let api = try await APIDocument(of: Museum.self)
        // The route shares its path with the method, whose parameter has another name.
        let path = "/rooms/{id}"
        let filter = APIDocument.reference("Filter")
        let parameters = [
            APIDocument.parameter("id", in: "path", "boolean"), APIDocument.parameter("title", in: "query"),
            APIDocument.parameter("Idempotency-Key", in: "header"),
        ]
        #expect(api["paths", path, "post", "operationId"] == "addRoom")
        #expect(api["paths", path, "post", "parameters"] == .array(parameters))
        #expect(api["paths", path, "post", "requestBody", "content", "application/json", "schema"] == filter)
        #expect(
            api["paths", path, "post", "responses", "201", "content", "text/event-stream", "x-data-schema"] == filter)

        let file: JSONValue = ["type": "string", "format": "binary", "contentMediaType": "application/octet-stream"]
        for type in ["image/*", "application/octet-stream"] {
            #expect(api["paths", "/avatar", "put", "requestBody", "content", type, "schema"] == file)
        }
        let form: JSONValue = ["type": "object", "properties": ["title": ["type": "string"], "photo": file]]
        #expect(api["paths", "/forms/{id}", "post", "requestBody", "content", "multipart/form-data", "schema"] == form)
    }

    @Test func `a stream has its input, its audience and the type of its events`() async throws {
        let api = try await APIDocument(of: Academy.self)
        let path = "/courses/{id}/posts"
        let year: JSONValue = ["name": "year", "in": "query", "schema": ["type": "integer", "format": "int64"]]
        let lastID = APIDocument.parameter("Last-Event-ID", in: "header")
        #expect(
            api["paths", path, "get", "parameters"] == .array([APIDocument.parameter("id", in: "path"), year, lastID]))
        #expect(api["paths", path, "get", "security"] == [["bearer": []]])
        #expect(api["paths", "/team", "get", "parameters"] == .array([lastID]))
        let events: JSONValue = [
            "schema": ["type": "string"], "x-data-schema": ["type": "string", "format": "date-time"],
        ]
        #expect(api["paths", "/times", "get", "responses", "200", "content", "text/event-stream"] == events)
    }

    @Test func `a description without its route ends the start`() async {
        await expectAppError("documents 'GET /lost'") { _ = try await APIDocument(of: Careless.self) }
    }
}
