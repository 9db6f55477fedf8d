import ApusCoordination
import ApusJSON
import ApusKV
import ApusPrimitives
import HTTPTypes
import Hummingbird

extension ConsulDialect {
    func addSessionRoutes(to routes: ConsulRoutes) {
        routes.on(.put, "session/create") { call in
            let session = try ConsulSession(try await call.fields())
            try await sessions.create(session)
            return .json(["ID": .string(session.id)])
        }
        routes.on(.put, "session/destroy/:name") { call in
            try await sessions.end(call.name)
            return .json(true)
        }
        routes.on(.put, "session/renew/:name") { call in
            guard let session = try await sessions.renew(call.name) else {
                throw Problem.notFound("Session id '\(call.name)' not found")
            }
            return .json([session.json])
        }
        routes.get("session/info/:name") { try await list(.key(ConsulKeys.sessions + Bytes($0.name)), $0) }
        routes.get("session/list") { try await list(.prefix(ConsulKeys.sessions), $0) }
        routes.get("session/node/:name") { try await list(.prefix(ConsulKeys.sessions), $0, node: $0.name) }
    }

    private func list(_ range: KeyRange, _ call: ConsulCall, node: String? = nil) async throws -> Response {
        let (kvs, index) = try await context.store.blockingQuery(
            range, tombstone: ConsulKeys.sessionDeleted, call.blocking())
        let found = kvs.compactMap(ConsulSession.init(stored:)).filter { node == nil || $0.node == node }
        return .json(.array(found.map(\.json))).indexed(index)
    }
}
