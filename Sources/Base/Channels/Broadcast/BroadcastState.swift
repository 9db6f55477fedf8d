public import DequeModule

/// The pure state of a `Broadcast`: its buffers and waiters.
///
/// An element goes to all subscribers in one step or to none: it is queued while a subscriber with the policy `wait`
/// has no room. So every subscriber sees all elements in the same order.
@usableFromInline
struct BroadcastState<Element, Publisher, Receiver> {
    @usableFromInline
    struct SubscriberID: Hashable, Comparable, Sendable {
        @usableFromInline
        let number: UInt64

        @inlinable
        init(number: UInt64) {
            self.number = number
        }

        @inlinable
        static func < (left: Self, right: Self) -> Bool { left.number < right.number }
    }

    @usableFromInline
    enum Reception {
        case element(Element)
        /// Carries the error of `close`, if any.
        case ended((any Error)?)
        case disconnected(SubscriberTooSlow)
    }

    @usableFromInline
    struct Actions {
        @usableFromInline
        var receptions: [(receiver: Receiver, reception: Reception)] = []
        @usableFromInline
        var published: [Publisher] = []
        /// The publishers whose elements will never be published.
        @usableFromInline
        var rejected: [Publisher] = []

        @inlinable
        init() {}
    }

    @usableFromInline
    struct Subscriber {
        @usableFromInline
        let id: SubscriberID
        @usableFromInline
        let capacity: Int
        @usableFromInline
        let policy: BroadcastPolicy
        @usableFromInline
        var buffer: Deque<Element>
        /// The waiting receivers. This is empty unless the buffer is.
        @usableFromInline
        var waiters = WaitQueue<Receiver>()
        @usableFromInline
        var missed = 0
        @usableFromInline
        var isDisconnected = false

        @inlinable
        init(id: SubscriberID, capacity: Int, policy: BroadcastPolicy, first: Element?) {
            self.id = id
            self.capacity = capacity
            self.policy = policy
            buffer = first.map { [$0] } ?? []
        }

        @inlinable
        var isInTheWay: Bool { policy == .wait && buffer.count >= capacity }

        @inlinable
        mutating func add(_ element: Element) {
            if buffer.count < capacity, !isDisconnected { return buffer.append(element) }
            missed += 1
            switch policy {
            case .dropOldest:
                buffer.removeFirst()
                buffer.append(element)
            case .disconnect: isDisconnected = true
            case .dropNewest, .wait: break
            }
        }
    }

    /// In order of subscription, and so sorted by ID.
    @usableFromInline
    var subscribers: [Subscriber] = []
    @usableFromInline
    var waiters = WaitQueue<(element: Element, publisher: Publisher)>()
    @usableFromInline
    var lastNumber: UInt64 = 0
    @usableFromInline
    var isClosed = false
    @usableFromInline
    var cause: (any Error)?

    @inlinable
    init() {}

    @inlinable
    var subscriberCount: Int { subscribers.count }

    @inlinable
    var waiting: Int { waiters.count }

    // MARK: Publishing

    /// Returns nil if the caller must `enqueue` the element. It cannot overtake queued elements, because those exist
    /// only while a subscriber blocks publishing.
    @inlinable
    mutating func publish(_ element: Element) -> Actions? {
        guard !isHeldUp else { return nil }
        var actions = Actions()
        deliver(element, &actions)
        return actions
    }

    @inlinable
    mutating func enqueue(_ element: Element, _ publisher: Publisher) -> Ticket {
        waiters.join((element, publisher))
    }

    /// Withdraws a queued element. The others remain blocked, since they wait for the same subscribers.
    @inlinable
    mutating func cancel(publisher ticket: Ticket) -> Publisher? {
        waiters.leave(ticket)?.publisher
    }

    /// Stops publishing; buffered elements can still be received. Only the first call has an effect.
    @inlinable
    mutating func close(_ cause: (any Error)?) -> Actions {
        var actions = Actions()
        guard !isClosed else { return actions }
        isClosed = true
        self.cause = cause
        actions.rejected = waiters.popAll().map(\.publisher)
        for index in subscribers.indices {
            actions.receptions += subscribers[index].waiters.popAll().map { ($0, .ended(cause)) }
        }
        return actions
    }

    // MARK: Subscribing

    @inlinable
    mutating func subscribe(capacity: Int, policy: BroadcastPolicy, first: Element? = nil) -> SubscriberID {
        lastNumber += 1
        let id = SubscriberID(number: lastNumber)
        subscribers.append(Subscriber(id: id, capacity: capacity, policy: policy, first: first))
        return id
    }

    @inlinable
    mutating func unsubscribe(_ id: SubscriberID) -> Actions {
        var actions = Actions()
        guard let index = index(of: id) else { return actions }
        var subscriber = subscribers.remove(at: index)
        actions.receptions = subscriber.waiters.popAll().map { ($0, .ended(nil)) }
        publishWaiting(&actions)
        return actions
    }

    /// Returns nil if there is no element yet; the caller then calls `wait`.
    @inlinable
    mutating func receive(_ id: SubscriberID) -> (reception: Reception, actions: Actions)? {
        var actions = Actions()
        guard let index = index(of: id) else { return (.ended(nil), actions) }
        guard let element = subscribers[index].buffer.popFirst() else {
            if subscribers[index].isDisconnected {
                let subscriber = subscribers.remove(at: index)
                let error = SubscriberTooSlow(missed: subscriber.missed, capacity: subscriber.capacity)
                return (.disconnected(error), actions)
            }
            return isClosed ? (.ended(cause), actions) : nil
        }
        publishWaiting(&actions)
        return (.element(element), actions)
    }

    /// Precondition: `receive` has just returned nil.
    @inlinable
    mutating func wait(_ id: SubscriberID, _ receiver: Receiver) -> Ticket {
        guard let index = index(of: id) else { preconditionFailure("only a subscriber can wait for an element") }
        return subscribers[index].waiters.join(receiver)
    }

    @inlinable
    mutating func cancel(receiver ticket: Ticket, of id: SubscriberID) -> Receiver? {
        index(of: id).flatMap { subscribers[$0].waiters.leave(ticket) }
    }

    @inlinable
    func missed(_ id: SubscriberID) -> Int {
        index(of: id).map { subscribers[$0].missed } ?? 0
    }

    // MARK: -

    /// Whether a subscriber blocks publishing. Loops over indices, because `contains(where:)` would copy each one.
    @inlinable
    var isHeldUp: Bool {
        for index in subscribers.indices where subscribers[index].isInTheWay { return true }
        return false
    }

    @inlinable
    mutating func publishWaiting(_ actions: inout Actions) {
        while !isHeldUp, let next = waiters.popFirst() {
            deliver(next.element, &actions)
            actions.published.append(next.publisher)
        }
    }

    @inlinable
    mutating func deliver(_ element: Element, _ actions: inout Actions) {
        for index in subscribers.indices {
            if let receiver = subscribers[index].waiters.popFirst() {
                actions.receptions.append((receiver, .element(element)))
            } else {
                subscribers[index].add(element)
            }
        }
    }

    @inlinable
    func index(of id: SubscriberID) -> Int? {
        var (low, high) = (0, subscribers.count)
        while low < high {
            let middle = (low + high) / 2
            if subscribers[middle].id < id { low = middle + 1 } else { high = middle }
        }
        return low < subscribers.count && subscribers[low].id == id ? low : nil
    }
}
