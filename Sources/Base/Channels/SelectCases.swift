/// The cases of a `select`, numbered from 0. Created by `receive(from:)`, `send(_:to:)`, `otherwise`, `timeout` and the
/// result builder. Its requirements are implementation details.
public protocol SelectCases<Output>: ~Copyable {
    /// The result type of the handlers.
    associatedtype Output

    /// The number of cases.
    var count: Int { get }
    /// The index of `otherwise`, or -1 if there is none.
    var fallback: Int { get }
    /// The index of `timeout`, or -1 if there is none.
    var timeout: Int { get }

    /// Channels are locked in the order of their addresses, so that two selects never deadlock.
    ///
    /// - Returns: the lowest address of a channel above `floor`; `UInt.max` when there is none.
    func lowestChannel(above floor: UInt) -> UInt
    /// - Returns: whether one of the cases has that channel.
    func lock(_ channel: UInt) -> Bool
    func unlock(_ channel: UInt) -> Bool

    /// The number of cases that look ready. All channels must be locked, here and in `perform` and `park`.
    var readyCount: Int { get }
    /// Skips `skip` of the cases that look ready, counting it down, and performs the next.
    ///
    /// - Returns: nil if the chosen case is not among these, or if another select claimed its counterpart.
    mutating func perform(_ skip: inout Int, first: Int) -> SelectAction?
    /// Waits at every channel. The indexes of these cases start at `first`.
    mutating func park(_ ticket: SelectTicket, first: Int)
    /// Withdraws from every channel. `won` is the index of the case that won `ticket`.
    mutating func leave(_ won: Int, _ ticket: SelectTicket)

    /// - Returns: a function that cancels the timer.
    func startTimer(_ ticket: SelectTicket) -> (@Sendable () -> Void)?
    /// Runs the handler of the case `index`, if it is synchronous.
    ///
    /// - Returns: nil for an async handler, which `run` calls.
    mutating func runAtOnce(_ index: Int) throws -> Output?
    /// Runs the handler of the case `index`, after `runAtOnce` has returned nil.
    mutating func run(_ index: Int) async throws -> Output
}

/// A performed case. An implementation detail of `select`.
public struct SelectAction {
    @usableFromInline let index: Int
    /// The other side, to wake after the locks are released.
    @usableFromInline let waiter: ChannelWaiter?

    @inlinable
    init(index: Int, waiter: ChannelWaiter?) {
        self.index = index
        self.waiter = waiter
    }
}

extension SelectCases where Self: ~Copyable {
    @inlinable
    public var fallback: Int { -1 }

    @inlinable
    public var timeout: Int { -1 }

    @inlinable
    public func startTimer(_ ticket: SelectTicket) -> (@Sendable () -> Void)? { nil }

    /// Tries the synchronous path first, because an async call hops to the caller's executor at each level of pairs.
    @inlinable
    mutating func runFully(_ index: Int) async throws -> Output {
        if let output = try runAtOnce(index) { return output }
        return try await run(index)
    }

    @inlinable
    func lockAll() {
        var channel = lowestChannel(above: 0)
        while channel != .max {
            _ = lock(channel)
            channel = lowestChannel(above: channel)
        }
    }

    @inlinable
    func unlockAll() {
        var channel = lowestChannel(above: 0)
        while channel != .max {
            _ = unlock(channel)
            channel = lowestChannel(above: channel)
        }
    }

    /// Performs one of the ready cases, chosen uniformly at random.
    @inlinable
    mutating func performAny() -> SelectAction? {
        while true {
            let ready = readyCount
            if ready == 0 { return nil }
            var skip = ready == 1 ? 0 : selectDice(ready)
            if let action = perform(&skip, first: 0) { return action }
        }
    }
}

@usableFromInline
enum SelectHandler<Input: ~Copyable, Output> {
    case atOnce((consuming sending Input) throws -> Output)
    case waiting((consuming sending Input) async throws -> Output)
}
