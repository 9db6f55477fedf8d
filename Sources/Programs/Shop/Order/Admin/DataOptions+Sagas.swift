import ApusApp

extension DataOptions: SagaDatabaseSource {
    func withSagaDatabases(_ body: ([SagaDatabase]) async throws -> Void) async throws {
        try await DataLayout.shop.withStoredDatabases(settings()) { databases, map in
            let orders: [StoredDatabase] = databases.filter { $0.schema.name == Orders.name }
            try await body(orders.map { Self.sagas(in: $0, map: map) })
        }
    }

    private static func sagas(in stored: StoredDatabase, map: PartitionMap) -> SagaDatabase {
        let database = SagaDatabase(stored, map: map) { OrderSagaState.userID(in: $1) }
        database.register(OrderSaga.definition(nil))
        for restocks in [true, false] { database.register(RefundSaga.outline(restocks: restocks)) }
        return database
    }
}
