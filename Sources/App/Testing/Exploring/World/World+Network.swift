import ApusChannels
import ApusPrimitives
import CSimulation
import Foundation
import HTTPTypes
import NIOCore
import NIOEmbedded

extension World: SimulatedListener, SimulatedNetwork {
    /// A request and its response, each of which can meet a fault.
    struct Exchange<Reply: Sendable>: Sendable {
        /// What the caller does, such as "calls Seats.Hold".
        let action: String
        var isRepeatable: Bool
        /// Whether the timeline shows it even without a fault.
        var isNotable: Bool = true
        let serve: @Sendable () async throws -> Reply
    }

    private static let firstPort: Int = 10_000
    private static let latency: Duration = .microseconds(500)

    func open(_ host: SimulatedHost) -> Int {
        ports.append((current, host))
        return Self.firstPort + ports.count - 1
    }

    func close(port: Int) { ports[port - Self.firstPort] = nil }

    func call(
        _ method: RPCSignature, at port: Int, _ serve: @escaping @Sendable (FrameServer) async throws -> ByteBuffer
    ) async throws -> ByteBuffer {
        let (callee, host) = try await connect(to: port)
        let verb: String = CallSite.current?.isCompensation == true ? "undoes" : "calls"
        let exchange: Exchange<ByteBuffer> = Exchange(
            action: "\(verb) \(method.name)", isRepeatable: method.effect != .other
        ) {
            do {
                return try await serve(host.frames)
            } catch let problem as Problem {
                if !Task.isCancelled { RunLog.note("\(method.name) fails with \(problem.summary)") }
                throw problem
            }
        }
        return try await transmit(exchange, to: callee)
    }

    func send(_ request: ServiceRequest, to port: Int) async throws -> ServiceResponse {
        let instance: String = try await connect(to: port).host.id
        let response: TestResponse = try await exchange(request, at: port)
        return ServiceResponse(
            status: response.status, fields: response.headers.map { ($0.name.canonicalName, $0.value) },
            body: response.body, from: instance)
    }

    func exchange(_ request: ServiceRequest, at port: Int) async throws -> TestResponse {
        let (callee, host) = try await connect(to: port)
        guard let method = HTTPRequest.Method(request.method) else { throw Problem.badRequest("Invalid HTTP method.") }
        var head: HTTPRequest = HTTPRequest(
            method: method, scheme: "http", authority: "localhost", path: request.target)
        for (name, value) in request.headers {
            if let name = HTTPField.Name(name) { head.headerFields.append(HTTPField(name: name, value: value)) }
        }
        // IDs in a path change with the random numbers, and would make each run's points different.
        let route: String = request.path.prefix { $0 != "?" }.split(separator: "/")
            .map { $0.contains(where: \.isNumber) ? "*" : $0 }.joined(separator: "/")
        let name: String = "\(request.method) /\(route)"
        let exchange: Exchange<TestResponse> = Exchange(action: "sends \(name)", isRepeatable: request.isRepeatable) {
            [self, head] in
            let body: RequestBody = RequestBody(buffer: ByteBuffer(bytes: request.body ?? []))
            let response: TestResponse = try await TestResponse(host.respond(Request(head: head, body: body), channel))
            if response.status >= 400, !Task.isCancelled {
                RunLog.note(
                    "\(name) fails with \((try? response.decode(Problem.self))?.summary ?? "\(response.status)")")
            }
            return response
        }
        return try await transmit(exchange, to: callee)
    }

