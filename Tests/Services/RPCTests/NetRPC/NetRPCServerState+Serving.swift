@testable import ApusRPC

extension NetRPCServerState {
    private static let methods = NetRPCMethods([GoSide.arith])

    /// Responds to all received calls, one at a time.
    mutating func serve() async {
        while let call = next() {
            do {
                if let error = call.error { throw error }
                respond(call.ticket, .success(try await Self.methods.find(call.method)(call.payload)))
            } catch {
                respond(call.ticket, .failure(NetRPCError(thrown: error)))
            }
        }
    }
}
