public import ApusGRPC
import ApusRPC
public import ApusTransactions
import Foundation
import HTTPTypes
public import Hummingbird

/// Helpers for a participant that is written in Swift.
extension BranchCall {
    /// Reads the call from a request to a `ServiceHost`, and maps the errors of `body` to the contract's statuses.
    ///
    /// - Parameter body: throws `SagaAbort` to reject the call (409), and `SagaWait` while it is in progress (425).
    /// - Throws: `Problem`: 409 or 425 as above; 409 if the barrier rejects the call; 400 if the request is not a call.
    public static func serve<Answer>(_ request: Request, _ body: (BranchCall) async throws -> Answer) async throws
        -> Answer
    {
        let token = HTTPField.Name(SagaContext.fencingTokenHeader).flatMap { request.headers[$0] }
        // Form encoding, which other coordinators use, writes a space as "+".
        let pairs = (request.uri.query ?? "").replacing("+", with: " ").split(separator: "&")
        do {
            return try await body(
                BranchCall(token: token) { field in
                    let start = field.rawValue + "="
                    return (
                        field.rawValue, pairs.filter { $0.hasPrefix(start) }.map { String($0.dropFirst(start.count)) }
                    )
                })
        } catch let abort as SagaAbort {
            throw Problem.conflict(abort.reason)
        } catch let wait as SagaWait {
            throw Problem(status: 425, title: "Too Early", detail: wait.reason).retrying(after: wait.pause)
        } catch let error as BarrierError {
            throw error.code == .invalidCall ? Problem.badRequest(error.message) : Problem.conflict(error.description)
        }
    }

    /// Like the HTTP overload, for a gRPC handler.
    ///
    /// - Throws: `GRPCError`: ABORTED, FAILED_PRECONDITION and INVALID_ARGUMENT in place of 409, 425 and 400.
    public static func serve<Answer>(
        _ call: GRPCServerCall, _ body: (BranchCall) async throws -> Answer
    ) async throws -> Answer {
        let metadata = call.head.metadata
        do {
            return try await body(
                BranchCall(token: metadata[SagaContext.fencingTokenHeader]) {
                    ($0.metadataName, metadata.texts(named: $0.metadataName))
                })
        } catch let abort as SagaAbort {
            throw GRPCError(.aborted, abort.reason)
        } catch let wait as SagaWait {
            var error = GRPCError(.failedPrecondition, wait.reason)
            error.retryPushback = max(wait.pause, .zero)
            throw error
        } catch let error as BarrierError {
            throw GRPCError(error.code == .invalidCall ? .invalidArgument : .aborted, error.description)
        }
    }

    /// - Parameter find: returns the name of a field in this protocol, and its values, still escaped.
    private init(token: String?, find: (CallField) -> (name: String, values: [String])) throws(BarrierError) {
        func text(of field: CallField) throws(BarrierError) -> String {
            let (name, values) = find(field)
            guard values.count == 1, let text = values[0].removingPercentEncoding else {
                throw BarrierError(.invalidCall, "\(name) must be given once, as percent-encoded UTF-8")
            }
            return text
        }
        guard let operation = SagaOperation(wireName: try text(of: .operation)) else {
            let known = SagaOperation.allCases.map(\.wireName).joined(separator: ", ")
            throw BarrierError(.invalidCall, "\(find(.operation).name) must be one of: \(known)")
        }
        guard let number = Int64(token ?? "0"), number >= 0 else {
            throw BarrierError(.invalidCall, "\(SagaContext.fencingTokenHeader) must be a whole number, 0 or more")
        }
        self.init(
            operation, transactionID: try text(of: .transactionID), branch: try text(of: .branch), fencingToken: number)
        try validate()
    }
}
