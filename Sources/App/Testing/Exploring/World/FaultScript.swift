import ApusPrimitives
import CSimulation

/// Numbers the points of a run, and says which fault its plan has for each.
struct FaultScript {
    private(set) var hasHappened: Bool = false
    /// The lines for the parent, which needs them only of a run that passes.
    private(set) var points: String = ""
    /// Nil while no faults happen.
    private var plan: FaultPlan?
    private var occurrences: [String: Int] = [:]

    mutating func begin(_ plan: FaultPlan) {
        self = FaultScript(plan: plan)
        RunLog.origin = apus_sim_now()
    }

    var isRunning: Bool { plan != nil }

    mutating func stop() { plan = nil }

    /// Passes a point, and returns the fault that happens there.
    ///
    /// - Parameter name: describes the point in the same way in every run.
    mutating func fault(at name: String, among faults: [Fault]) -> Fault? {
        guard let plan else { return nil }
        let label: String = String(CRC32C.checksum(name.utf8) % 60_466_176, radix: 36)
        let point: FaultPlan.Point = FaultPlan.Point(label: label, occurrence: occurrences[label, default: 0] + 1)
        occurrences[label] = point.occurrence
        points += "\(RunRecord.Tag.point.rawValue)\t\(label)\t\(point.occurrence)\t"
        for fault in faults { points.append(fault.code) }
        let fault: Fault? = plan.injections.first { $0.point == point && faults.contains($0.fault) }?.fault
        points += fault == nil ? "\t\n" : "\t!\n"
        if fault != nil { hasHappened = true }
        return fault
    }
}
