import ApusPrimitives
public import Distributed
import Foundation

struct ActorCall: Codable {
    struct Reply: Codable {
        /// The JSON of the result, or the JSON of the thrown error if `errorType` is set.
        var value = Data()
        var errorType: String?
    }

    static let method = RPCMethod<ActorCall, Reply>("apus.Actors.Call")

    let address: ActorAddress
    /// The mangled name of the method.
    let target: String
    let arguments: [Data]
}

/// The arguments of a distributed method: Swift's runtime records them at the caller, and reads them at the actor.
public struct ActorInvocation: DistributedTargetInvocationEncoder, DistributedTargetInvocationDecoder {
    public typealias SerializationRequirement = any Codable

    var arguments: ArraySlice<Data> = []

    public mutating func recordArgument<Value: Codable>(_ argument: RemoteCallArgument<Value>) throws {
        arguments.append(try ExactJSON.encode(argument.value))
    }

    /// - Throws: always. Generic calls are unsupported, because the host would have to instantiate whatever type
    ///   a remote caller names.
    public mutating func recordGenericSubstitution<Value>(_ type: Value.Type) throws {
        throw Problem.badRequest("Generic distributed actors and methods are not supported.")
    }

    public mutating func recordReturnType<Value: Codable>(_ type: Value.Type) throws {}
    public mutating func recordErrorType<Failure: Error>(_ type: Failure.Type) throws {}
    public mutating func doneRecording() throws {}

    var system: ServiceActorSystem?

    public mutating func decodeNextArgument<Value: Codable>() throws -> Value {
        let field = "arguments[\(arguments.startIndex)]"
        guard let text = arguments.popFirst() else { throw Problem.unprocessable("\(field) is missing.", field: field) }
        do {
            return try ExactJSON.decode(Value.self, from: text, userInfo: system?.userInfo ?? [:])
        } catch let problem as Problem {
            throw Problem.unprocessable("Invalid \(field): \(problem.detail ?? problem.title)", field: field)
        }
    }

    public mutating func decodeGenericSubstitutions() throws -> [any Any.Type] { [] }
    public mutating func decodeReturnType() throws -> (any Any.Type)? { nil }
    public mutating func decodeErrorType() throws -> (any Any.Type)? { nil }
}

/// Receives the result or the error of a distributed method from Swift's runtime, and stores it for `ActorHost`.
public struct ActorOutcome: DistributedTargetInvocationResultHandler, Sendable {
    public typealias SerializationRequirement = any Codable

    let result = Locked(Result<Data, any Error>.success(Data()))

    public func onReturn<Value: Codable>(value: Value) async throws {
        let text = try ExactJSON.encode(value)
        result.withLock { $0 = .success(text) }
    }

    public func onReturnVoid() async throws {}

    public func onThrow<Failure: Error>(error: Failure) async throws {
        result.withLock { $0 = .failure(error) }
    }
}
