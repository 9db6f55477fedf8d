import ApusPrimitives
import CoreMetrics
import Dispatch
import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#else
    import Darwin
#endif

/// Where a gateway writes a line of JSON for each request.
public enum AccessLog: Hashable, Sendable {
    case standardOutput
    /// Appends to a file. The file is created again if it has been renamed, so log rotation needs no signal.
    case file(String)
}

/// Writes lines in batches, off the event loops. If the disk does not keep up, lines are dropped and counted.
final class AccessLogWriter: Sendable {
    static let maxWaitingBytes = 4 << 20
    private static let batchTime = DispatchTimeInterval.milliseconds(50)

    private struct Batch {
        var bytes = ByteBuffer()
        var lines = 0
        var log = AccessLog.standardOutput
    }

    private let waiting = Locked(Batch())
    private let queue = DispatchQueue(label: "apus.gateway.access-log")
    private let dropped: Counter

    init(factory: any MetricsFactory) {
        dropped = Counter(label: "apus_gateway_access_log_dropped_total", dimensions: [], factory: factory)
    }

    static func check(_ log: AccessLog?) throws(GatewayError) {
        guard let log, case .file(let path) = log else { return }
        let file = descriptor(of: log)
        guard file >= 0 else { throw .invalid("accessLog: cannot open \(path): \(String(cString: strerror(errno)))") }
        close(file)
    }

    func append(_ line: ByteBuffer, to log: AccessLog) {
        let number: Int? = waiting.withLock { batch in
            guard batch.bytes.readableBytes < Self.maxWaitingBytes else { return nil }
            batch.bytes.writeImmutableBuffer(line)
            batch.lines += 1
            batch.log = log
            return batch.lines
        }
        if number == nil { dropped.increment() }
        if number == 1 { queue.asyncAfter(deadline: .now() + Self.batchTime) { self.writeBatch() } }
    }

    func flush(within limit: TimeAmount, on loop: any EventLoop) async {
        let written = Locked<EventLoopPromise<Void>?>(loop.makePromise())
        let future = written.withLock { $0?.futureResult }
        let finish: @Sendable () -> Void = { written.withLock { $0.take() }?.succeed() }
        let timeout = loop.scheduleTask(in: limit, finish)
        queue.async {
            self.writeBatch()
            finish()
        }
        try? await future?.get()
        timeout.cancel()
    }

    private static func descriptor(of log: AccessLog) -> Int32 {
        guard case .file(let path) = log else { return fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0) }
        return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o640)
    }

    private func writeBatch() {
        var batch = waiting.withLock { exchange(&$0, with: Batch()) }
        guard batch.lines > 0 else { return }
        let file = Self.descriptor(of: batch.log)
        guard file >= 0 else { return dropped.increment(by: batch.lines) }
        defer { close(file) }
        while batch.bytes.readableBytes > 0 {
            let count = batch.bytes.withUnsafeReadableBytes { write(file, $0.baseAddress, $0.count) }
            guard count > 0 || errno == EINTR else { return dropped.increment(by: batch.lines) }
            batch.bytes.moveReaderIndex(forwardBy: max(0, count))
        }
    }
}
