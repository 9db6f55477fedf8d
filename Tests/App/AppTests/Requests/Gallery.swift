import ApusPrimitives
import ApusTesting
import Foundation
import NIOCore
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// An application whose methods and routes have limits, with or without a partition key.
struct Gallery<Key: GalleryKey>: App {
    static var name: String { "gallery" }
    static var components: [any Component.Type] { [Photos.self] }
    static var hasMillisecondDates: Bool { true }
    static var servesJSONRPC: Bool { true }

    struct Photos: Component {
        static var name: String { "photos" }
        static var partitionKey: PartitionKey? { Key.key }
        static var migrations: [SQLMigration] {
            [SQLMigration("1", statements: ["CREATE TABLE albums (owner TEXT NOT NULL PRIMARY KEY)"])]
        }

        static func build(_ app: ComponentContext) {
            @Sendable func addAlbum() async throws -> Int {
                try await app.database.execute("INSERT INTO albums VALUES (\(Caller.current.user))")
            }
            @Sendable func secondsLeft() -> Int {
                Int(Deadline.current?.remaining(at: app.time.now()).components.seconds ?? 0)
            }
            for method in [Photo.large, Photo.small, Photo.vote] { app.expose(method, to: Key.audience) { $0.count } }
            for method in [Photo.render, Photo.glance] {
                app.expose(method, to: .users) { seconds in
                    try await app.time.sleep(for: .seconds(seconds))
                    return secondsLeft()
                }
            }
            for method in [Photo.edit, Photo.sync, Photo.find] { app.expose(method, to: .users) { $0 } }
            app.expose(Photo.resize, to: .users) { $0 }
            app.expose(Photo.addAlbum, to: .users) { _ in try await addAlbum() }
            app.configure(Photo.large, maxBodyBytes: 20_000)
            app.configure(Photo.small, maxBodyBytes: 100)
            app.configure(Photo.vote, rate: .init(permits: 3, per: .seconds(3_600)))
            app.configure(Photo.render, timeout: .seconds(600))
            app.configure(Photo.glance, timeout: .milliseconds(20))
            app.configure(Photo.sync, ignoresUnknownMembers: true)
            app.configure(Photo.find, ignoresEmptyParameters: true)

            for path in ["/files/{id}", "/files/index"] {
                app.router.put(RouterPath(path)) { request, _ in
                    try await "\(request.body.collect(upTo: .max).readableBytes) \(secondsLeft() > 60)"
                }
            }
            app.router.get("/poster") { _, _ in String(repeating: "a", count: 5 << 20) }
            app.router.get("/watch") { request, _ -> String in
                var request = request
                _ = try await request.collectBody(upTo: 100)
                return try await request.body.consumeWithCancellationOnInboundClose { _ in "watched" }
            }
            app.router.get("/likes") { _, _ in "liked" }
            app.router.post("/albums") { _, _ in try await String(addAlbum()) }
            app.router.post("/copies") { request, context in try await request.decode(as: Photo.self, context: context)
            }
            app.router.get("/epoch") { _, _ in try Response.json([Date(timeIntervalSince1970: 0.25)]) }
            app.router.get("/own") { _, _ -> String in
                var limiter = RateLimiter(configuration: .init(permits: 1, per: .seconds(60)))
                for _ in 1...2 { _ = try limiter.acquire(at: .zero) }
                return "admitted"
            }
            Uploads.build(app)
            app.configure("PUT /files/:name", maxBodyBytes: 20_000, timeout: .seconds(600))
            app.configure("GET /likes", rate: .init(permits: 3, per: .seconds(3_600)))
        }
    }

