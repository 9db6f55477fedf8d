import ApusPrimitives
import ApusSecurity
import Foundation

/// A client's name for one request, with which a retry has no second effect.
public struct IdempotencyKey: Hashable, Sendable, CustomStringConvertible {
    /// The header that carries it.
    public static let headerName: String = "Idempotency-Key"
    /// The maximum length, in characters.
    public static let maxLength: Int = 255

    /// The key as the client sent it.
    public let text: String

    /// The same as `text`.
    public var description: String { text }

    /// Returns nil unless `text` has 1 to 255 visible ASCII characters.
    public init?(_ text: String) {
        guard (1...Self.maxLength).contains(text.utf8.count), text.utf8.allSatisfy({ (0x21...0x7E).contains($0) })
        else {
            return nil
        }
        self.text = text
    }
}

extension ComponentContext {
    /// Runs a transaction once for each key of the current `Caller`. For at least seven days, a repetition returns the stored result.
    ///
    /// If `body` throws, nothing is stored, and the key can be used again.
    ///
    /// - Parameters:
    ///   - operation: a name that separates the keys of different methods.
    ///   - key: a field of the input, or the value of the header `Idempotency-Key`.
    ///   - request: is compared as JSON, so it must have no set, and no dictionary with keys other than strings and
    ///     integers, since their order varies.
    /// - Throws: `Problem` 400 if the key is missing or not an `IdempotencyKey`, and 422 if it was used with another request;
    ///   `AppError` unless `Component.storage` is `.standard`.
    public func once<Output: Codable & Sendable>(
        _ operation: String, key: String?, for request: some Encodable,
        _ body: @escaping @Sendable (any SQLConnection) throws -> Output
    ) async throws -> Output {
        if let component, !component.hasStandardTables {
            throw AppError("\(component) uses `once`, which needs the `storage` `.standard`")
        }
        guard let key = key.flatMap(IdempotencyKey.init) else {
            throw Problem.badRequest(
                "The idempotency key must have 1 to \(IdempotencyKey.maxLength) visible ASCII characters.")
        }
        try CallerTag.checkIsNamed(for: "`once`")
        let scope = try currentKey()
        let plainID = try Fingerprint.of([operation, Caller.current.subject, key.text])
        let fingerprint: String = try Fingerprint.of(request) + Fingerprint.separator
        let id: String = try scope.map { try Fingerprint.of([$0, plainID]) } ?? plainID
        let result: Locked<(output: Output, json: [UInt8])?> = Locked(nil)
        // A request from before the component had a key has the plain ID.
        var markers: [Marker] = (scope == nil ? [id] : [plainID, id]).map {
            Marker(lookUp: "SELECT fingerprint, response FROM apus_requests WHERE id = \($0)")
        }
        let keyColumn: SQLQuery = scope == nil ? "" : ", partition_key"
        let keyValue: SQLQuery = scope.map { ", \($0)" } ?? ""
        markers[markers.count - 1].insertion = { [now = clock.milliseconds] in
            """
            INSERT INTO apus_requests (id, fingerprint, response, at_ms\(keyColumn))
            VALUES (\(id), \(fingerprint), \(result.withLock { $0?.json }), \(now)\(keyValue))
            """
        }
        let latestRun: Locked<Int> = Locked(0)
        let earlier: SQLRow? = try await requests(MarkedWork(id: id, markers: markers, value: ())) { sql in
            let run: Int = latestRun.withLock { latest in
                latest += 1
                return latest
            }
            let output: Output = try body(sql)
            let json = [UInt8](try JSONEncoder().encode(output))
            // A run that was too slow for its group may end after the one that replaces it.
            latestRun.withLock { if $0 == run { result.withLock { $0 = (output, json) } } }
        }
        if earlier == nil, let output = result.withLock({ $0?.output }) { return output }
        guard let earlier, case let stored = try earlier.decode(at: 0, as: String.self),
            try stored == fingerprint || Fingerprint.isFormer(stored, of: request)
        else {
            throw Problem.unprocessable("The idempotency key was used for another request.")
        }
        return try JSONDecoder().decode(Output.self, from: Data(earlier.decode(at: 1, as: [UInt8].self)))
    }
}

/// A digest by which a repeated request is recognized.
enum Fingerprint {
    /// Follows the digest where it is stored.
    static let separator: String = "."

    static func of(_ value: some Encodable) throws -> String {
        of(json: String(decoding: try JSONCoding.encodeQuickly(value), as: UTF8.self))
    }

    static func of(json: String) -> String { Secrets.digest(json) }
}
