import ApusText

/// Go's `rpc.Request` or `rpc.Response`, which precedes the arguments or the result.
struct NetRPCHeader: Equatable {
    var method = ""
    var sequence: UInt64 = 0
    /// A response's error message; empty if the call succeeded.
    var error = ""
    /// A request's `Authorization` value. This field is an Apus extension, which Go ignores.
    var authorization: String?

    /// The gob type IDs of the request and response headers, and the first ID that arguments and results may use.
    static let (requestID, responseID, firstFreeID) = (64, 65, 66)

    private static let text = TypeSchema.string
    private static let requestDefinition = definition(requestID, "Request", [("ServiceMethod", text), number])
    private static let responseDefinition = definition(
        responseID, "Response", [("ServiceMethod", text), number, ("Error", text)])
    /// The gob type ID of a request header that includes `authorization`. It can reuse `responseID`, because each
    /// direction of a connection has its own type IDs, and a client never sends a response header.
    private static let authorizedRequestID: Int = responseID
    static let authorizedRequestDefinition: [UInt8] = definition(
        authorizedRequestID, "Request", [("ServiceMethod", text), number, ("Authorization", text)])
    private static let number = ("Seq", TypeSchema.integer(bits: 64, isSigned: false))

    private static func definition(_ id: Int, _ name: String, _ fields: [(String, TypeSchema)]) -> [UInt8] {
        var id = id
        let fields = fields.enumerated().map {
            TypeSchema.Field(name: $1.0, number: $0 + 1, schema: $1.1, isOptional: false)
        }
        // Safe: `GobPlan.init` fails only for JSON values and dangling references, and a header has neither.
        return try! GobPlan(.structure(.init(name: name, fields: fields)), nextID: &id).definitions
    }

    static func definition(isResponse: Bool) -> [UInt8] { isResponse ? responseDefinition : requestDefinition }

    init(_ value: GobValue) throws(GobMalformed) {
        let fields = try value.fields(["serviceMethod", "seq", "error", BearerToken.fieldName])
        if case .text(let text)? = fields[0] { method = text }
        if CombiningMarks.exceed(in: method) { throw GobMalformed("a method with \(CombiningMarks.excess())") }
        if case .number(let number)? = fields[1] { sequence = number }
        if case .text(let text)? = fields[2] { error = text }
        if case .text(let text)? = fields[3] { authorization = text }
    }

    init(method: String, sequence: UInt64, error: String = "") {
        (self.method, self.sequence, self.error) = (method, sequence, error)
    }

    func gob(isResponse: Bool) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(method.utf8.count + error.utf8.count + 24)
        let requestID = authorization == nil ? Self.requestID : Self.authorizedRequestID
        bytes.gob(int: Int64(isResponse ? Self.responseID : requestID))
        var last: UInt8 = 0
        func field(_ number: UInt8) {
            bytes.append(number - last)
            last = number
        }
        if !method.isEmpty {
            field(1)
            bytes.gob(method)
        }
        if sequence != 0 {
            field(2)
            bytes.gob(uint: sequence)
        }
        if let text = isResponse ? error : authorization, !text.isEmpty {
            field(3)
            bytes.gob(text)
        }
        bytes.append(0)
        return bytes
    }
}

enum GobPlainField: Equatable {
    case text(String)
    case number(UInt64)
}

extension GobValue {
    /// Reads the fields in `names` from a gob structure, which is faster than using `Decodable`. The result has one
    /// entry for each name, which is nil if the field is absent or is neither a string nor an unsigned integer.
    func fields(_ names: [String]) throws(GobMalformed) -> [GobPlainField?] {
        guard case .structure(let structure) = try types.type(id) else {
            throw GobMalformed("the header is not a struct")
        }
        let result = bytes.withCursor { (cursor) throws(GobMalformed) in
            var found = [GobPlainField?](repeating: nil, count: names.count)
            var field = -1
            while try cursor.next(&field, of: structure.fields.count) {
                let (name, type) = (structure.fields[field].name, structure.fields[field].type)
                let index = names.firstIndex(of: name)
                if let index, type == GobTypes.string {
                    found[index] = .text(String(decoding: try cursor.counted(), as: UTF8.self))
                } else if let index, type == GobTypes.uint {
                    found[index] = .number(try cursor.uint())
                } else {
                    var (scanner, types) = (GobScanner.value(type), types)
                    guard try scanner.run(&cursor, &types, isNew: false) else { throw .endsEarly }
                }
            }
            return found
        }
        return try result.get()
    }
}
