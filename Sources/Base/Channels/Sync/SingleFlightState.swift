/// The pure state of a `SingleFlight`. `Call` is the handle that cancels the running work.
@usableFromInline
struct SingleFlightState<Key: Hashable, Waiter, Call> {
    @usableFromInline
    struct FlightID: Hashable, Sendable {
        @usableFromInline let number: UInt64

        @inlinable
        init(number: UInt64) {
            self.number = number
        }
    }

    @usableFromInline
    enum Boarding {
        case joined(Ticket)
        /// The caller is the first, so it starts the work and then calls `started`.
        case first(Ticket, FlightID)
    }

    @usableFromInline
    struct Flight {
        @usableFromInline let key: Key
        @usableFromInline var waiters = WaitQueue<(ticket: Ticket, waiter: Waiter)>()
        @usableFromInline var call: Call?

        @inlinable
        init(key: Key) {
            self.key = key
        }
    }

    @usableFromInline var flights: [FlightID: Flight] = [:]
    /// The flight that a new caller joins.
    @usableFromInline var open: [Key: FlightID] = [:]
    @usableFromInline var flightOf: [Ticket: FlightID] = [:]
    @usableFromInline var lastNumber: UInt64 = 0

    var count: Int { flights.count }

    var waiting: Int { flightOf.count }

    @inlinable
    mutating func join(_ key: Key, _ waiter: Waiter) -> Boarding {
        lastNumber += 1
        let ticket = Ticket(number: lastNumber)
        if let id = open[key] {
            flights[id]?.waiters.join((ticket, waiter), as: ticket)
            flightOf[ticket] = id
            return .joined(ticket)
        }
        let id = FlightID(number: lastNumber)
        var flight = Flight(key: key)
        flight.waiters.join((ticket, waiter), as: ticket)
        flights[id] = flight
        open[key] = id
        flightOf[ticket] = id
        return .first(ticket, id)
    }

    /// Returns false if all callers have already left, so that the work must be cancelled.
    @inlinable
    mutating func started(_ id: FlightID, _ call: Call) -> Bool {
        guard flights[id] != nil else { return false }
        flights[id]?.call = call
        return true
    }

    /// Ends a flight, and returns the waiters that share its result, in order.
    @inlinable
    mutating func landed(_ id: FlightID) -> [Waiter] {
        guard var flight = remove(id) else { return [] }
        return flight.waiters.popAll().map { ticket, waiter in
            flightOf[ticket] = nil
            return waiter
        }
    }

    /// Removes a waiter. If it was the last, ends the flight and returns the work to cancel.
    @inlinable
    mutating func cancel(_ ticket: Ticket) -> (leaver: Waiter?, abandoned: Call?) {
        guard let id = flightOf.removeValue(forKey: ticket), let leaver = flights[id]?.waiters.leave(ticket)?.waiter
        else {
            return (nil, nil)
        }
        guard flights[id]?.waiters.isEmpty == true else { return (leaver, nil) }
        return (leaver, remove(id)?.call)
    }

    /// Makes later callers start a new flight. The current waiters still get their result.
    mutating func forget(_ key: Key) {
        open[key] = nil
    }

    @inlinable
    mutating func remove(_ id: FlightID) -> Flight? {
        guard let flight = flights.removeValue(forKey: id) else { return nil }
        if open[flight.key] == id { open[flight.key] = nil }
        return flight
    }
}
