import ApusCoordination
import ApusDNS
import ApusPrimitives

/// Serves the registry under Consul's names: `[tag.]name.service[.datacenter].domain` and
/// `_name._tag[.service].domain`.
///
/// Records have a TTL of zero, so that caches keep neither dead instances nor stale negative results.
final class DNSZone: DNSResponder {
    struct Target {
        let instance: ServiceInstance
        /// Nil if its host is a name.
        let address: [UInt8]?

        init(_ instance: ServiceInstance) {
            self.instance = instance
            address = IPAddress.bytes(of: instance.host == "localhost" ? "127.0.0.1" : instance.host)
        }
    }

    /// The maximum number of instances in a response, which is about as many as fit in 64 KiB.
    static let maximumAnswers = 1000
    /// More records than fit in a datagram, so that the response is marked as truncated.
    private static let datagramAnswers = 80
    /// The cache is emptied when it reaches this size.
    private static let cachedServices = 10_000

    let catalog: ServiceCatalog
    let datacenter: String
    /// The domain in the responses to reverse lookups.
    let mainDomain: DNSName?
    private let domains: [DNSName]
    private let clients: [AddressBlock]
    private let rejections: RejectionLog
    private let cache = Locked<[String: (index: Int64, targets: [Target])]>([:])

    init(catalog: ServiceCatalog, settings: DialectSettings, rejections: RejectionLog) {
        self.catalog = catalog
        self.rejections = rejections
        domains = settings.dnsDomains.compactMap { DNSName($0) }.sorted { $0.labels.count > $1.labels.count }
        clients = settings.dnsClients.compactMap { AddressBlock($0) }
        mainDomain = domains.first { $0.labels == [ConsulDialect.name] } ?? domains.first
        datacenter = settings.datacenter.lowercased()
    }

    func answer(_ query: DNSQuery, from source: IPAddress, isDatagram: Bool) -> DNSResponse? {
        guard clients.contains(where: { $0.contains(source) }) else {
            rejections.record(
                "DNS \(query.name)", route: "DNS", status: "\(DNSResponse.Code.refused)",
                reason: "The client is not in --dns-clients.", client: source.description)
            return DNSResponse(code: .refused)
        }
        guard query.fault == nil, let domain = domains.first(where: query.name.isWithin) else {
            if query.fault == nil, let response = reverseLookup(query) { return response }
            let code: DNSResponse.Code = query.fault ?? .refused
            rejections.record(
                "DNS \(query.name)", route: "DNS", status: "\(code)",
                reason: query.fault == nil ? "The name is not in a served domain." : "The query is not supported.",
                client: source.description)
            return DNSResponse(code: code)
        }
        guard catalog.isReady else { return DNSResponse(code: .serverFailure) }
        var labels = query.name.labels.dropLast(domain.labels.count).map { $0.lowercased() }
        let isApex: Bool = labels.isEmpty
        if labels.suffix(2) == [datacenter, "dc"] { labels.removeLast() }
        if labels.last == datacenter { labels.removeLast() }
        var response = DNSResponse(code: .noSuchName)
        if isApex {
            response = apex(domain, type: query.type)
        } else if labels.last == "node", let found = node(labels.dropLast().joined(separator: "."), type: query.type) {
            response = found
        } else if labels.count == 2, labels[1] == "addr", let address = Self.address(hex: labels[0]) {
            response = DNSResponse(
                answers: [DNSRecord.address(address)].filter { query.type == $0.kind || query.type == .any })
        } else if case let targets = targets(labels), !targets.isEmpty {
            let limit = isDatagram ? Self.datagramAnswers : Self.maximumAnswers
            response =
                query.type == .service
                ? Self.services(of: targets, domain: domain, limit: limit)
                : DNSResponse(answers: Self.addresses(of: targets, type: query.type, limit: limit))
        } else if Self.isAboveNames(labels) {
            response.code = .success
        }
        if response.answers.isEmpty { response.authorities = [.authority(of: domain)] }
        return response
    }

