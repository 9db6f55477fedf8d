import ApusPrimitives
package import AsyncHTTPClient

extension HTTPClientError: ExplainableError {
    package var plainReason: String {
        switch self {
        case .deadlineExceeded, .readTimeout: return "no response in time"
        case .connectTimeout: return "no connection in time"
        case .getConnectionFromPoolTimeout: return "no free connection in time"
        case .remoteConnectionClosed: return "the server closed the connection"
        default:
            // The full description can have headers with secrets.
            let text: String = shortDescription
            let isAbbreviation: Bool = text.dropFirst().first?.isUppercase == true
            return isAbbreviation ? text : text.prefix(1).lowercased() + text.dropFirst()
        }
    }
}
