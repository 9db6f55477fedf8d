import ApusMessaging
import ApusPrimitives
import ApusResilience

extension RabbitMQBroker {
    private static let maxRounds: Int = 20
    private static let catalogTimeout: Duration = .seconds(30)

    /// Reads the stream, or its copy on a node without a replica.
    ///
    /// - Parameter written: an entry that was just appended to the stream, and must also reach the copy.
    func readCatalog(after written: Message? = nil) async throws -> RabbitCatalog {
        let connection: AMQPConnection = try await control.connection()
        let stream: CatalogStream = CatalogStream(broker: self, connection: connection)
        let copy: CatalogCopy = CatalogCopy(broker: self, connection: connection)
        let cached: RabbitCatalog = known.withLock { $0.catalog }
        let catalog: RabbitCatalog
        if let stored = try await limited(stream.read) {
            catalog = try await repair(stream, holding: stored, copy, cached: cached, updatesCopy: written != nil)
        } else {
            catalog = try await limited {
                try await copy.update { copied in
                    var catalog: RabbitCatalog = copied.completed(by: cached)
                    if let written { catalog.add(written) }
                    return catalog
                }
            }
        }
        known.withLock { $0.catalog = catalog }
        return catalog
    }

    /// Searches the cached catalog, and if that fails, reads the catalog again and searches it.
    func lookUp<Value>(_ find: (RabbitCatalog) throws -> Value) async throws -> Value {
        if let value = try? find(known.withLock { $0.catalog }) { return value }
        return try find(await readCatalog())
    }

    /// Writes `entry` unless `find` succeeds, and repeats that while other clients overwrite it.
    func enter<Value>(_ entry: Message, until find: (RabbitCatalog) -> Value?) async throws -> Value {
        for round in 0..<Self.maxRounds {
            if let value = find(try await readCatalog(after: round == 0 ? nil : entry)) { return value }
            try await Task.sleep(for: .milliseconds(Int.random(in: 0...50 * round)))
            let stream: CatalogStream = CatalogStream(broker: self, connection: try await control.connection())
            try await limited { try await stream.append([entry]) }
        }
        throw MessagingError(.unavailable, "others keep declaring it with different settings")
    }

    func send(_ entries: [Message], toQueue queue: String) async throws {
        try await send(entries.map { AMQPContent($0, exchange: "", routingKey: queue) }, for: queue)
    }

    /// Completes the stream and its copy from each other and from this process's cache, and returns the result.
    ///
    /// Either may have been deleted or recreated from definitions.
    private func repair(
        _ stream: CatalogStream, holding stored: RabbitCatalog, _ copy: CatalogCopy, cached: RabbitCatalog,
        updatesCopy: Bool
    ) async throws -> RabbitCatalog {
        let usable: RabbitCatalog = stored.completed(by: cached)
        do {
            let catalog: RabbitCatalog = try await limited {
                var catalog: RabbitCatalog = usable
                if try await updatesCopy ? true : copy.seemsToDiffer(from: usable) {
                    catalog = try await copy.update { stored.completed(by: $0).completed(by: cached) }
                }
                try await stream.append(catalog.entries(missingFrom: stored))
                return catalog
            }
            known.withLock { $0.repairs.end() }
            return catalog
        } catch let error as MessagingError where !usable.isEmpty || error.code == .permissionDenied {
            known.withLock { $0.repairs.note(error) }
            return usable
        }
    }

    /// Limits the time of `work`. Failures are reported as transient, since queues take a moment to recover after a restart.
    private func limited<Value: Sendable>(_ work: @Sendable () async throws -> Value) async throws -> Value {
        do {
            return try await Deadline.within(Self.catalogTimeout, work)
        } catch let error as MessagingError where error.code == .permissionDenied || error.code == .closed {
            throw error
        } catch {
            try Task.checkCancellation()
            throw MessagingError(.unavailable, "cannot use the catalog \(CatalogStream.name): \(error)", cause: error)
        }
    }
}
