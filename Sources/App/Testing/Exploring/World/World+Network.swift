import ApusChannels
import ApusPrimitives
import CSimulation
import Foundation
import HTTPTypes
import NIOCore

extension World: SimulatedListener, SimulatedNetwork {
    /// A request and its response, each of which can meet a fault.
    struct Exchange<Reply: Sendable>: Sendable {
        /// The caller's action, such as "calls Seats.Hold".
        let action: String
        var isRepeatable: Bool
        /// Whether the timeline shows it even without a fault.
        var isNotable: Bool = true
        /// Whether it goes to the fake of an outside system.
        var isOutside: Bool = false
        /// The values that the timeline shows, besides those of the `CallSite`.
        var details: [String] = []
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
        let isClient: Bool = current === self.host
        let fake: RPCService? = options.fakes.compactMap(\.service).last { service in
            !isClient && service.signatures.contains { $0.name == method.name }
        }
        let server: FrameServer = fake.map { FrameServer([$0]) } ?? host.frames
        let exchange: Exchange<ByteBuffer> = Exchange(
            action: "\(verb) \(method.name)", isRepeatable: method.effect != .other
        ) { [self] in
            do {
                let output: ByteBuffer = try await serve(server)
                if isClient { clientStatuses.append(200) }
                return output
            } catch let problem as Problem {
                if isClient { clientStatuses.append(problem.status) }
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
        let name: String = "\(request.method) /\(Self.withoutIDs(request.path))"
        let isClient: Bool = current === self.host
        let key: String? = request.headers.first { $0.name.lowercased() == "idempotency-key" }?.value
        let exchange: Exchange<TestResponse> = Exchange(
            action: "sends \(name)", isRepeatable: request.isRepeatable,
            details: [Self.text(of: request.target, key: key, body: request.body ?? [])]
        ) { [self, head] in
            let body: RequestBody = RequestBody(buffer: ByteBuffer(bytes: request.body ?? []))
            let response: TestResponse = try await TestResponse(host.respond(Request(head: head, body: body), channel))
            if isClient { clientStatuses.append(response.status) }
            if response.status != 401, response.status != 403 { noteRoute(of: request) }
            if response.status >= 400, !Task.isCancelled {
                RunLog.note(
                    "\(name) fails with \(response.problem?.summary ?? "\(response.status)")")
            }
            return response
        }
        return try await transmit(exchange, to: callee)
    }

    /// Makes an attempt of `app.http` that a fake handles.
    func sendOutside(_ request: OutboundRequest, _ serve: @escaping @Sendable () async throws -> OutboundResponse)
        async throws -> OutboundResponse
    {
        // The parts of a URL are the scheme, the host and the path.
        let parts: [Substring] = request.url.prefix { $0 != "?" }.split(separator: "/", maxSplits: 2)
        let name: String = "\(request.method) \(parts[1])/\(Self.withoutIDs(parts.dropFirst(2).joined()))"
        let text: String = Self.text(of: request.url, key: request.headers["idempotency-key"], body: request.body)
        let response: OutboundResponse = try await callOutside(name, details: [text], serve)
        guard request.isStreamed, (200..<300).contains(response.status), current !== host else { return response }
        // The caller may have acted on the first part of a stream when its connection breaks.
        let fault: Fault? = pass(
            "reads the body of \(name)", in: current, among: [.lostResponse], at: CallSite.current ?? CallSite())
        finish(fault, in: current)
        guard fault == .lostResponse else { return response }
        let half: [UInt8] = Array(response.body.prefix(response.body.count / 2))
        return OutboundResponse(
            status: response.status, headers: response.headers, chunks: [.bytes(half), .disconnect])
    }

    /// Runs the work of a fake behind the network, unless the test itself calls it.
    ///
    /// - Throws: as `transmit`.
    func callOutside<Reply: Sendable>(
        _ name: String, details: [String] = [], _ serve: @escaping @Sendable () async throws -> Reply
    ) async throws -> Reply {
        guard current !== host else { return try await serve() }
        let exchange: Exchange<Reply> = Exchange(
            action: "calls \(name)", isRepeatable: false, isOutside: true, details: details
        ) {
            do {
                // An outside system does not stop when its caller gives up.
                let reply: Reply = try await Task { try await serve() }.value
                RunLog.note("the fake has handled \(name)", details: [CallSite.text(of: reply)])
                return reply
            } catch {
                RunLog.note("\(name) fails with \(error)")
                throw error
            }
        }
        return try await transmit(exchange, to: host)
    }

    /// Returns a path as the name of a point. IDs change with the random numbers, and would make each run's points different.
    static func withoutIDs(_ path: String) -> String {
        path.prefix { $0 != "?" }.split(separator: "/").map { $0.contains(where: \.isNumber) ? "*" : $0 }
            .joined(separator: "/")
    }

    private static func text(of target: String, key: String?, body: [UInt8]) -> String {
        target + (key.map { ", Idempotency-Key \($0)" } ?? "") + (body.isEmpty ? "" : ", \(CallSite.text(body: body))")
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
        if caller !== host, callee !== host || exchange.isOutside { possible.append(.pauseBefore) }
        if exchange.isOutside { possible += [.slowResponse, .pauseAfter] }
        var site: CallSite = CallSite.current ?? CallSite()
        site.details += exchange.details
        let fault: Fault? = pass(exchange.action, in: caller, among: possible, at: site, isNotable: exchange.isNotable)
        if fault == .crashBefore { crash(caller) }
        // A paused or crashed caller stops here.
        if fault != nil { await Task.yield() }
        let request: CInt = apus_sim_request()
        let reply: Signal<Reply> = Signal()
        let handler: Locked<Task<Void, Never>?> = Locked(nil)
        background("a message: \(caller.name) \(exchange.action)") { [self] in
            apus_sim_set_request(request)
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
        finish(fault, in: caller)
        if fault == .calleeCrashAfter { crash(callee) }
        if fault == .crashAfter { crash(caller) }
        if fault == .lostResponse || fault == .calleeCrashAfter { result = .failure(Self.reset) }
        try? await Task.sleep(for: Self.latency + (fault == .delayedResponse ? options.delay : .zero))
        if fault == .slowResponse { try? await Task.sleep(for: Self.slowDelay) }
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
