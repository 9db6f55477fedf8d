import ApusPrimitives
import HTTPTypes
import NIOCore

extension TestApp {
    /// Calls a method through the public port, as its REST request. The clock advances while the handler waits.
    ///
    /// If the component crashes, a safe or idempotent method is called again, up to three times in all.
    ///
    /// - Parameter user: the subject of a valid token; nil for no token.
    /// - Throws: the `Problem` that a client gets: 401 or 403 from the audience, 404 for a method that is not exposed, 500 for
    ///   an error that is only logged, 502 after a crash, 503 from a stopped component, and 504 after the request timeout.
    @discardableResult
    public func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, as user: String? = nil, scopes: [String]? = nil
    ) async throws -> Output {
        try await call(method, input, token: user.map { token(for: Caller(user: $0, scopes: scopes)) })
    }

    /// Calls an exposed method with a bearer token, such as that of a login.
    @discardableResult
    public func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, token: String?) async throws
        -> Output
    {
        // An input that does not fit into a path still reaches the handler.
        let (target, headers, text) = (try? method.exampleRequest(input)) ?? (method.signature.restPath, [], nil)
        let fields = HTTPFields(
            headers.compactMap { name, value in HTTPField.Name(name).map { HTTPField(name: $0, value: value) } })
        let body: TestUpload? = text.map(TestUpload.json)
        let head = TestPort.head(.init(method.signature.restMethod) ?? .post, target, fields, body: body, token: token)
        let output: Locked<Output?> = Locked(nil)
        let handler: @Sendable () async throws -> Response = {
            let value: Output = try await harness.callExposed(method, input)
            output.withLock { $0 = value }
            guard let json = try? ResponseJSON.encode(value) else { return .noContent }
            return try RESTOutput(of: method.signature, Output.self)
                .response(for: ByteBuffer(bytes: json), to: head, logger: harness.logger)
        }
        let response: TestResponse = try await harness.perform("the call of \(method.signature.name)") {
            try await TestPort.TypedCall.$handler.withValue(handler) {
                try await harness.port.send(head, body, in: harness)
            }
        }
        if response.status < 400 { return try output.withLock { $0 } ?? response.decode() }
        var problem: Problem =
            response.problem ?? Problem(status: response.status, detail: response.body.isEmpty ? nil : response.text)
        if problem.instance?.hasPrefix("urn:trace:") == true { problem.instance = nil }
        for field in response.headers where ![.contentType, .contentLength, .vary].contains(field.name) {
            problem.headers[field.name.rawName] = field.value
        }
        throw problem
    }

    /// Returns a bearer token that the public port accepts for this caller, who can have claims or be a machine.
    public func token(for caller: Caller) -> String { harness.port.token(for: caller) }

    /// Calls an exposed method that has no input.
    @discardableResult
    public func call<Output>(
        _ method: RPCMethod<NoContent, Output>, as user: String? = nil, scopes: [String]? = nil
    ) async throws -> Output {
        try await call(method, NoContent(), as: user, scopes: scopes)
    }

    /// Returns a client for the internal and exposed methods of a component, like the one that its peers have.
    public func peer(_ component: any Component.Type, as user: String? = nil, scopes: [String]? = nil) -> Peer {
        var environment = harness.environment(of: "test", database: nil)
        environment.transport = TestTransport(harness: harness, user: user, scopes: scopes)
        return ComponentContext(environment).peer(component)
    }

    /// Returns the input of each call of a peer that has reached the component, including faked and failed calls.
    public func calls<Input, Output>(to method: RPCMethod<Input, Output>) -> [Input] {
        harness.script.inputs(of: method)
    }

    /// Returns the input of each attempt at the action of a step.
    public func calls<Input>(to step: StepMethod<Input>) -> [Input] {
        calls(to: step.method).filter { $0.branch.operation.isFirst }.map(\.input)
    }

    /// Returns the input of each attempt at the compensation of a step.
    public func calls<Input>(undoing step: StepMethod<Input>) -> [Input] {
        calls(to: step.method).filter { $0.branch.operation.undoes }.map(\.input)
    }
}

private struct TestTransport: PeerTransport {
    let harness: Harness
    let user: String?
    let scopes: [String]?

    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at component: String) async throws
        -> Output
    {
        try await harness.perform("the call of \(method.signature.name)", as: user, scopes: scopes) {
            try await harness.callPeer(method, input, at: component)
        }
    }
}
