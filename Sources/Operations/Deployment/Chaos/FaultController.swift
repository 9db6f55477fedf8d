import ApusPrimitives
import Foundation

final class FaultController: Sendable {
    private struct Lease {
        let number: Int
        let view: ActiveFault
        let child: ChildProcess

        var isInForce: Bool { !view.fault.endsWithProcess || child.isRunning }

        func excludes(_ fault: ChaosFault) -> Bool {
            isInForce
                && ((fault == .pause && view.fault == .pause) || fault.slots.contains(where: view.fault.slots.contains))
        }
    }

    private struct State {
        var files: [String: FaultFile] = [:]
        var leases: [Lease] = []
        var lastNumber = 0

        mutating func end(_ number: Int) {
            let ending = leases.filter { $0.number == number }
            leases.removeAll { $0.number == number }
            for lease in ending where lease.isInForce {
                if lease.view.fault == .pause { lease.child.signal(SIGCONT) }
                for slot in lease.view.fault.slots { files[lease.view.instance]?.end(slot) }
            }
        }
    }

    private let folder: String
    /// The path of the library to preload; nil if chaos is not allowed.
    private let library: String?
    private let state = Locked(State())

    init(folder: String, library: String?) {
        (self.folder, self.library) = (folder, library)
    }

    var active: [ActiveFault] { state.withLock { $0.leases.filter(\.isInForce).map(\.view) } }

    /// Adds the preloaded library and the instance's fault file to the command's environment.
    func equip(_ command: ProcessCommand, of instance: String) throws -> ProcessCommand {
        guard let library else { return command }
        var command = command
        command.environment[FaultFile.variable] = try state.withLock { state in
            let file = try state.files[instance] ?? FaultFile(creating: "\(folder)/\(instance)")
            state.files[instance] = file
            return file.path
        }
        command.environment["LD_PRELOAD"] = library + (command.environment["LD_PRELOAD"].map { ":\($0)" } ?? "")
        return command
    }

    /// - Returns: the number to pass to `end`.
    func begin(
        _ fault: ChaosFault, on targets: [(name: String, child: ChildProcess?)], for duration: Duration, seed: UInt64
    )
        throws -> Int
    {
        guard library != nil else {
            throw DeploymentError(.permissionDenied, "this supervisor does not allow chaos; start it with --chaos")
        }
        if let reason = fault.validationError { throw DeploymentError(.invalid, reason) }
        guard duration > .zero, duration <= ChaosFault.maxDuration else {
            throw DeploymentError(.invalid, "a fault must last more than 0 and at most \(ChaosFault.maxDuration.text)")
        }
        let children = try targets.map { try Self.child($0.child, of: $0.name, for: fault) }
        return try state.withLock { state in
            try Self.checkRoom(for: fault, on: targets.map(\.name), beside: state.leases)
            state.lastNumber += 1
            do {
                for (name, child) in zip(targets.map(\.name), children) {
                    let view = ActiveFault(fault: fault, instance: name, until: .now + duration.seconds)
                    state.leases.append(Lease(number: state.lastNumber, view: view, child: child))
                    if fault.slots.isEmpty { child.signal(fault == .kill ? SIGKILL : SIGSTOP) }
                    let detail = fault.endsWithProcess ? Int64(child.id) : Int64(bitPattern: seed)
                    for slot in fault.slots {
                        try state.files[name]?.begin(slot, amount: fault.amount, detail: detail, for: duration)
                    }
                }
            } catch {
                state.end(state.lastNumber)
                throw error
            }
            return state.lastNumber
        }
    }

    func end(_ number: Int) { state.withLock { $0.end(number) } }

    private static func child(_ child: ChildProcess?, of name: String, for fault: ChaosFault) throws -> ChildProcess {
        guard let child, child.isRunning else { throw DeploymentError(.refused, "\(name) has no process now") }
        guard fault.slots.isEmpty || child.hasLoaded(FaultFile.libraryName) else {
            throw DeploymentError(
                .invalid,
                "\(name) has not loaded \(FaultFile.libraryName): it is linked statically, or has dropped LD_PRELOAD; "
                    + "it can only be killed and paused")
        }
        return child
    }

    private static func checkRoom(for fault: ChaosFault, on names: [String], beside leases: [Lease]) throws {
        if let other = leases.first(where: { names.contains($0.view.instance) && $0.excludes(fault) }) {
            throw DeploymentError(.refused, "\(other.view.instance) has such a fault already: \(other.view.fault)")
        }
        // Other loads count in full, because they may not have reached their size yet.
        let others = leases.filter { $0.isInForce && $0.view.fault.slots == fault.slots }.map {
            Int($0.view.fault.amount)
        }
        if case .cpu(let threads) = fault {
            let (wanted, room) = (others.reduce(threads * names.count, +), ChaosFault.maxThreads)
            if wanted > room { throw DeploymentError(.refused, "loads of \(wanted) threads in all exceed \(room)") }
        }
        guard case .memory(let bytes) = fault else { return }
        let (wanted, room) = (others.reduce(bytes * names.count, +), availableBytes / 2)
        guard wanted <= room else {
            throw DeploymentError(
                .refused, "loads of \(wanted >> 20) MiB in all exceed half of the available memory, \(room >> 20) MiB")
        }
    }

    /// The memory available on the machine, within the limit of the container.
    private static var availableBytes: Int {
        #if os(Linux)
            func number(in path: String, _ pattern: Regex<(Substring, Substring)>) -> Int? {
                let bytes = (try? FileHandle(forReadingAtPath: path)?.readToEnd()) ?? Data()
                return String(decoding: bytes, as: UTF8.self).firstMatch(of: pattern).flatMap { Int($0.1) }
            }
            let machine = (number(in: "/proc/meminfo", /MemAvailable: +(\d+) kB/) ?? 0) << 10
            guard let limit = number(in: "/sys/fs/cgroup/memory.max", /(\d+)/) else { return machine }
            return min(machine, max(0, limit - (number(in: "/sys/fs/cgroup/memory.current", /(\d+)/) ?? 0)))
        #else
            // Memory loads need the preloaded library, which only Linux has.
            return 0
        #endif
    }
}

extension LocalSupervisor {
    /// `body` must return after `duration`, because a pause does not expire on its own.
    func withFault(
        _ fault: ChaosFault, on instances: [String], for duration: Duration, seed: UInt64,
        _ body: () async throws -> Void
    )
        async throws
    {
        let names = try Set(instances).sorted().map { name in
            try state.withLock { try $0.machine.id(of: name).description }
        }
        let lease = try faultController.begin(fault, on: names.map { ($0, child($0)) }, for: duration, seed: seed)
        defer { faultController.end(lease) }
        try await body()
    }
}
