import ApusApp
import HTTPTypes
import NIOCore

extension OrderCSV {
    /// Adds the export of the merchant's API. A partitioned component would hold the whole file in memory, so `app` is another.
    static func addRoute(to app: ComponentContext) {
        let admin = OrderAdmin(in: app)
        app.router(for: .merchants(in: app)).get("/admin/orders.csv") { request, _ in
            let filter = try OrderFilter(query: { try request.queryCode($0, ignoresEmpty: true) })
            return try await OrderCSV(filter, from: admin).download
        }
    }

    /// A response that streams the file. An error closes the connection without the last chunk, so the download fails.
    var download: Response {
        let headers: HTTPFields = [
            .contentType: "text/csv; charset=utf-8", .contentDisposition: #"attachment; filename="orders.csv""#,
            .cacheControl: "no-store",
        ]
        // The body is written after the handler has returned, so the request's deadline does not apply to it.
        let body: ResponseBody = ResponseBody { writer in
            var file: OrderCSV = self
            while let text = try await file.next() { try await writer.write(ByteBuffer(string: text)) }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: headers, body: body)
    }
}
