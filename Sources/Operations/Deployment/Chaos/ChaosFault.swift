package import Foundation

/// A fault that can be injected into an instance of a `LocalSupervisor`.
///
/// Network, disk and clock faults survive restarts of the instance, as a machine's would. Others end with its process.
package enum ChaosFault: Hashable, Codable, Sendable, CustomStringConvertible {
    package enum Direction: String, Hashable, Codable, Sendable {
        case both, inbound, outbound
    }

    /// SIGKILL, once.
    case kill
    /// SIGSTOP.
    case pause
    /// A partition: no bytes pass in this direction on the instance's TCP connections, old or new.
    case cut(Direction)
    /// Delays incoming TCP data by this much; up to a minute.
    case delay(Duration)
    /// Packet loss: this share of incoming TCP data, above 0 and at most 1, arrives only after retransmission timeouts.
    case loss(Double)
    /// Writes to files fail with `ENOSPC`.
    case diskFull
    /// Each file sync takes this much longer; up to a minute.
    case diskSlow(Duration)
    /// Shifts the wall clock by this much; up to ten years either way.
    case clock(Duration)
    /// Allocates this much extra memory in the process: up to 4 GiB, and half of the machine's available memory.
    case memory(bytes: Int)
    /// Runs this many busy threads in the process; up to 16 across all instances.
    case cpu(threads: Int)

    package static let maxDuration = Duration.seconds(3600)
    private static let maxDelay = Duration.seconds(60)
    private static let maxOffset = Duration.seconds(10 * 365 * 86_400)
    private static let maxBytes = 4 << 30
    static let maxThreads = 16

    package var description: String {
        switch self {
        case .kill: "kill"
        case .pause: "pause"
        case .cut(let direction): direction == .both ? "cut" : "\(direction) cut"
        case .delay(let time): "delay of \(time.text)"
        case .loss(let share): "loss of \(String(format: "%g", share * 100)) %"
        case .diskFull: "full disk"
        case .diskSlow(let time): "disk slower by \(time.text)"
        case .clock(let offset): "clock off by \(offset.text)"
        case .memory(let bytes): "\(bytes >> 20) MiB of memory"
        case .cpu(let threads): "CPU load of \(threads) thread\(threads == 1 ? "" : "s")"
        }
    }

    var validationError: String? {
        switch self {
        case .kill, .pause, .cut, .diskFull: nil
        case .delay(let time), .diskSlow(let time):
            time > .zero && time <= Self.maxDelay ? nil : "a delay must be above 0 and at most \(Self.maxDelay.text)"
        case .loss(let share): share > 0 && share <= 1 ? nil : "a loss must be above 0 and at most 100 %"
        case .clock(let offset):
            offset != .zero && (.zero - Self.maxOffset...Self.maxOffset).contains(offset)
                ? nil : "a clock offset must be non-zero and at most ten years"
        case .memory(let bytes): (1 << 20...Self.maxBytes).contains(bytes) ? nil : "a memory load must be 1MiB to 4GiB"
        case .cpu(let threads):
            (1...Self.maxThreads).contains(threads) ? nil : "a CPU load must have 1 to \(Self.maxThreads) threads"
        }
    }

    var endsWithProcess: Bool {
        switch self {
        case .kill, .pause, .memory, .cpu: true
        case .cut, .delay, .loss, .diskFull, .diskSlow, .clock: false
        }
    }
}

/// A fault that is currently injected.
package struct ActiveFault: Hashable, Codable, Sendable {
    package let fault: ChaosFault
    package let instance: String
    /// When it ends at the latest.
    package let until: Date
}
