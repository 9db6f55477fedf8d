import ApusApp
import HTTPTypes
import NIOCore

extension OrderCSV {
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
