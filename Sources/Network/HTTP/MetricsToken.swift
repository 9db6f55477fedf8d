import ApusText
import Foundation
import Logging

/// The bearer token for `/metrics` and for the reasons of failed health checks, on every host and gateway.
///
/// No address is exempt, because a proxy may publish a port on the loopback.
package enum MetricsToken {
    /// An invalid variable. The description quotes no value, since the token may be in the wrong variable.
    package struct ReadError: Error, CustomStringConvertible {
        package let description: String
    }

    /// The detail of the 401 response. It does not reveal whether the process has a token.
    package static let rejection: String =
        "Send the value of \(variable) as a bearer token. A process without that variable serves no metrics."
    /// The token in the environment of this process; nil if there is none, or if it cannot be read.
    package static let ofProcess: String? = {
        do { return try read(from: ProcessInfo.processInfo.environment) } catch {
            Logger(label: "apus.metrics").error("serving no metrics", metadata: ["error": "\(error)"])
            return nil
        }
    }()

    private static let variable: String = "APUS_METRICS_TOKEN"
    /// Guesses are not rate limited, so a short token is rejected.
    private static let lengths: ClosedRange<Int> = 16...4_096

    /// Reads `APUS_METRICS_TOKEN`, or the file that `APUS_METRICS_TOKEN_FILE` names; nil if both are unset or empty.
    package static func read(from variables: [String: String]) throws(ReadError) -> String? {
        func trimmed(_ text: String?) -> String { text?.trimmingCharacters(in: .whitespacesAndNewlines) ?? "" }
        var token: String = trimmed(variables[variable])
        let path: String = trimmed(variables["\(variable)_FILE"])
        if token.isEmpty, path.isEmpty { return nil }
        if !path.isEmpty {
            guard token.isEmpty else {
                throw ReadError(description: "both \(variable) and \(variable)_FILE are set, so unset one")
            }
            do {
                token = trimmed(
                    try TextFile.bytes(at: path, maxBytes: lengths.upperBound).map { try TextFile.decode($0) })
            } catch {
                throw ReadError(description: "\(variable)_FILE: the file cannot be read: \(error)")
            }
        }
        guard lengths.contains(token.utf8.count) else {
            let range: String = "\(lengths.lowerBound) to \(lengths.upperBound)"
            throw ReadError(description: "\(variable) needs \(range) bytes, such as those of `openssl rand -hex 16`")
        }
        return token
    }

    /// Returns whether the value of an `Authorization` header has `token`. A nil or empty token matches nothing.
    package static func matches(_ token: String?, authorization: String?) -> Bool {
        guard let token, !token.isEmpty, let bearer = authorization.flatMap(AuthorizationHeader.bearerToken) else {
            return false
        }
        let given: [UInt8] = Array(bearer.utf8)
        let expected: [UInt8] = Array(token.utf8)
        // The hashes have a random key, so comparing them first keeps the timing independent of a common prefix.
        return given.hashValue == expected.hashValue && given == expected
    }
}
