import CSimulation

extension World: PartSimulator {
    /// A read that is repeated more often is a poll, which would get most faults.
    static let maxOfferedReads: Int = 8
    /// Longer than the second after which a client retries, and well within the timeout of a call.
    static let slowDelay: Duration = .seconds(2)

    /// Passes a point, shows it in the timeline, and applies what its fault does to the process before the action.
    ///
    /// - Parameters:
    ///   - action: what the process does, in the same words in every run.
    ///   - isNotable: whether the timeline shows it even without a fault.
    ///   - maxOffered: as for `FaultScript.fault`.
    func pass(
        _ action: String, in process: SimulatedProcess, among possible: [Fault], at site: CallSite,
        isNotable: Bool = true, maxOffered: Int = .max
    ) -> Fault? {
        let all: [Fault] = timeToMidnight == nil ? possible : possible + [.midnight]
        guard let fault = faults.fault(at: "\(process.role) \(action)", among: all, maxOffered: maxOffered) else {
            if isNotable { RunLog.note("\(name(of: process)) \(action)", details: site.details, frames: site.frames) }
            return nil
        }
        RunLog.note("\(process.name) \(action): \(fault)", as: .fault, details: site.details, frames: site.frames)
        apply(fault, to: process)
        return fault
    }

    /// Applies what the fault of a point does after the action.
    func finish(_ fault: Fault?, in process: SimulatedProcess) {
        if fault != nil { passMidnight() }
        if fault == .pauseAfter { pause(process, isLong: true) }
        if fault == .slowResponse {
            background("a slow response") { try? await Task.sleep(for: Self.slowDelay + Self.shortDelay) }
        }
    }

    /// Holds up the task that has met a fault. Otherwise one on an actor would go on while its process is paused.
    func waitOut(_ fault: Fault?) async {
        if fault == .slowResponse { try? await Task.sleep(for: Self.slowDelay) }
        if fault == .pauseBefore || fault == .pauseAfter { await Task.yield() }
    }

    func name(of process: SimulatedProcess) -> String { process === host && isChecking ? "the check" : process.name }

    func request(for subject: String) -> CInt {
        let number: CInt = requests[subject] ?? CInt(requests.count + 1)
        requests[subject] = number
        return number
    }

    /// Runs `body` as work on a subject. So do the tasks and the calls that it starts.
    func working<Value>(for subject: String?, _ body: () async throws -> Value) async rethrows -> Value {
        let outer: CInt = apus_sim_request()
        if let subject { apus_sim_set_request(request(for: subject)) }
        defer { apus_sim_set_request(outer) }
        return try await body()
    }

    func declare(_ part: String) { parts[part] = parts[part] ?? false }

    func declare(_ rate: RunRate, of kind: String, in component: String) { rates[component, default: [:]][kind] = rate }

    func run<Value>(_ part: String, as role: PartRole, for subject: String?, _ body: () async throws -> Value)
        async throws -> Value
    {
        parts[part] = true
        hasWorked = true
        var possible: [Fault] = []
        switch role {
        case .handler: return try await working(for: subject, body)
        case .work: break
        case .cancellableStep(let hasCompensation):
            possible = hasCompensation ? [.cancelledBeforeStep, .cancelledDuringStep] : [.cancelledBeforeStep]
        }
        return try await working(for: subject) { [possible] in
            let fault: Fault? = pass(
                "runs \(part)", in: current, among: possible, at: CallSite(details: [subject ?? ""]))
            finish(fault, in: current)
            guard fault == .cancelledBeforeStep || fault == .cancelledDuringStep else { return try await body() }
            if fault == .cancelledDuringStep { _ = try await body() }
            hasCancelledSaga = true
            // The attempt is saved as begun, so a real coordinator would compensate this step too.
            throw SagaAbort("the exploration has cancelled the saga", isFinal: false)
        }
    }

    /// Fails the run if its scenario has given the faults nothing to act on.
    func checkScenarioHasEffect() {
        guard clientStatuses.allSatisfy({ [401, 403, 404].contains($0) }) else { return }
        if let status = clientStatuses.first {
            RunLog.fail("The scenario tests nothing: all its calls are rejected, the first with \(status).")
        }
        if !hasWorked { RunLog.fail("The scenario tests nothing: it reaches no handler and no job.") }
    }
}
