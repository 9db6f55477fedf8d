import NIOCore
import TestSupport

@testable import ApusControlPlane

extension TestMember {
    /// Returns the response to a GET request.
    func page(_ path: String) async throws -> String {
        let port = try await server.clientAddress.port ?? 0
        let request = "GET \(path) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
        return try await RawConnection.exchange(request, port: port).bodyText
    }

    /// Returns the status and the body of the JSON gateway's response.
    ///
    /// - Parameter headers: header lines, each with its line ending.
    func json(_ path: String, _ body: String, headers: String = "") async throws -> (status: Int, body: String) {
        let request =
            "POST /v3/\(path) HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.utf8.count)\r\n"
            + "\(headers)Connection: close\r\n\r\n\(body)"
        let port = try await server.clientAddress.port ?? 0
        let response = try await RawConnection.exchange(request, port: port)
        return (response.status, response.bodyText)
    }
}
