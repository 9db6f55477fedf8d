import ApusPrimitives
import ApusRPC

/// The calls between a `RemoteBroker` and a `BrokerServer`. Bytes are `Packable` values.
enum BrokerCalls {
    struct Publish: Codable {
        var topic: String
        var messages: [UInt8]
        var options: PublishOptions
    }

    struct OnGroup: Codable {
        var group: [UInt8]
        var argument: [UInt8]
    }

    struct Receive: Codable {
        var member: Int
        /// The number of responses received so far, so that the server can resend one that a cancellation lost.
        var received: Int
    }

    struct Settle: Codable {
        var member: Int
        var tags: [UInt8]
        var verdict: [UInt8]
    }

    static let declareTopic = RPCMethod<[UInt8], NoContent>("Broker.DeclareTopic")
    static let declareGroup = RPCMethod<[UInt8], NoContent>("Broker.DeclareGroup")
    static let publish = RPCMethod<Publish, PublishReceipt>("Broker.Publish")
    static let peek = RPCMethod<OnGroup, [UInt8]>("Broker.Peek")
    static let seek = RPCMethod<OnGroup, NoContent>("Broker.Seek")
    static let topics = RPCMethod<NoContent, [TopicStatus]>("Broker.Topics")
    /// Responds with the member's number. The membership lasts as long as the stream.
    static let join = RPCStreamingMethod<OnGroup, Int>("Broker.Join", streaming: .output)
    static let receive = RPCMethod<Receive, [UInt8]>("Broker.Receive")
    static let settle = RPCMethod<Settle, NoContent>("Broker.Settle")

    /// The frame settings, which allow a consumer to settle each of its deliveries in a separate call.
    static var settings: FrameSettings {
        var settings = FrameSettings()
        settings.maxCalls = MessageLimits.maxCredit
        return settings
    }

    /// Converts the errors of a broker to `Problem`s, which `MessagingError.init(_:from:)` converts back.
    static func mappingErrors<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as MessagingError {
            // Clients see a stopped broker as unavailable, so that they retry.
            let code = error.code == .closed || error.code == .failed ? .unavailable : error.code
            throw Problem(
                "messaging", status: 409, detail: error.message,
                extensions: ["code": .string(code.rawValue), "mayHaveHappened": .bool(error.mayHaveHappened)])
        } catch let malformed as ByteReader.Malformed {
            throw Problem(status: 400, detail: malformed.description)
        }
    }
}

extension MessagingError {
    init(_ problem: Problem, from address: String) {
        if case .string(let code)? = problem.extensions["code"] {
            let mayHaveHappened = problem.extensions["mayHaveHappened"] == .bool(true)
            self.init(Code(rawValue: code), problem.detail ?? "", mayHaveHappened: mayHaveHappened)
        } else {
            self.init(
                problem.status > 501 ? .unavailable : .invalid,
                "the broker at \(address): \(problem.detail ?? problem.title)",
                mayHaveHappened: [502, 504].contains(problem.status), cause: problem)
        }
    }
}
