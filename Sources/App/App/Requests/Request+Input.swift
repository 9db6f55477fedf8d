import ApusText
import NIOCore

extension Request {
    /// Decodes the JSON body, or returns nil if it is empty.
    ///
    /// - Throws: the errors of `decodeStrictly`.
    public func decodeIfPresent<Value: Decodable>(
        as type: Value.Type = Value.self, context: ServiceContext
    ) async throws -> Value? {
        var request = self
        guard try await request.collectBody(upTo: context.maxUploadSize).readableBytes > 0 else { return nil }
        return try await request.decodeStrictly(as: type, context: context)
    }

    /// Returns a query parameter that is an identifier or a number, normalized by `plainCode`; nil if it is absent or empty.
    ///
    /// - Throws: `Problem` 400 when it has two values.
    public func queryCode(_ name: String) throws -> String? {
        // Forms send a space as a plus sign.
        let values = uri.queryParameters.getAll(name)
            .map { ($0.utf8.contains(UInt8(ascii: "+")) ? $0.replacing("+", with: " ") : $0).plainCode }
            .filter { !$0.isEmpty }
        guard values.count <= 1 else { throw Problem.badRequest("\"\(name)\" is given twice.", field: name) }
        return values.first
    }

    /// Returns a query parameter that is an integer; nil if it is absent or empty.
    ///
    /// - Throws: `Problem` 400 naming the parameter, for anything but one number of `range`.
    public func queryNumber(_ name: String, in range: ClosedRange<Int>) throws -> Int? {
        // The usual query has only this parameter, and needs no normalization.
        if let query = uri.query?.utf8, query.starts(with: name.utf8) {
            let rest = query.dropFirst(name.utf8.count)
            if rest.first == UInt8(ascii: "="), let number = Int(Substring(rest.dropFirst())), range.contains(number) {
                return number
            }
        }
        guard let text = try queryCode(name) else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw Problem.badRequest(
                "\"\(name)\" must be a whole number from \(range.lowerBound) to \(range.upperBound).", field: name)
        }
        return number
    }
}
