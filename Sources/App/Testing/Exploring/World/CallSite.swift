import CSimulation
import Dispatch

/// The details that a timeline shows for a call or a statement, besides its name.
struct CallSite: Sendable {
    /// The call that the current task makes. Its attempts run in tasks of their own, whose stacks do not show the application.
    @TaskLocal static var current: CallSite?

    var isCompensation: Bool = false
    var frames: [UInt64] = []
    /// The lines with its users and values.
    var details: [String] = []
}

extension CallSite {
    init(user: String?, key: String? = nil, input: Any) {
        let parts: [String] = [user.map { "as \($0)" } ?? "", key.map { "key \($0)" } ?? "", Self.text(of: input)]
        self.init(details: [parts.filter { !$0.isEmpty }.joined(separator: ", ")])
    }

    static func text(of value: Any) -> String {
        if value is NoContent || value is Void { return "" }
        if let call = value as? any StepCall { return text(of: call.stepInput) }
        if let response = value as? OutboundResponse { return "\(response.status) \(text(body: response.body))" }
        if let response = value as? TestResponse { return "\(response.status) \(text(body: response.body))" }
        if let value = value as? any Encodable, let json = try? JSONCoding.encode(value) { return text(body: json) }
        return "\(value)"
    }

    static func text(body: [UInt8]) -> String { String(decoding: body.prefix(RunLog.maxDetailLength), as: UTF8.self) }
}

private protocol StepCall {
    var branch: BranchCall { get }
    var stepInput: Any { get }
}

extension StepMethod.Call: StepCall {
    fileprivate var stepInput: Any { input }
}

extension World {
    func calling<Output>(with input: some Sendable, _ call: () async throws -> Output) async throws -> Output {
        var key: String?
        if case .key(let routed)? = PartitionRoute.current {
            key = routed
            keys.insert(routed)
        }
        var site: CallSite = CallSite(user: Caller.current.subject, key: key, input: input)
        site.isCompensation = (input as? any StepCall).map { $0.branch.operation.undoes } ?? false
        let task: UInt = apus_sim_task_address()
        // The asynchronous calls of a task can be read only while it is suspended.
        site.frames = await withUnsafeContinuation { (waiter: UnsafeContinuation<[UInt64], Never>) in
            DispatchQueue.global().async { waiter.resume(returning: RunLog.frames(awaitedBy: task)) }
        }
        return try await CallSite.$current.withValue(site) { try await call() }
    }
}
