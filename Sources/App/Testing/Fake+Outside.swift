import ApusPrimitives
import NIOCore

extension Fake {
    /// The handler of a test that has given none.
    static let offline: Fake = OutboundTransport.dependency.faked(
        OutboundTransport {
            throw Problem(status: 501, detail: "The test has no `Fake.http` to handle \($0.method) \($0.url).")
        })

    /// Returns a fake that handles each attempt of `app.http` and `app.publicHTTP`. An error other than a `Problem` counts as a
    /// broken connection. Addresses and `localhost` are checked as in production, and all other names count as public.
    ///
    /// It also serves `stream`. To respond over time, return an `OutboundResponse` with chunks.
    ///
    /// In an exploration, each attempt is a point for faults, as with `call`, and the body of a stream may break halfway.
    public static func http(_ handler: @escaping @Sendable (OutboundRequest) async throws -> OutboundResponse) -> Fake {
        let transport: OutboundTransport = OutboundTransport { request in
            guard let world = Simulation.world as? World else { return try await handler(request) }
            return try await world.sendOutside(request) { try await handler(request) }
        }
        return OutboundTransport.dependency.faked(transport)
    }

    /// Marks the work of a fake as a call to an outside system. Outside an exploration, it only runs `body`.
    ///
    ///     let relay = MailRelay { mail in try await Fake.call("Relay.Send", with: mail) { await inbox.add(mail) } }
    ///
    /// In an exploration, the call takes time, and is a point for faults: it can be lost, late, or done without a response. Once
    /// `body` has begun, it runs to its end even if the caller gives up or crashes.
    ///
    /// - Parameters:
    ///   - name: identifies the point in seeds, so it must not contain IDs.
    ///   - input: is shown in the timeline.
    /// - Throws: the error of `body`; `Problem` 502 for a broken connection; `CancellationError`.
    public static func call<Value: Sendable>(
        _ name: String, with input: any Sendable = NoContent(), _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        guard let world = Simulation.world as? World else { return try await body() }
        do {
            return try await world.calling(with: input) { try await world.callOutside(name, body) }
        } catch is IOError {
            throw Problem.badGateway("The connection to \(name) failed.")
        }
    }
}

extension Dependency {
    /// Returns a fake that replaces the value. The real one is then never created.
    public func faked(_ value: Value) -> Fake { Fake(dependencies: [key: value]) }
}

extension [Fake] {
    var dependencies: [String: any Sendable] { Dictionary(flatMap(\.dependencies).map { ($0, $1) }) { $1 } }
}
