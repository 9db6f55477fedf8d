import ApusRPC

/// The methods of the specification's examples.
enum SpecificationService {
    struct Difference: Codable, Sendable {
        let minuend: Int
        let subtrahend: Int
    }

    static let service = RPCService("Example") { service in
        service.on(RPCMethod<Difference, Int>("Example.subtract", .safe)) { $0.minuend - $0.subtrahend }
        service.on(RPCMethod<[Int], Int>("Example.sum", .safe)) { $0.reduce(0, +) }
        service.on(RPCMethod<NoContent, [JSONValue]>("Example.get_data", .safe)) { _ in ["hello", 5] }
        service.on(RPCMethod<[Int], NoContent>("Example.update")) { _ in NoContent() }
        service.on(RPCMethod<[Int], NoContent>("Example.notify_hello")) { _ in NoContent() }
        service.on(RPCMethod<[Int], NoContent>("Example.notify_sum")) { _ in NoContent() }
    }
}
