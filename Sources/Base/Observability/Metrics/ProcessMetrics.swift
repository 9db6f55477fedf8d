import Foundation

/// The standard process metrics of Prometheus. A value that the system does not provide is left out.
struct ProcessMetrics: Sendable {
    private let startTimeSeconds: Double?

    init() {
        startTimeSeconds = Self.startTime()
    }

    func write(isOpenMetrics: Bool, to text: inout String) {
        for case (let name, let help, let value?) in readings() {
            text += MetricName.header(name, Self.kind(of: name), help: help, isOpenMetrics: isOpenMetrics)
            text += "\(name) \(MetricName.number(value))\n"
        }
    }

    func records(of origin: TelemetryOrigin, at now: Int64) -> [MetricRecord] {
        readings().compactMap { name, help, value in
            value.map {
                MetricRecord(
                    origin: origin, name: name, help: help,
                    value: Self.kind(of: name) == .counter ? .counter($0) : .gauge($0),
                    startUnixNanoseconds: Int64((startTimeSeconds ?? 0) * 1e9), unixNanoseconds: now)
            }
        }
    }

    private static func kind(of name: String) -> MetricKind { name.hasSuffix("_total") ? .counter : .gauge }

    private func readings() -> [(name: String, help: String, value: Double?)] {
        let memory = Self.memory()
        return [
            ("process_cpu_seconds_total", "User and system CPU time spent in seconds.", Self.cpuSeconds()),
            ("process_max_fds", "Maximum number of open file descriptors.", Self.maxOpenFiles()),
            ("process_open_fds", "Number of open file descriptors.", Self.openFiles()),
            ("process_resident_memory_bytes", "Resident memory size in bytes.", memory?.resident),
            (
                "process_start_time_seconds", "Start time of the process since the Unix epoch in seconds.",
                startTimeSeconds
            ),
            ("process_virtual_memory_bytes", "Virtual memory size in bytes.", memory?.virtual),
        ]
    }

    static func cpuSeconds() -> Double? {
        var time = timespec()
        guard clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time) == 0 else { return nil }
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }

    /// Excludes the descriptor that the counting itself opens.
    static func openFiles() -> Double? {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: descriptorDirectory) else { return nil }
        return Double(max(0, names.count - 1))
    }

    static func maxOpenFiles() -> Double? {
        let limit = sysconf(Int32(_SC_OPEN_MAX))
        return limit < 0 ? nil : Double(limit)
    }

    #if os(Linux)
        private static let descriptorDirectory: String = "/proc/self/fd"

        static func memory() -> (virtual: Double, resident: Double)? {
            guard let fields = read("/proc/self/statm")?.split(separator: " "), fields.count >= 2,
                let virtual = Double(fields[0]), let resident = Double(fields[1])
            else { return nil }
            let page = Double(sysconf(Int32(_SC_PAGESIZE)))
            return (virtual * page, resident * page)
        }

        /// Field 22 of `stat` counts clock ticks since the machine started (proc(5)).
        private static func startTime() -> Double? {
            guard let stat = read("/proc/self/stat"), let name = stat.lastIndex(of: ")"),
                let machine = read("/proc/stat")?.split(separator: "\n").first(where: { $0.hasPrefix("btime ") }),
                let booted = Double(machine.dropFirst(6))
            else { return nil }
            let fields = stat[stat.index(after: name)...].split(separator: " ")
            guard fields.count > 19, let ticks = Double(fields[19]) else { return nil }
            return booted + ticks / Double(sysconf(Int32(_SC_CLK_TCK)))
        }

        private static func read(_ path: String) -> String? {
            guard let file = fopen(path, "r") else { return nil }
            defer { fclose(file) }
            var bytes: [UInt8] = []
            var chunk = [UInt8](repeating: 0, count: 4096)
            while true {
                let count = fread(&chunk, 1, chunk.count, file)
                if count == 0 { break }
                bytes += chunk[..<count]
            }
            return String(decoding: bytes, as: UTF8.self)
        }
    #else
        private static let descriptorDirectory: String = "/dev/fd"

        static func memory() -> (virtual: Double, resident: Double)? {
            information().map { (Double($0.ptinfo.pti_virtual_size), Double($0.ptinfo.pti_resident_size)) }
        }

        private static func startTime() -> Double? {
            information().map { Double($0.pbsd.pbi_start_tvsec) + Double($0.pbsd.pbi_start_tvusec) / 1e6 }
        }

        private static func information() -> proc_taskallinfo? {
            var information = proc_taskallinfo()
            let size = Int32(MemoryLayout.size(ofValue: information))
            return proc_pidinfo(getpid(), PROC_PIDTASKALLINFO, 0, &information, size) == size ? information : nil
        }
    #endif
}
