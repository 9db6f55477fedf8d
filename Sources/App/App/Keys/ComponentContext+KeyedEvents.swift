import ApusPrimitives
import ApusRuntime

/// An event on its way from the process that has received it to the owner of its key.
private struct ForwardedEvent: Codable, UserKeyed, PartitionKeyed {
    /// The errors of handlers are values, so that one bad event does not open the breaker for all calls.
    struct Outcome: Codable {
        var error: String?
        var isPoison: Bool = false
        /// The raw value of a `Postponement`.
        var postponement: String?
    }

    static let method: RPCMethod<ForwardedEvent, Outcome> = .init("ApusEvents.Handle", .idempotent)

    let partitionKey: String
    let topic: String
    let id: String
    let key: String?
    let json: String
    let headers: [String: String]
    var delivery: ForwardedDelivery? = ForwardedDelivery.current

    var userKey: String { partitionKey }
    var message: Message { Message(id: id, key: key, body: Array(json.utf8), headers: headers) }
}

/// Asks the owner of a key whether its database responds.
private struct DatabaseProbe: Codable, UserKeyed, PartitionKeyed {
    static let method: RPCMethod<DatabaseProbe, Bool> = .init("ApusEvents.Probe", .idempotent)

    let partitionKey: String

    var userKey: String { partitionKey }
}

extension ComponentContext {
    /// Runs the handler of an event as work on its key. A front has the key's owner do that.
    func handle(
        _ message: Message, of topic: String, key: String, maxWait: Duration, _ handler: () async throws -> Void
    ) async throws {
        guard environment.isFront else { return try await KeyScope.$key.withValue(key) { try await handler() } }
        let event = ForwardedEvent(
            partitionKey: key, topic: topic, id: message.id, key: message.key, json: message.text,
            headers: message.headers)
        let outcome: ForwardedEvent.Outcome
        do {
            outcome = try await owner.call(ForwardedEvent.method, event)
        } catch let problem as Problem where problem.status == 501 {
            throw UnreadableMessage("the owner of the partition handles no events", maxWait: maxWait)
        } catch let error where error is WrongPartition || (error as? Problem)?.status == 503 {
            throw HandlerOutage("the partition is unavailable or moving: \(error)")
        } catch let problem as Problem {
            // The handler's errors arrive in the outcome, so a rejected call says nothing about the event.
            throw problem.classified(as: .temporary)
        }
        guard let error = outcome.error else { return }
        if outcome.isPoison { throw PoisonMessage(error) }
        switch outcome.postponement.flatMap(Postponement.init(rawValue:)) {
        case .unreadable?: throw UnreadableMessage(error, maxWait: maxWait)
        case .outage?: throw HandlerOutage(error)
        case nil: throw AppError(error)
        }
    }

    /// Throws if the database that has the key does not respond. A front asks the key's owner.
    func probeDatabase(of key: String?) async throws {
        guard environment.isFront, let key else {
            _ = try await environment.database?.query("SELECT 1")
            return
        }
        do {
            let responds: Bool = try await owner.call(DatabaseProbe.method, DatabaseProbe(partitionKey: key))
            guard responds else { throw HandlerOutage("the database of the partition does not respond") }
        } catch let problem as Problem where problem.status != 504 {
            // The owner is gone. This event may have crashed it, and so its attempt must count.
        }
    }

    /// Replaces the subscriptions of a partition's instance by a method that the fronts call.
    func serveForwardedEvents() {
        let handlers = parts.handlers
        guard !handlers.isEmpty else { return }
        serve(DatabaseProbe.method) { [database] _ in (try? await database.query("SELECT 1")) != nil }
        serve(ForwardedEvent.method) { [self] event in
            guard let handler = handlers.first(where: { $0.subscription.topic.name == event.topic }) else {
                return ForwardedEvent.Outcome(
                    error: "the owner of the partition has no handler for the event",
                    postponement: Postponement.unreadable.rawValue)
            }
            do {
                try await handle(event.message, as: event.delivery, by: handler)
                return ForwardedEvent.Outcome()
            } catch let error where !(error is WrongPartition) {
                return ForwardedEvent.Outcome(
                    error: ErrorText.describe(error), isPoison: PoisonMessage.isMeant(by: error),
                    postponement: Postponement(after: error)?.rawValue)
            }
        }
    }
}

extension Inbox {
    /// Returns the markers of a message. With a key, its row moves with that, and this inbox has only the messages that were
    /// handled before the component had a key.
    func markers(of message: Message, topic: String, key: String?, clock: WallClock) throws -> [Marker] {
        let lookUp: SQLQuery = try lookUp(of: message)
        guard let key else { return [Marker(lookUp: lookUp) { insertion(of: message) }] }
        let id: String = try Fingerprint.of([key, topic, message.id])
        let keyed = Marker(lookUp: "SELECT 1 FROM apus_keyed_inbox WHERE id = \(id)") {
            "INSERT INTO apus_keyed_inbox (id, at_ms, partition_key) VALUES (\(id), \(clock.milliseconds), \(key))"
        }
        return [Marker(lookUp: lookUp), keyed]
    }
}
