import ApusPrimitives

/// The send queue of a stream. An event loop adds elements without blocking, and a task takes and sends them. While the
/// queue is empty, `add` first tries to send directly, through the optional `offer` closure.
///
/// `add` does not enforce the size limit, `limitBytes`. A producer must first call `room` to get the free space. If
/// there is none, the producer must wait for the `whenRoom` callback. Elements that the task has taken still use up
/// space until the task's next call of `take`.
final class StreamOutbox<Element: Sendable>: Sendable {
    private struct State {
        var elements: [Element] = []
        var bytes = 0
        /// The size of the elements that the last `take` returned, which the sending task may not have sent yet.
        var takenBytes = 0
        var end: Result<Void, any Error>?
        /// Whether earlier elements are still unsent. New ones must then be queued too, to keep their order.
        var isHeldBack = false
        /// Whether a producer found the queue full, and must be notified through `whenRoom` when there is room again.
        var owesRoom = false
        var taker: CheckedContinuation<[Element], any Error>?
        var waiter: CheckedContinuation<Void, Never>?

        mutating func take(_ continuation: CheckedContinuation<[Element], any Error>, _ limitBytes: Int) -> Taken {
            var taken = Taken()
            if !elements.isEmpty {
                taken.result = .success(elements)
                elements = []
            } else if let end {
                taken.result = end.map { [] }
            } else {
                isHeldBack = false
                taker = continuation
            }
            takenBytes = bytes
            bytes = 0
            guard takenBytes < limitBytes else { return taken }
            taken.owesRoom = owesRoom
            owesRoom = false
            taken.waiter = waiter.take()
            return taken
        }
    }

    private struct Taken {
        /// The value that `take` returns or throws; nil if it must wait for elements.
        var result: Result<[Element], any Error>?
        var owesRoom = false
        var waiter: CheckedContinuation<Void, Never>?
    }

    private struct Ended {
        var taker: CheckedContinuation<[Element], any Error>?
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Locked(State())
    private let limitBytes: Int
    private let whenRoom: @Sendable () -> Void
    private let offer: (@Sendable ([Element]) -> Bool)?

    /// - Parameters:
    ///   - offer: A fast path that `add` tries before queueing. It sends all the given elements and returns true, or
    ///     sends none and returns false. With an `offer`, only one thread may call `add`.
    ///   - whenRoom: Called on any thread when there is room again after `room` reported none.
    init(
        limitBytes: Int, offer: (@Sendable ([Element]) -> Bool)? = nil, whenRoom: @escaping @Sendable () -> Void
    ) {
        self.limitBytes = limitBytes
        self.offer = offer
        self.whenRoom = whenRoom
    }

    /// Returns how many more bytes fit in the queue. Pass `share` to apply a lower limit than `limitBytes`. If there is
    /// no room, `whenRoom` is called later, after the queue has drained.
    func room(_ share: Int = .max) -> Int {
        state.withLock { state in
            let room = min(share, limitBytes) - state.bytes - state.takenBytes
            if room <= 0 { state.owesRoom = true }
            return room
        }
    }

    func add(_ element: Element, bytes: Int) { add([element], bytes: bytes) }

    func add(_ elements: [Element], bytes: Int) {
        if let offer, state.withLock({ !$0.isHeldBack && $0.end == nil }), offer(elements) { return }
        keep(elements, bytes: bytes)
    }

    /// Queues elements, and treats the queue as full until they have been sent, whatever their size.
    func fill(_ elements: [Element]) { keep(elements, bytes: limitBytes) }

    private func keep(_ elements: [Element], bytes: Int) {
        let taker: CheckedContinuation<[Element], any Error>? = state.withLock { state in
            if state.end != nil { return nil }
            state.isHeldBack = true
            if let taker = state.taker {
                state.taker = nil
                state.takenBytes = bytes
                return taker
            }
            state.elements += elements
            state.bytes += bytes
            return nil
        }
        taker?.resume(returning: elements)
    }

    /// Closes the queue. Queued elements are still delivered if `error` is nil. Only the first call has an effect.
    func end(_ error: (any Error)? = nil) {
        let ended = state.withLock { state in
            guard state.end == nil else { return Ended() }
            state.end = error.map { .failure($0) } ?? .success(())
            if error != nil {
                state.elements = []
                state.bytes = 0
            }
            return Ended(taker: state.taker.take(), waiter: state.waiter.take())
        }
        ended.waiter?.resume()
        if let error { ended.taker?.resume(throwing: error) } else { ended.taker?.resume(returning: []) }
    }

    /// Waits until there is room or the queue is closed. Only one task may wait.
    func waitForRoom() async {
        await withCheckedContinuation { continuation in
            let hasRoom = state.withLock { state in
                if state.end != nil || state.bytes + state.takenBytes < limitBytes { return true }
                state.waiter = continuation
                return false
            }
            if hasRoom { continuation.resume() }
        }
    }

    /// Waits for elements and returns all of them. Returns an empty array once the queue is closed and drained. Only
    /// one task may call this method.
    ///
    /// - Throws: The error that closed the queue, or `CancellationError`.
    func take() async throws -> [Element] {
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                let taken = state.withLock { $0.take(continuation, limitBytes) }
                if let result = taken.result { continuation.resume(with: result) }
                taken.waiter?.resume()
                if taken.owesRoom { whenRoom() }
            }
        } onCancel: {
            end(CancellationError())
        }
    }
}
