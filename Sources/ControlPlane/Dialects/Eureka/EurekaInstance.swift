import ApusCoordination
import ApusJSON
import ApusPrimitives

struct EurekaInstance: Sendable {
    let registration: Registration
    var isRemoved = false

    var app: String { registration.instance.service.uppercased() }

    static func isShown(_ registration: Registration) -> Bool {
        registration.instance.port != 0 && !ServiceCatalog.isInternal(registration.instance.service)
    }

    /// `member` is `vipAddress` or `secureVipAddress`, each a comma-separated list.
    func has(_ address: String, in member: String) -> Bool {
        let list = isOwn ? registration.details[member].stringValue ?? "" : registration.instance.service
        return list.lowercased().split(separator: ",").contains(address.lowercased()[...])
    }

    var json: JSONValue {
        let instance = registration.instance
        var (json, metadata) = (isOwn ? registration.details : translated, instance.metadata)
        if !isOwn, let zone = instance.zone { metadata["zone"] = zone }
        json["instanceId"] = .string(instance.id)
        json["app"] = .string(app)
        json["status"] = .string(registration.eurekaStatus.rawValue)
        json["metadata"] = .strings(metadata)
        json["isCoordinatingDiscoveryServer"] = "false"
        json["lastUpdatedTimestamp"] = .string("\(registration.updatedAt)")
        json["lastDirtyTimestamp"] = .string("\(registration.eurekaDirtyTime ?? registration.updatedAt)")
        json["actionType"] =
            isRemoved ? "DELETED" : registration.revision == registration.createRevision ? "ADDED" : "MODIFIED"
        return json
    }

    private var isOwn: Bool { registration.dialect == EurekaDialect.name }

    private var translated: JSONValue {
        let instance = registration.instance
        let host = HostPort.bracketed(instance.host)
        return [
            "hostName": .string(instance.host), "ipAddr": .string(instance.host), "overriddenStatus": "UNKNOWN",
            "port": Self.port(instance.port, isEnabled: true), "securePort": Self.port(443, isEnabled: false),
            "countryId": 1,
            "dataCenterInfo": Self.dataCenter("MyOwn"), "leaseInfo": Self.leaseInfo(since: registration.updatedAt),
            "homePageUrl": .string("http://\(host):\(instance.port)/"),
            "vipAddress": .string(instance.service), "secureVipAddress": .string(instance.service),
        ]
    }

    static func port(_ number: Int, isEnabled: Bool) -> JSONValue {
        ["$": .int(number), "@enabled": .string("\(isEnabled)")]
    }

    /// Unknown names become "MyOwn", because Java clients would otherwise fail on the whole list.
    static func dataCenter(_ name: String) -> JSONValue {
        let type = name == "Amazon" ? "AmazonInfo" : "InstanceInfo$DefaultDataCenterInfo"
        return .strings([
            "@class": "com.netflix.appinfo.\(type)", "name": ["Amazon", "Netflix"].contains(name) ? name : "MyOwn",
        ])
    }

    static func leaseInfo(since time: Int64) -> JSONValue {
        [
            "renewalIntervalInSecs": 30, "durationInSecs": 90, "registrationTimestamp": .int(time),
            "lastRenewalTimestamp": .int(time), "evictionTimestamp": 0, "serviceUpTimestamp": .int(time),
        ]
    }
}
