package import NIOCore
package import SwiftProtobuf
import Synchronization

/// Lets a callback-based handler complete a unary call, from any thread.
///
/// If this object is deallocated before it was given a response, the call ends with INTERNAL. A second response is
/// ignored, and so is a response to a call that was cancelled.
public final class GRPCAnswer: Sendable {
    private let give: @Sendable (Result<ByteBuffer, any Error>) -> Void
    private let isGiven = Atomic(false)

    init(_ give: @escaping @Sendable (Result<ByteBuffer, any Error>) -> Void) {
        self.give = give
    }

    deinit {
        settle(.failure(GRPCError(.internalError, "the method returned no response")))
    }

    package func succeed(_ bytes: ByteBuffer) {
        settle(.success(bytes))
    }

    package func succeed(_ message: some Message) {
        settle(Result { try ProtobufCoding.encode(message) })
    }

    public func fail(_ error: GRPCError) {
        settle(.failure(error))
    }

    private func settle(_ result: Result<ByteBuffer, any Error>) {
        if isGiven.exchange(true, ordering: .relaxed) { return }
        give(result)
    }
}
