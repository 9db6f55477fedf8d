import ApusObservability
import Foundation

extension ComponentContext {
    var crashLog: CrashLog? {
        guard environment.database == nil else { return CrashLog(database: database) }
        return dataDirectory.map { CrashLog(file: $0.appending(path: "\(instance.component)-crashes").path) }
    }

    /// Serves a step, and has the saga parked if its call keeps crashing this process, where the coordinator cannot see that.
    func serveCountingCrashes<Input>(
        _ step: StepMethod<Input>, _ handler: @escaping @Sendable (StepMethod<Input>.Call) async throws -> NoContent
    ) {
        let (crashes, name): (CrashLog?, String) = (crashLog, step.method.signature.name)
        serve(step.method) { call in
            // A coordinator in this process has a scope, and counts for itself.
            guard let crashes, CrashScope.current == nil else { return try await handler(call) }
            // A saga is claimed again for each retry.
            let past: CrashLog.History =
                call.branch.fencingToken > 1 ? await crashes.history(of: "\(call.branch)") : .init()
            if let reason = past.parkingReason {
                await crashes.forget("\(call.branch)")
                throw Problem.parked(reason)
            }
            let scope: CrashScope? = crashes.scope(isSuspect: past.isSuspect) { [branch = call.branch] in
                ("\(branch)", "the handler of \(name)")
            }
            return try await CrashScope.within(scope) { try await handler(call) }
        }
    }
}
