import TestSupport

@testable import ApusGateway

extension RawResponse {
    /// Whether this is a problem document that the gateway generated.
    var isProblem: Bool {
        header("content-type") == "application/problem+json" && bodyText.contains("\"status\":\(status)")
    }
}

extension Harness {
    /// Sends `text` on a new connection. Returns the response, and whether the gateway then closed the connection.
    func rejection(_ text: String) async throws -> (response: RawResponse, closed: Bool) {
        let connection = try await connect()
        try await connection.send(text)
        let response = try await connection.response(isHead: text.hasPrefix("HEAD "))
        let closes = response.header("connection") == "close"
        if closes { try await connection.waitUntilClosed() }
        await connection.close()
        return (response, closes)
    }
}
