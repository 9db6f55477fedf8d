public import ApusGRPC
public import ApusTransactions
import NIOCore
public import SwiftProtobuf

extension Participant where Request: Message {
    /// A participant that gets each operation as a unary call of gRPC.
    ///
    /// - Parameters:
    ///   - method: "package.Service/Method".
    ///   - others: for operations that have a method of their own.
    ///   - metadata: sent with each call.
    public static func grpc(
        _ method: String, others: [SagaOperation: String] = [:], metadata: GRPCMetadata = [:], client: GRPCClient
    ) -> Participant {
        Participant { request, context in
            var options = GRPCCallOptions(metadata: metadata)
            for field in CallField.allCases {
                options.metadata.add(CallField.escaped(field.value(in: context)), for: field.metadataName)
            }
            options.metadata.add(String(context.fencingToken), for: SagaContext.fencingTokenHeader)
            let (method, bytes): (String, [UInt8]) = (
                others[context.operation] ?? method, try request.serializedBytes()
            )
            do {
                let reply = try await client.unary(raw: method, ByteBuffer(bytes: bytes), options: options)
                return ParticipantReply(bytes: Array(reply.readableBytesView))
            } catch let error as GRPCError {
                try Task.checkCancellation()
                let (reason, pause) = ("\(method): \(error)", error.retryPushback.flatMap { $0 < .zero ? nil : $0 })
                switch (error.reach, error.code) {
                case (.answered, .failedPrecondition): throw SagaWait(stillRunning: reason, pause: pause)
                case (.answered, .aborted): throw ParticipantError(.refused, reason, cause: error)
                default: throw ParticipantError(.failed, reason, retryAfter: pause, cause: error)
                }
            }
        }
    }
}
