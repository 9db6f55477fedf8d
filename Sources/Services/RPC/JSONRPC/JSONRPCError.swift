/// A JSON-RPC error object (JSON-RPC 2.0, section 5.1). Its code corresponds to the HTTP status of a `Problem`:
///
/// | code | HTTP status |
/// | --- | --- |
/// | -32700, -32600 | 400 |
/// | -32601 | 501 |
/// | -32602 | 422 |
/// | -32603, -32099 to -32000 | 500 |
/// | 400 to 599 | the same number |
///
/// In the other direction, the server sends a handler's status 422 as -32602, its 500 as -32603, and any other status
/// as the same number. `data` holds the full problem, so that the client can restore it.
struct JSONRPCError: Error {
    static let parseError = JSONRPCError(-32700, "Parse error")
    static let invalidRequest = JSONRPCError(-32600, "Invalid Request")
    static let methodNotFound = JSONRPCError(-32601, "Method not found")

    let code: Int
    let message: String
    var data: JSONFragment?

    private init(_ code: Int, _ message: String, data: JSONFragment? = nil) {
        self.code = code
        self.message = message
        self.data = data
    }

    init(_ problem: Problem) {
        switch problem.status {
        case 422: self.init(-32602, "Invalid params")
        case 500: self.init(-32603, "Internal error")
        default: self.init(problem.status, problem.detail ?? problem.title)
        }
        data = JSONFragment(accepted: problem.encoded()[...])
    }

    static func invalidRequest(_ detail: String) -> JSONRPCError {
        var error = invalidRequest
        error.data = JSONFragment(accepted: Problem.badRequest(detail).encoded()[...])
        return error
    }

    func response(to id: JSONFragment) -> [UInt8] {
        var text = Array(#"{"jsonrpc":"2.0","error":{"code":\#(code),"message":"#.utf8)
        text += JSONFragment(string: message).bytes
        if let data {
            text += #","data":"#.utf8
            text += data.bytes
        }
        text += #"},"id":"#.utf8
        text += id.bytes
        text.append(UInt8(ascii: "}"))
        return text
    }
}

extension JSONRPCError {
    struct Received: Decodable {
        let code: Int
        let message: String
        let data: JSONValue?

        /// The `Problem` that the server sent in `data`. If there is none, a problem derived from `code` and `message`.
        var problem: Problem {
            if case .object(let members)? = data, let status = members["status"]?.integerValue,
                (400...599).contains(status), members["title"]?.stringValue != nil,
                let bytes = try? JSONCoding.encode(members),
                var problem = try? JSONCoding.decode(Problem.self, from: bytes)
            {
                if let seconds = problem.extensions["retry_after_seconds"]?.integerValue {
                    problem.headers["Retry-After"] = String(seconds)
                }
                return problem
            }
            var problem = Problem(status: status, detail: message, extensions: ["code": .integer(Int64(code))])
            problem.extensions["data"] = data
            return problem
        }

        private var status: Int {
            switch code {
            case -32700, -32600: 400
            case -32601: 501
            case -32602: 422
            case 400...599: code
            default: 500
            }
        }
    }
}
