enum JSONRPCCall {
    static let path = "/rpc"

    /// The JSON-RPC request ID. It can be constant, because each HTTP request has only one call.
    private static let id = "1"

    static func request(_ signature: RPCSignature, _ input: some Encodable) throws -> ServiceRequest {
        var params = try JSONFragment(encoding: input)
        // JSON-RPC needs an object or array as `params`, so wrap other values in an array. A `JSONValue` is always
        // wrapped, because the server expects such an input as the only element of an array.
        if !params.isObject && !params.isArray || input is JSONValue { params = .array([params]) }
        let text = JSONFragment.object([
            (name: "id", value: JSONFragment(accepted: Array(id.utf8)[...])),
            (name: "jsonrpc", value: JSONFragment(string: "2.0")),
            (name: "method", value: JSONFragment(string: signature.name)),
            (name: "params", value: params),
        ])
        return ServiceRequest("POST", path, body: Array(text.bytes))
    }

    /// Converts a JSON-RPC response to the equivalent REST response, so that `ServiceClient` can handle both alike.
    ///
    /// - Throws: `Problem` 502 if `response` is not a valid JSON-RPC response to the call.
    static func unwrapped(_ response: ServiceResponse) throws -> ServiceResponse {
        guard response.status < 400 else { return response }
        guard (try? JSONScanner.check(response.body)) != nil else { throw invalid("it is not JSON") }
        let members = JSONFragment(accepted: response.body[...]).members
        func member(_ name: String) -> JSONFragment? { members.first { $0.name == name }?.value }
        if let error = member("error"), !error.isNull {
            let received: JSONRPCError.Received
            do { received = try JSONCoding.decode(from: error.bytes) } catch { throw invalid("its error is malformed") }
            let problem = received.problem
            return ServiceResponse(
                status: problem.status,
                headers: [("content-type", Problem.contentType)] + problem.headers.map { ($0.key, $0.value) },
                body: problem.encoded(), instance: response.instance)
        }
        guard member("id")?.source == id, let result = member("result") else { throw invalid("it has no result") }
        return ServiceResponse(
            status: 200, headers: response.headers, body: Array(result.bytes), instance: response.instance)
    }

    private static func invalid(_ why: String) -> Problem {
        .badGateway("The response of another service is not JSON-RPC: \(why).")
    }
}
