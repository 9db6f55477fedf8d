import ApusJSON
import HTTPTypes

extension NacosDialect {
    private static let heartbeatAccepted = 10_200
    /// The response code that makes a client register again.
    private static let heartbeatUnknown = 20_404

    func addNamingRoutes(to routes: NacosRoutes) {
        func on(
            _ method: HTTPRequest.Method, _ path: String,
            _ answer: @escaping @Sendable (LooseFields) async throws -> JSONValue
        ) {
            routes.on(method, "ns/\(path)") { call in
                try naming.tokens?.require(call.fields.text("accessToken"))
                try await naming.catalog.waitUntilReady()
                return try await answer(call.fields)
            }
        }
        on(.post, "instance") { fields in
            try await naming.register(NacosInstance(fields), in: NacosServiceName(fields))
            return "ok"
        }
        on(.delete, "instance") { fields in
            try await naming.deregister(NacosInstance(fields), from: NacosServiceName(fields))
            return "ok"
        }
        on(.put, "instance") { try await update($0) }
        on(.patch, "instance") { try await update($0) }
        on(.put, "health/instance") { try await update($0) }
        on(.put, "instance/beat") { try await heartbeat($0) }
        on(.get, "instance") { try describe($0) }
        on(.get, "instance/list") { naming.serviceInfo(try .init($0), namesGroup: true) }
        on(.get, "service/list") { [key = routes.version == .v1 ? "doms" : "services"] fields in
            let names = try naming.serviceNames(fields)
            return .object(["count": .int(names.total), key: .strings(names.page)])
        }
        on(.get, "operator/metrics") { _ in ["status": "UP"] }
    }

    private func describe(_ fields: LooseFields) throws -> JSONValue {
        let (service, id) = try (NacosServiceName(fields), NacosInstance(fields).id)
        let all = naming.catalog.registrations(of: service.inRegistry).lazy.map(NacosInstance.init)
        guard let instance = all.first(where: { $0.id == id }) else {
            throw Problem.notFound("\(service.withGroup) has no instance \(id).")
        }
        return instance.json(in: service)
    }

    private func update(_ fields: LooseFields) async throws -> JSONValue {
        let (service, id) = try (NacosServiceName(fields), NacosInstance(fields).id)
        let exists = try await naming.catalog.update(service: service.inRegistry, id: id) { registration in
            var instance = NacosInstance(registration)
            try instance.update(with: fields)
            let changed = try instance.registration(in: service)
            (registration.instance, registration.details) = (changed.instance, changed.details)
            if fields.has("healthy") { registration.checks = changed.checks }
        }
        guard exists else { throw Problem.notFound("No Nacos client has registered \(id) in \(service.withGroup).") }
        return "ok"
    }

    /// A heartbeat that describes its instance, in `beat`, registers an unknown one.
    private func heartbeat(_ fields: LooseFields) async throws -> JSONValue {
        let service = try NacosServiceName(fields)
        let description = try fields.textMap("beat").map { try LooseFields(.strings($0)) }
        let instance = try NacosInstance(description ?? fields)
        let isKnown = try await naming.heartbeat(instance, in: service)
        if !isKnown, description != nil { try await naming.register(instance, in: service) }
        let interval = (naming.stored(instance, in: service) ?? instance).heartbeatIntervalMilliseconds
        return [
            "code": .int(isKnown || description != nil ? Self.heartbeatAccepted : Self.heartbeatUnknown),
            "clientBeatInterval": .int(interval), "lightBeatEnabled": true,
        ]
    }
}
