import ApusConfig
import ApusHosting
import ApusJSON
import Foundation
import HTTPTypes
import Hummingbird
import NIOCore

/// One page request: its principal, and the fields of its path, query and form.
public struct Visit: Sendable {
    let principal: Principal
    /// Whether a form was posted from an HTTPS page, through a proxy.
    let isHTTPS: Bool
    let address: String?
    private var fields: [String: String] = [:]

    init(_ request: Request, _ context: ServiceContext, from principal: Principal) async throws {
        self.principal = principal
        address = context.remoteAddress?.ipAddress
        isHTTPS = request.headers[.origin]?.hasPrefix("https:") ?? false
        for (name, value) in try await QueryFields(request, context).form.pairs { fields[name] = value }
        for (name, value) in context.parameters { fields[String(name)] = String(value) }
    }

    /// The author to record for a change: the holder of the token, or else the client's address.
    public var author: String { principal.author }

    /// Whether the user may post forms. If not, do not show any.
    package var mayChange: Bool { principal.mayChange }

    var access: ConfigAccess {
        get throws {
            guard let access = principal.access else { throw Problem.notFound("This console has no config center.") }
            return access
        }
    }

    /// The value of a field; empty if it is absent.
    public subscript(name: String) -> String { fields[name] ?? "" }

    /// Returns a field without leading and trailing white space.
    public func trimmed(_ name: String) -> String {
        self[name].trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// - Throws: `Problem` 400 unless the field is a whole number from 0 to 2³² − 1.
    public func number(_ name: String) throws -> Int {
        guard let number = UInt32(trimmed(name)) else { throw Problem.badRequest("\(name) must be a whole number.") }
        return Int(number)
    }

    /// Returns the rows whose text contains every word in the `HTML.filter` box, ignoring case.
    public func filter<Row>(_ rows: [Row], by text: (Row) -> [String]) -> [Row] {
        let words = self["q"].lowercased().split(separator: " ")
        guard !words.isEmpty else { return rows }
        return rows.filter { row in
            let text = text(row).joined(separator: " ").lowercased()
            return words.allSatisfy { text.contains($0) }
        }
    }
}
