import ApusCoordination
import ApusDocuments
import ApusJSON
import ApusPrimitives
import ApusText
import Crypto
import Foundation
import HTTPTypes
import Hummingbird

/// The shared secrets for the registry, for Consul's keys and sessions, and for the open namespaces of the config center.
/// Each grants full access to these.
public struct RegistryTokens: Sendable {
    private static let lengths = 16...256

    /// Only digests are kept, so that neither the timing of a comparison nor a description reveals a token.
    private let digests: Locked<Set<SHA256.Digest>>

    /// - Parameter tokens: at least one, each of 16 to 256 printable ASCII characters without spaces.
    /// - Throws: `CoordinationError` `.invalidRequest`, which does not quote the token.
    public init(_ tokens: [String]) throws {
        guard !tokens.isEmpty else { throw CoordinationError(.invalidRequest, "there is no token") }
        if let invalid = tokens.firstIndex(where: { !Self.isValid($0) }) {
            throw CoordinationError(
                .invalidRequest,
                "token \(invalid + 1) is not \(Self.lengths.lowerBound) to \(Self.lengths.upperBound) "
                    + "printable ASCII characters without spaces")
        }
        digests = Locked(Set(tokens.map(Self.digest)))
    }

    /// Reads one token from each line that is not blank or a `#` comment.
    ///
    /// - Throws: as `init(_:)`, also for a file that cannot be read.
    public init(file: String) throws {
        do {
            let lines = try DocumentFile.text(at: file).split(whereSeparator: \.isNewline).map {
                String($0).trimmed
            }
            try self.init(lines.filter { !$0.isEmpty && !$0.hasPrefix("#") })
        } catch {
            let reason = (error as? CoordinationError)?.message ?? "\(error)"
            throw CoordinationError(.invalidRequest, "token file \(file): \(reason)")
        }
    }

    /// Replaces the tokens in all copies of this value.
    package func replace(with other: RegistryTokens) {
        let new: Set<SHA256.Digest> = other.digests.withLock { $0 }
        digests.withLock { $0 = new }
    }

    func contains(_ token: String?) -> Bool {
        token.map(Self.digest).map { digest in digests.withLock { $0.contains(digest) } } ?? false
    }

    /// - Parameter isKey: gets the SHA-256 of a token in hexadecimal, with which Apollo's clients sign.
    func containsDigest(where isKey: (String) -> Bool) -> Bool {
        digests.withLock { $0 }.contains { isKey($0.hexDigits) }
    }

    /// - Throws: `Problem` 403, which begins with the words that Consul's clients look for.
    func require(_ token: String?) throws {
        guard contains(token) else { throw Problem.forbidden("Permission denied: the registry needs a valid token.") }
    }

    private static func isValid(_ token: String) -> Bool {
        lengths.contains(token.utf8.count) && token.utf8.allSatisfy { (0x21...0x7E).contains($0) }
    }

    private static func digest(_ token: String) -> SHA256.Digest { SHA256.hash(data: Data(token.utf8)) }
}

extension Request {
    /// The bearer token, or the password of Basic authentication.
    var registryToken: String? { headers[.authorization].flatMap(AuthorizationHeader.tokenOrPassword) }

    /// Prevents CSRF: any web page can make an operator's browser send a request to a loopback port.
    func rejectWebPages() throws {
        guard headers[.origin] == nil else { throw Problem.forbidden("Requests from web pages are rejected.") }
    }
}
