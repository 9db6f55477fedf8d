import ApusPrimitives
import ApusResilience
import Logging
import NIOCore
import TestSupport

@testable import ApusRPC

/// A server of frames on a port of its own, for one test.
struct FrameBench: Sendable {
    static let double = RPCMethod<Int, Int>("Test.Double")
    /// Responds with the requested number of bytes.
    static let fill = RPCMethod<Int, [UInt8]>("Test.Fill")
    /// These two wait until `gate` opens; the second reads nothing meanwhile.
    static let wait = RPCMethod<Int, Int>("Test.Wait")
    static let sum = RPCStreamingMethod<Int, Int>("Test.Sum", streaming: .input)

    let gate = Signal<Void>()
    let waiting = Locked(0)
    private(set) var port = 0

    static func run(
        changing: (inout FrameSettings) -> Void = { _ in }, adding: (inout RPCService) -> Void = { _ in },
        _ body: (FrameBench, FrameClient) async throws -> Void
    ) async throws {
        var (bench, settings) = (FrameBench(), FrameSettings())
        changing(&settings)
        var service = bench.service
        adding(&service)
        let silent = Logger(label: "silent") { _ in SwiftLogNoOpLogHandler() }
        let (server, port) = (FrameServer([service], settings: settings, logger: silent), Signal<Int>())
        async let _: Void = server.run(port: 0) { port.send($0.port!) }
        bench.port = try await port.value
        let client = FrameClient(host: "127.0.0.1", port: bench.port, settings: settings)
        try await body(bench, client)
        await client.close()
    }

    private var service: RPCService {
        RPCService("Test") { service in
            service.on(Self.double) { $0 &* 2 }
            service.on(Self.fill) { Array(repeating: 7, count: $0) }
            service.on(Self.wait) { number in
                try await pass()
                return number
            }
            service.on(Self.sum) { numbers, answer in
                try await pass()
                try await answer.send(try await numbers.reduce(0, &+))
            }
        }
    }

    private func pass() async throws {
        waiting.withLock { $0 += 1 }
        defer { waiting.withLock { $0 -= 1 } }
        try await gate.value
    }

    func untilWaiting(_ count: Int) async throws {
        try await eventually { waiting.withLock { $0 } == count }
    }

    static func call(_ number: UInt64, _ method: String, _ input: some Encodable) throws -> Frame {
        Frame(.call, number, FrameCallHead(method, on: .continuous).encoded(before: try FrameValue.encode(input)))
    }

    static func bytes(_ frames: [Frame]) -> [UInt8] {
        Array(buffer: frames.reduce(into: ByteBuffer(bytes: Frame.preface)) { $1.write(to: &$0) })
    }
}

extension RawConnection {
    /// Waits for the frame that ends a call.
    func end(of call: UInt64) async throws -> Frame {
        var found: Frame?
        try await eventually {
            var parser = FrameParser(maxBytes: .max, expectsPreface: false)
            parser.append(ByteBuffer(bytes: received))
            while case .frame(let frame) = try parser.next() {
                if frame.call == call, frame.kind == .result || frame.kind == .failure { found = frame }
            }
            return found != nil
        }
        return found!
    }
}
