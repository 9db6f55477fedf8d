import ApusText
import HTTPTypes
import NIOCore

extension Request {
    /// Decodes the JSON body, or returns nil if it is empty.
    ///
    /// - Throws: the errors of `decodeStrictly`.
    public func decodeIfPresent<Value: Decodable>(
        as type: Value.Type = Value.self, context: ServiceContext
    ) async throws -> Value? {
        var request = self
        guard try await request.collectBody(upTo: context.maxUploadSize).readableBytes > 0 else {
            try checkQuery(besideBody: [], of: type)
            return nil
        }
        return try await request.decodeStrictly(as: type, context: context)
    }

    /// Returns the values of a query parameter, in which a plus sign is a space, as forms send it.
    ///
    /// - Throws: `Problem` 422 if the name has a suffix, as in `status[]` or `status.not`, or if it is absent from a
    ///   GET that has a body, where it may have been sent instead.
    public func queryValues(_ name: String) throws -> [String] {
        let values: [String] = try InputMembers.values(of: name, inQuery: uri.query ?? "")
        guard values.isEmpty, method == .get else { return values }
        // Some clients send `{}` with every request, and some proxies an empty body in chunks.
        if headers[.contentLength].flatMap({ Int($0) }) ?? 0 > "{}".count {
            throw Problem.unprocessable("This route takes no body. Send its input in the query.")
        }
        return []
    }

    /// Returns a query parameter that is an identifier or a number, normalized by `plainCode`; nil if it is absent.
    ///
    /// - Parameter ignoresEmpty: whether an empty value counts as absent, as a form's blank field needs.
    /// - Throws: `Problem` 400 when it has two values, 422 when it is empty, and the errors of `queryValues`.
    public func queryCode(_ name: String, ignoresEmpty: Bool = false) throws -> String? {
        let sent: [String] = try queryValues(name)
        let values: [String] = sent.map(\.plainCode).filter { !$0.isEmpty }
        if values.isEmpty, !sent.isEmpty, !ignoresEmpty { throw Problem.emptyParameter(name) }
        guard values.count <= 1 else { throw Problem.badRequest("\"\(name)\" is given twice.", field: name) }
        return values.first
    }

    /// Returns a query parameter that is an integer; nil if it is absent.
    ///
    /// - Parameter ignoresEmpty: as for `queryCode`.
    /// - Throws: `Problem` 400 naming the parameter, for anything but one number of `range`, and the errors of `queryCode`.
    public func queryNumber(_ name: String, in range: ClosedRange<Int>, ignoresEmpty: Bool = false) throws -> Int? {
        // The usual query has only this parameter, and needs no normalization.
        if let query = uri.query?.utf8, query.starts(with: name.utf8) {
            let rest = query.dropFirst(name.utf8.count)
            if rest.first == UInt8(ascii: "="), let number = Int(Substring(rest.dropFirst())), range.contains(number) {
                return number
            }
        }
        guard let text = try queryCode(name, ignoresEmpty: ignoresEmpty) else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw Problem.badRequest(
                "\"\(name)\" must be a whole number from \(range.lowerBound) to \(range.upperBound).", field: name)
        }
        return number
    }
}
