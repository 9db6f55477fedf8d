import ApusApp
import Foundation

struct Cover: Codable { let caption: String, image: Data }

/// The handout and the cover of a course. An upload replaces the last one, so a client can repeat it.
extension Catalog {
    static let cover: RPCMethod<ByID, Cover> = .init("Catalog.Cover", .safe, rest: "GET /courses/{id}/cover")

    static func addFiles(to app: ComponentContext) {
        let pdf: RouteBody = .raw("application/pdf")
        app.upload("PUT /courses/{id}/handout", to: .scope("admin"), maxBodyBytes: 8 << 20, body: pdf) {
            request, context -> Response in
            let handout = Data(try await request.body.collect(upTo: context.maxUploadSize).readableBytesView)
            return try await update("handout = \(handout)", context, in: app)
        }
        app.router(for: .users).get("/courses/{id}/handout") { _, context -> Response in
            let id: UUID = try context.parameters.require("id", as: UUID.self)
            let query: SQLQuery = "SELECT handout FROM courses WHERE id = \(id) AND handout IS NOT NULL"
            let found: [Data] = try await app.database.query(query, as: Data.self)
            guard let handout = found.first else { throw Problem.notFound("There is no such handout.") }
            let body = ResponseBody(byteBuffer: ByteBuffer(bytes: handout))
            return Response(status: .ok, headers: [.contentType: "application/pdf"], body: body)
        }
        app.document("PUT /courses/{id}/handout", as: "putHandout", status: 204)
        app.document("GET /courses/{id}/handout", as: "getHandout", response: pdf)

        let form: RouteBody = .multipart(fields: ["caption"], files: ["image"])
        app.upload("PUT /courses/{id}/cover", to: .scope("admin"), maxBodyBytes: 512 << 10, body: form) {
            request, context -> Response in
            var caption: String?
            var image: Data?
            for try await part in try request.parts() {
                if part.name == "caption" { caption = try await part.text() }
                if part.name == "image" { image = Data(try await part.bytes(upTo: context.maxUploadSize)) }
            }
            guard let caption, let image else { throw Problem.unprocessable("A cover needs a caption and an image.") }
            return try await update("caption = \(caption), image = \(image)", context, in: app)
        }
        app.document("PUT /courses/{id}/cover", as: "putCover", status: 204)
        app.expose(cover, to: .anyone) { course in
            let query: SQLQuery = "SELECT caption, image FROM courses WHERE id = \(course.id) AND image IS NOT NULL"
            let found: [Cover] = try await app.database.query(query, as: Cover.self)
            guard let first = found.first else { throw Problem.notFound("There is no such cover.") }
            return first
        }
    }

    private static func update(_ columns: SQLQuery, _ context: ServiceContext, in app: ComponentContext) async throws
        -> Response
    {
        let id: UUID = try context.parameters.require("id", as: UUID.self)
        guard try await app.database.execute("UPDATE courses SET \(columns) WHERE id = \(id)") == 1 else {
            throw noCourse
        }
        return .noContent
    }
}
