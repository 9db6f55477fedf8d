import ArgumentParser

/// The origin at which clients reach an application, which is its name as an OAuth issuer. A request's `Host` never affects it.
public struct PublicURL: Sendable {
    private let resolve: @Sendable () async throws -> String

    /// Creates a fixed URL, such as a result of `origin`.
    public init(_ origin: String) { resolve = { origin } }

    /// Creates the URL of a plaintext listener.
    ///
    /// - Parameter boundPort: waits for the port that the listener has chosen. It is called only if `port` is 0.
    public init(host: String, port: Int, boundPort: @escaping @Sendable () async throws -> Int?) {
        let configured: String = AppProcess.url(host: host, port: port)
        resolve = {
            guard port == 0, let bound = try await boundPort() else { return configured }
            return AppProcess.url(host: host, port: bound)
        }
    }

    /// The URL, without a trailing slash. It throws the error of `boundPort`.
    public var text: String {
        get async throws { try await resolve() }
    }

    /// Validates an HTTP or HTTPS URL without a path, and returns it in lower case without a trailing slash.
    ///
    /// - Throws: `ValidationError`, which has the `name` of the flag or variable and the `example`.
    public static func origin(_ text: String, from name: String, example: String = "https://app.example") throws
        -> String
    {
        let pattern = /(https?:\/\/(?:[a-z0-9_.\-]{1,253}|\[[0-9a-f:.]{2,45}\])(?::([0-9]{1,5}))?)\/?/
        guard let match = text.lowercased().wholeMatch(of: pattern), UInt16(match.2 ?? "80") ?? 0 > 0 else {
            throw ValidationError("\(name): '\(text)' is not a URL without a path, such as \(example)")
        }
        return String(match.1)
    }
}