    /// Runs an exchange in the callee's process. A cancellation or a crash of the caller cancels a handler that has begun.
    ///
    /// - Throws: the error of the handler, `IOError` or `CancellationError`.
    func transmit<Reply>(_ exchange: Exchange<Reply>, to callee: SimulatedProcess) async throws -> Reply {
        let caller: SimulatedProcess = current
        polls.noteWork(of: apus_sim_task())
        await caller.stopIfCrashed()
        try Task.checkCancellation()
        var possible: [Fault] = [.lostRequest, .lostResponse, .reorderedRequest, .delayedRequest, .delayedResponse]
        if exchange.isRepeatable { possible.append(.duplicatedRequest) }
        if caller !== host { possible += [.crashBefore, .crashAfter, .pause] }
        if callee !== host { possible += [.calleeCrashBefore, .calleeCrashAfter] }
        let fault: Fault? = faults.fault(at: "\(caller.role) \(exchange.action)", among: possible)
        let frames: [UInt64] = CallSite.current?.frames ?? []
        if let fault {
            RunLog.note("\(caller.name) \(exchange.action): \(fault)", as: .fault, frames: frames)
            apply(fault, to: caller)
            if fault == .crashBefore { crash(caller) }
            // A paused or crashed caller stops here.
            await Task.yield()
        } else if exchange.isNotable {
            RunLog.note("\(caller.name) \(exchange.action)", frames: frames)
        }
        let reply: Signal<Reply> = Signal()
        let handler: Locked<Task<Void, Never>?> = Locked(nil)
        background("a message: \(caller.name) \(exchange.action)") { [self] in
            await carry(exchange, from: caller, to: callee, fault, handler: handler, reply: reply)
        }
        defer { handler.withLock { $0 }?.cancel() }
        return try await caller.watching {
            try await reply.value
        } onCrash: {
            handler.withLock { $0 }?.cancel()
        }
    }

    private func carry<Reply>(
        _ exchange: Exchange<Reply>, from caller: SimulatedProcess, to callee: SimulatedProcess, _ fault: Fault?,
        handler: Locked<Task<Void, Never>?>, reply: Signal<Reply>
    ) async {
        let delay: Duration =
            fault == .delayedRequest ? options.delay : fault == .reorderedRequest ? Self.shortDelay : .zero
        try? await Task.sleep(for: Self.latency + delay)
        if fault == .lostRequest { return reply.fail(Self.reset) }
        if delay > .zero { RunLog.note("the late request arrives: \(caller.name) \(exchange.action)") }
        if fault == .calleeCrashBefore { crash(callee) }
        var result: Result<Reply, any Error> = await deliver(exchange, to: callee, handler: handler)
        if fault == .calleeCrashAfter { crash(callee) }
        if fault == .crashAfter { crash(caller) }
        if fault == .lostResponse || fault == .calleeCrashAfter { result = .failure(Self.reset) }
        try? await Task.sleep(for: Self.latency + (fault == .delayedResponse ? options.delay : .zero))
        _ = reply.settle(result)
        guard fault == .duplicatedRequest else { return }
        try? await Task.sleep(for: .seconds(1))
        RunLog.note("the duplicate arrives: \(caller.name) \(exchange.action)")
        _ = await deliver(exchange, to: callee, handler: Locked(nil))
    }

    private func deliver<Reply>(
        _ exchange: Exchange<Reply>, to callee: SimulatedProcess, handler: Locked<Task<Void, Never>?>
    ) async -> Result<Reply, any Error> {
        guard callee.isAlive else { return .failure(Self.reset) }
        let done: Signal<Reply> = Signal()
        let task: Task<Void, Never> = callee.spawn {
            do { done.send(try await exchange.serve()) } catch { done.fail(error) }
        }
        handler.withLock { $0 = task }
        defer { version += 1 }
        return await callee.watching {
            do { return .success(try await done.value) } catch { return .failure(error) }
        } onCrash: {
            done.fail(Self.reset)
        }
    }

    private static var reset: IOError { IOError(errnoCode: ECONNRESET, reason: "the simulated connection") }

    private func connect(to port: Int) async throws -> (process: SimulatedProcess, host: SimulatedHost) {
        let index: Int = port - Self.firstPort
        if ports.indices.contains(index), let open = ports[index], open.process.isAlive { return open }
        try await Task.sleep(for: Self.latency)
        throw IOError(errnoCode: ECONNREFUSED, reason: "the simulated connection")
    }
}