    /// Runs the application with its public port, whose body limit is 2,000 bytes. A token is the name of its user.
    static func run(with variables: [String: String] = [:], _ body: (GalleryPort) async throws -> Void) async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let defaults = [
            "APUS_DATA": directory.file("data"), "APUS_PORT": "0", "APUS_RPC_PORT": "0", "APUS_MAX_BODY_BYTES": "2000",
            "APUS_REQUEST_TIMEOUT_SECONDS": "60", "APUS_READ_TIMEOUT_SECONDS": "59",
            "APUS_DEREGISTRATION_DELAY_SECONDS": "0.001", "APUS_LEASE_TTL_SECONDS": "600",
        ]
        var settings = try AppEnvironment(of: name, defaults.merging(variables) { $1 }).runtime(for: ["photos"])
        settings.host.authenticate = { Caller(user: $0) }
        settings.data.maxConnections = 6
        let logger = Logger(label: name) { _ in SwiftLogNoOpLogHandler() }
        let app = try await AppAssembly(Self.self, running: components, settings: settings, logger: logger)
        let host = try PublicPort.host(Self.self, id: UUID().uuidString, of: app.contexts, settings: settings.host)
        let group = ServiceGroup(services: app.services + [app.runtime.whenReady(host)], logger: logger)
        async let ended: Void = group.run()
        try await Deadline.within(.seconds(60)) { try await host.waitUntilReady() }
        try await body(GalleryPort(http: host.boundAddress.port, rpc: host.boundRPCAddress?.port ?? 0))
        await group.triggerGracefulShutdown()
        try await ended
        await app.runtime.close()
    }
}

protocol GalleryKey: SendableMetatype {
    static var key: PartitionKey? { get }
    static var audience: Audience { get }
}

enum WithoutKey: GalleryKey {
    static let key: PartitionKey? = nil
    static let audience = Audience.anyone
}

enum ByUser: GalleryKey {
    static let key: PartitionKey? = .user(tables: ["albums": "owner"])
    static let audience = Audience.users
}

func runGallery(
    isPartitioned: Bool, with variables: [String: String] = [:], _ body: (GalleryPort) async throws -> Void
) async throws {
    if isPartitioned { return try await Gallery<ByUser>.run(with: variables, body) }
    try await Gallery<WithoutKey>.run(with: variables, body)
}

struct Photo: ResponseCodable, Equatable {
    enum Size: String, Codable {
        case small, large = "xl"
    }

    struct Crop: Codable, Equatable {
        let size: Size
    }

    static let large = RPCMethod<String, Int>("Photos.Large")
    static let small = RPCMethod<String, Int>("Photos.Small")
    static let vote = RPCMethod<String, Int>("Photos.Vote")
    static let render = RPCMethod<Int, Int>("Photos.Render")
    static let glance = RPCMethod<Int, Int>("Photos.Glance")
    static let resize = RPCMethod<Size, Size>("Sizes.Resize")
    static let addAlbum = RPCMethod<NoContent, Int>("Photos.AddAlbum")
    static let edit = RPCMethod<Photo, Photo>("Photos.Edit", rest: "PUT /photos/{id}")
    static let sync = RPCMethod<Photo, Photo>("Photos.Sync", rest: "PATCH /photos/{id}")
    static let find = RPCMethod<Photo, Photo>("Photos.Find", .safe, rest: "GET /photos/{id}")

    var id: String
    var limit: Int?
    var title: String?
    var owner: UUID?
    var price: Decimal?
    var size: Size?
    var crops: [Crop]?
    var taken: Date?
}

struct GalleryPort {
    let http: Int
    let rpc: Int

    /// - Parameter body: has a `Content-Length`, unless `headers` say how it ends.
    func send(_ line: String, _ body: String = "", as user: String? = "ada", headers: [String] = []) async throws
        -> RawResponse
    {
        try await RawConnection.exchange(text(line, body, as: user, headers: headers), port: http, within: .seconds(60))
    }

    func text(_ line: String, _ body: String, as user: String? = "ada", headers: [String] = []) -> String {
        var fields = ["Host: localhost"] + headers
        if let user { fields.append("Authorization: Bearer \(user)") }
        if !headers.contains(where: { $0.hasPrefix("Transfer-") || $0.hasPrefix("Content-Length") }) {
            fields.append("Content-Length: \(body.utf8.count)")
        }
        return "\(line) HTTP/1.1\r\n\(fields.joined(separator: "\r\n"))\r\n\r\n\(body)"
    }

    /// Returns the status of each call of a JSON-RPC batch.
    func batch(_ method: String, _ inputs: [String], as user: String = "ada") async throws -> [Int] {
        struct Reply: Decodable {
            let error: [String: JSONValue]?
        }
        let calls = inputs.map { #"{"jsonrpc":"2.0","id":1,"method":"\#(method)","params":\#($0)}"# }
        let response = try await send("POST /rpc", "[\(calls.joined(separator: ","))]", as: user)
        return try JSONCoding.decode([Reply].self, from: response.body).map {
            Int($0.error?["code"]?.integerValue ?? 200)
        }
    }
}
