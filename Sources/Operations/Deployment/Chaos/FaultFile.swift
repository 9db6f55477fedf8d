import ApusPrimitives
import Foundation

/// The file from which an instance's processes read their faults: `struct apus_fault_file` in `ApusFaults.h`.
struct FaultFile {
    /// `enum apus_fault_kind`.
    enum Slot: Int, CaseIterable {
        case cutIn, cutOut, delay, loss, diskFull, diskSlow, clock, memory, cpu
    }

    static let libraryName = "libApusFaults.so"
    static let variable = "APUS_FAULT_FILE"
    private static let version: Int64 = 1
    private static let headerWords = 2
    private static let slotWords = 3

    let path: String

    /// Finds the library beside this program, as in a build, or where the package installs it.
    static func library() throws(DeploymentError) -> String {
        #if os(Linux)
            let folder = URL(filePath: ProcessCommand.ownProgram).deletingLastPathComponent()
            let paths = [folder, folder.deletingLastPathComponent().appending(path: "lib/apus")].map(\.path)
            guard
                let path = paths.map({ "\($0)/\(libraryName)" }).first(where: FileManager.default.isReadableFile)
            else {
                throw DeploymentError(
                    .failed,
                    "chaos needs \(libraryName) in \(paths.joined(separator: " or ")); build it with `swift build --product ApusFaults`"
                )
            }
            guard !path.contains(where: { $0 == " " || $0 == ":" }) else {
                throw DeploymentError(.failed, "\(path) cannot be preloaded, because its path has a blank or a colon")
            }
            return path
        #else
            throw DeploymentError(.failed, "chaos works only on Linux; start without --chaos")
        #endif
    }

    /// Creates a file without faults, replacing any existing one.
    init(creating path: String) throws {
        self.path = path
        try FileManager.default.createDirectory(
            at: URL(filePath: path).deletingLastPathComponent(), withIntermediateDirectories: true,
            attributes: [.posixPermissions: 0o700])
        unlink(path)
        try write(
            [Self.version, Int64(getpid())] + Array(repeating: 0, count: Self.slotWords * Slot.allCases.count), at: 0)
    }

    func begin(_ slot: Slot, amount: Int64, detail: Int64, for duration: Duration) throws(DeploymentError) {
        var now = timespec()
        clock_gettime(CLOCK_MONOTONIC, &now)
        // The end time is written last, because it activates the fault.
        try write([amount, detail], at: position(of: slot) + 1)
        try write([(Duration(now) + duration).nanoseconds], at: position(of: slot))
    }

    /// Errors are ignored, because the fault still expires at its end time.
    func end(_ slot: Slot) { try? write([0], at: position(of: slot)) }

    private func position(of slot: Slot) -> Int { Self.headerWords + Self.slotWords * slot.rawValue }

    private func write(_ words: [Int64], at position: Int) throws(DeploymentError) {
        let descriptor = open(path, O_WRONLY | O_CLOEXEC | (position == 0 ? O_CREAT : 0), 0o600)
        guard descriptor >= 0 else { throw .system("cannot write \(path)") }
        defer { close(descriptor) }
        guard pwrite(descriptor, words, 8 * words.count, off_t(8 * position)) == 8 * words.count else {
            throw .system("cannot write \(path)")
        }
    }
}

extension ChaosFault {
    /// The slots that the fault uses; empty for the faults that are signals.
    var slots: [FaultFile.Slot] {
        switch self {
        case .kill, .pause: []
        case .cut(let direction): direction == .both ? [.cutIn, .cutOut] : direction == .inbound ? [.cutIn] : [.cutOut]
        case .delay: [.delay]
        case .loss: [.loss]
        case .diskFull: [.diskFull]
        case .diskSlow: [.diskSlow]
        case .clock: [.clock]
        case .memory: [.memory]
        case .cpu: [.cpu]
        }
    }

    var amount: Int64 {
        switch self {
        case .kill, .pause, .cut, .diskFull: 0
        case .delay(let time), .diskSlow(let time), .clock(let time): time.nanoseconds
        case .loss(let share): Int64(share * 1e6)
        case .memory(let count), .cpu(let count): Int64(count)
        }
    }
}
