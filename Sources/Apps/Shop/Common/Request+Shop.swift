import ApusHosting
import ApusRPC
import ApusText
import HTTPTypes
import Hummingbird

extension Request {
    private static let fencingToken = HTTPField.Name(ClaimToken.headerName)!

    /// - Throws: `Problem` 400 when there is not exactly one.
    func fencingToken() throws -> ClaimToken {
        try ClaimToken(headers: headers[values: Self.fencingToken])
    }

    /// The body, unless there is none.
    ///
    /// - Throws: as `decodeStrictly`.
    func decodeIfPresent<Value: Decodable>(
        as type: Value.Type = Value.self, context: ServiceContext
    ) async throws -> Value? {
        var request = self
        guard try await request.collectBody(upTo: context.maxUploadSize).readableBytes > 0 else { return nil }
        return try await request.decodeStrictly(as: type, context: context)
    }
}

extension Request {
    /// A parameter of the query; nil when it is absent or empty.
    ///
    /// - Throws: `Problem` 400 when it has two values.
    func queryValue(_ name: String) throws -> String? {
        // A plus sign is a space in what forms send, and no value here has one.
        let values = uri.queryParameters.getAll(name)
            .map { ($0.utf8.contains(UInt8(ascii: "+")) ? $0.replacing("+", with: " ") : $0).plainCode }
            .filter { !$0.isEmpty }
        guard values.count <= 1 else { throw Problem.badRequest("\"\(name)\" is given twice.", field: name) }
        return values.first
    }

    /// - Throws: `Problem` 400 naming the parameter, for anything but one number of `range`.
    func queryNumber(_ name: String, in range: ClosedRange<Int>) throws -> Int? {
        // The usual query, which has nothing else and needs no normalisation.
        if let query = uri.query?.utf8, query.starts(with: name.utf8) {
            let rest = query.dropFirst(name.utf8.count)
            if rest.first == UInt8(ascii: "="), let number = Int(Substring(rest.dropFirst())), range.contains(number) {
                return number
            }
        }
        guard let text = try queryValue(name) else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw Problem.badRequest(
                "\"\(name)\" must be a whole number from \(range.lowerBound) to \(range.upperBound).", field: name)
        }
        return number
    }
}

extension TokenVerifier {
    /// - Parameter scope: what an OAuth client needs for this request.
    /// - Throws: as `caller(authorization:)`; `Problem` 403 `insufficient-scope`.
    func caller(of request: Request, needing scope: ShopScope?) async throws -> Caller {
        let caller = try await caller(authorization: request.headers[values: .authorization])
        if let scope, caller.scopes?.contains(scope.rawValue) == false { throw Problem.insufficientScope(scope) }
        return caller
    }
}

extension ServiceContext {
    /// A part of the path that names a user, an order or a product.
    ///
    /// - Throws: `Problem` 404: a path with anything else in its place leads nowhere.
    func identifier(_ name: String) throws -> String {
        guard let id = parameters.get(name).flatMap(Identifiers.recordID) else {
            throw Problem.notFound("There is nothing at this path.")
        }
        return id
    }
}
