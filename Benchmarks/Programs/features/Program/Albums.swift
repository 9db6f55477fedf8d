import ApusApp

struct Album: ResponseCodable {
    var title: String = ""
    var coverBytes: Int = 0
}

struct Albums: Component {
    static func build(_ app: ComponentContext) {
        let form: RouteBody = .multipart(fields: ["title"], files: ["cover"])
        app.upload("POST /albums", to: .users, maxBodyBytes: 8 << 20, body: form) { request, _ -> Album in
            var album: Album = Album()
            for try await part in try request.parts() {
                if part.name == "title" { album.title = try await part.text() }
                guard part.name == "cover" else { continue }
                for try await chunk in part { album.coverBytes += chunk.readableBytesView.count }
            }
            return album
        }
    }
}
