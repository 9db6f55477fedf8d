public import ApusRPC

/// A method that an endpoint serves to other sites. A `Problem` that the handler throws reaches the caller; any other
/// error is logged, and becomes a 500.
public struct SiteMethod: Sendable {
    let name: String
    let handle: @Sendable ([UInt8]) async throws -> [UInt8]

    public init<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ handler: @escaping @Sendable (Input) async throws -> Output
    ) {
        name = method.signature.name
        handle = { try LinkMessage.encode(await handler(LinkMessage.decode($0, blaming: 422))) }
    }
}
