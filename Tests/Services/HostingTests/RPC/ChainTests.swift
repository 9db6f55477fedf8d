import ApusObservability
import ApusPrimitives
import ApusRPC
import ApusResilience
import TestSupport
import Testing

/// A caller, then three services that call each other by REST, gRPC and frames.
@Suite(.timeLimit(.minutes(2))) struct ChainTests {
    private static let work = RPCMethod<Int, Int>("Chain.Work", .safe)

    @Test(
        arguments: [[RPCWire.rest, .grpc, .frames], [.frames, .rest, .grpc], [.grpc, .frames, .rest]], [false, true])
    func `all stop within 50 ms of virtual time when the first caller gives up`(wires: [RPCWire], byDeadline: Bool)
        async throws
    {
        for inProcess in [false, true] {
            try await Fleet.run { try await run($0, wires, byDeadline: byDeadline, inProcess: inProcess) }
        }
    }

    @Test func `a disconnected service is cancelled before an earlier client that may still read`() async throws {
        let (latch, stopped) = (Latch(), Locked<[Int]>([]))
        let service = RPCService("Chain") { service in
            service.on(RPCMethod<Int, Int>("Chain.Wait", rest: "GET /{number}")) { number in
                defer { stopped.withLock { $0.append(number) } }
                try await latch.wait()
                return number
            }
        }
        try await HostBench.run(rpc: [service]) { bench in
            let (client, other) = (try await bench.connect(), try await bench.connect())
            try await client.send(HostBench.text("GET", "/1"))
            try await other.send(HostBench.text("GET", "/2", headers: "apus-timeout-ms: 9000\r\n"))
            try await eventually { latch.arrived == 2 }
            await client.close()
            await other.close()
            try await eventually { stopped.withLock { $0.count } == 2 }
            #expect(stopped.withLock { $0 } == [2, 1])
        }
    }

    private func run(_ fleet: Fleet, _ wires: [RPCWire], byDeadline: Bool, inProcess: Bool) async throws {
        let (time, trace, timeout) = (ManualTime(), TraceContext.root(), Duration.seconds(600))
        let (begun, stopped) = (Locked<[Bool]>([]), Locked<[MonotonicTime]>([]))
        // The gRPC client reads deadlines by the machine's clock.
        time.advance(by: TimeSource.continuous.now() - .zero)
        let client = fleet.client(inProcess: inProcess)
        for link in 0..<3 {
            let service = RPCService("Chain") { service in
                service.on(Self.work) { number in
                    let left = Deadline.current?.remaining(at: TimeSource.continuous.now())
                    let hasContext =
                        TraceContext.current?.traceID == trace.traceID && RequestPriority.current == .critical
                        && left.map { $0 <= timeout } == true
                    begun.withLock { $0.append(hasContext) }
                    defer { stopped.withLock { $0.append(time.now) } }
                    while link == 2 { try await time.source.sleep(for: .milliseconds(10)) }
                    return try await client.call(Self.work, number, of: "link\(link + 1)", by: wires[link + 1])
                }
            }
            try await fleet.start("link\(link)", service)
        }
        let first = fleet.client(inProcess: false, time: time.source)
        let call = TraceContext.$current.withValue(trace) {
            RequestPriority.$current.withValue(.critical) {
                Task {
                    try await Deadline(after: timeout, from: time.now).run(on: time.source) {
                        try await first.call(Self.work, 1, of: "link0", by: wires[0])
                    }
                }
            }
        }
        try await eventually { begun.withLock { $0.count } == 3 }
        #expect(stopped.withLock { $0.isEmpty })
        if byDeadline { time.advance(by: timeout) } else { call.cancel() }
        let gaveUp = time.now
        time.advance(by: .milliseconds(50))
        await #expect(throws: (any Error).self) { try await call.value }
        // The clock is now stopped and the hosts' timeouts are long, so only the caller giving up can stop them.
        try await eventually { stopped.withLock { $0.count } == 3 }
        #expect(stopped.withLock { $0 }.allSatisfy { $0 - gaveUp <= .milliseconds(50) })
        #expect(begun.withLock { $0 } == [true, true, true])
    }
}