    /// Such names must exist, because resolvers that query label by label stop at NXDOMAIN (RFC 8020).
    private static func isAboveNames(_ labels: [String]) -> Bool {
        let rest = ["service", "node", "addr"].contains(labels.last) ? labels.dropLast() : labels[...]
        return rest.isEmpty || (rest.count == 1 && rest[0].hasPrefix("_"))
    }

    private func targets(_ labels: [String]) -> [Target] {
        let name = labels.last == "service" ? labels.dropLast() : labels[...]
        if name.count == 2, name.allSatisfy({ $0.hasPrefix("_") }) {
            return targets(of: String(name[0].dropFirst()), tag: name[1] == "_tcp" ? nil : String(name[1].dropFirst()))
        }
        guard labels.last == "service", let last = name.last else { return [] }
        let whole = targets(of: name.joined(separator: "."), tag: nil)
        return whole.isEmpty && name.count > 1 ? targets(of: last, tag: name.dropLast().joined(separator: ".")) : whole
    }

    /// A zone counts as a tag.
    private func targets(of service: String, tag: String?) -> [Target] {
        let all = available(ConsulView.storedName(service))
        guard let tag else { return all }
        return all.filter {
            $0.instance.zone?.lowercased() == tag || $0.instance.tags.contains { $0.lowercased() == tag }
        }
    }

    func available(_ service: String) -> [Target] {
        let index = catalog.index(of: service)
        if let cached = cache.withLock({ $0[service] }), cached.index == index { return cached.targets }
        let targets = catalog.registrations(ofAnySpelling: service).map(\.instance).filter {
            $0.isAvailable && $0.weight > 0
        }
        .map(Target.init)
        cache.withLock { cache in
            if cache.count >= Self.cachedServices { cache = [:] }
            cache[service] = targets.isEmpty ? nil : (index, targets)
        }
        return targets
    }

    /// Starts at a random target, since most clients take the first.
    private static func rotated(_ targets: [Target]) -> some Sequence<Target> {
        let first: Int = targets.indices.randomElement() ?? 0
        return [targets[first...], targets[..<first]].joined()
    }

    /// Returns A or AAAA records, or a CNAME record if all hosts are names.
    static func addresses(of targets: [Target], type: DNSRecord.Kind, limit: Int) -> [DNSRecord] {
        if targets.allSatisfy({ $0.address == nil }) {
            return targets.randomElement().flatMap { DNSName($0.instance.host) }.map { [.alias(of: $0)] } ?? []
        }
        var records: [DNSRecord] = []
        var seen: Set<DNSRecord> = []
        for target in rotated(targets) {
            guard records.count < limit else { break }
            guard let record = target.address.map({ DNSRecord.address($0) }) else { continue }
            if type == record.kind || type == .any, seen.insert(record).inserted { records.append(record) }
        }
        return records
    }

    private static func services(of targets: [Target], domain: DNSName, limit: Int) -> DNSResponse {
        var (response, seen) = (DNSResponse(), Set<DNSRecord>())
        for target in rotated(targets) {
            guard response.answers.count < limit else { break }
            let name =
                target.address.map { DNSName(labels: [$0.hexDigits, "addr"] + domain.labels) }
                ?? DNSName(target.instance.host)
            guard let name else { continue }
            let record = DNSRecord.service(weight: target.instance.weight, port: target.instance.port, target: name)
            if seen.insert(record).inserted { response.answers.append(record) }
            if let glue = target.address.map({ DNSRecord.address($0, name: name) }), seen.insert(glue).inserted {
                response.additionals.append(glue)
            }
        }
        return response
    }

    private static func address(hex: String) -> [UInt8]? {
        let digits = hex.compactMap(\.hexDigitValue)
        guard digits.count == hex.utf8.count, digits.count == 8 || digits.count == 32 else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }
}
