import ApusPrimitives

/// A response in a shared cache, and the rules of RFC 9111 for it. Pure; times are seconds since 1970.
struct StoredResponse: Sendable {
    typealias Fields = [(name: String, value: String)]

    /// Those that are understood well enough to be stored: no parts, no failures.
    private static let statuses: Set = [200, 203, 204, 300, 301, 302, 307, 308, 404, 405, 410]
    /// What a response cannot be selected by: these fields are added behind the cache.
    private static let unseen: Set = ["*", "x-forwarded-for", "client-cert"]
    /// What a 304 repeats (RFC 9110, section 15.4.5).
    private static let repeated: Set = ["cache-control", "content-location", "date", "etag", "expires", "vary"]

    /// A smaller difference between the wall clock and the monotonic clock is not taken for a step.
    private static let clockToleranceSeconds: Int64 = 30

    let status: Int
    /// With names in lower case.
    private(set) var fields: Fields
    var body: [UInt8] = []
    /// The route that it came by.
    var scope = ""
    /// The fields that `Vary` names, with their values in its request.
    var selectors: [String: String?] = [:]
    private var control = CacheControl(nil)
    private var lifetime: Int64?
    /// When its age was zero.
    private var born: Int64 = 0
    private var ageAtArrival: Int64 = 0
    var arrival = ContinuousClock.now

    /// - Parameter asked: when its request was sent.
    init(status: Int, fields: Fields, asked: Int64, now: Int64) {
        self.status = status
        self.fields = fields
        if self["date"] == nil { self.fields.append(("date", HTTPDate(unixSeconds: now).description)) }
        control = CacheControl(self["cache-control"])
        let date = time("date", now: now) ?? now
        // An invalid `Expires` lies in the past (section 5.3).
        let expires = self["expires"].map { _ in (time("expires", now: now) ?? date) - date }
        lifetime = control.has("no-cache") ? 0 : control.seconds("s-maxage") ?? control.seconds("max-age") ?? expires
        let age = CacheControl.elements(of: self["age"]).first.map(CacheControl.seconds(in:)) ?? 0
        born = min(date, asked - age)
        ageAtArrival = max(0, now - born)
        self.fields.removeAll { $0.name == "age" }
    }

    subscript(name: String) -> String? {
        let values = fields.filter { $0.name == name }.map(\.value)
        return values.isEmpty ? nil : values.joined(separator: ", ")
    }

    var varies: [String] { CacheControl.elements(of: self["vary"]?.lowercased()) }

    /// About what it takes of memory.
    var bytes: Int {
        body.capacity + 512 + fields.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count + 64 }
            + selectors.reduce(0) { $0 + $1.key.utf8.count + ($1.value?.utf8.count ?? 0) + 64 }
    }

    /// Section 3, without heuristics. A cookie is taken to be for one client.
    var isStorable: Bool {
        guard let lifetime, Self.statuses.contains(status), !control.has("no-store"), !control.has("private") else {
            return false
        }
        return self["set-cookie"] == nil && !varies.contains(where: Self.unseen.contains)
            && (lifetime > 0 || !conditions.isEmpty)
    }

    /// Whether it is the same for all, also for those with credentials (section 3.5). `must-revalidate` is not taken to
    /// say so: personal pages have it too.
    var isPublic: Bool { control.has("public") || control.has("s-maxage") }

    func isFresh(for request: CacheControl, now: Int64) -> Bool {
        let age = age(at: now)
        return !request.has("no-cache") && age < request.seconds("max-age") ?? .max
            && age + (request.seconds("min-fresh") ?? 0) < lifetime ?? 0
    }

    /// The fields that ask the service whether it still holds (section 4.3.1).
    var conditions: Fields {
        [("if-none-match", "etag"), ("if-modified-since", "last-modified")].compactMap { name, source in
            self[source].map { (name, $0) }
        }
    }

    /// With the fields of a 304 in place of its own (section 3.2).
    func refreshed(by news: Fields, asked: Int64, now: Int64) -> StoredResponse {
        let news = news.filter { $0.name != "content-encoding" }
        let kept = fields.filter { old in old.name != "date" && !news.contains { $0.name == old.name } }
        var fresh = StoredResponse(status: status, fields: kept + news, asked: asked, now: now)
        fresh.body = body
        return fresh
    }

    /// Whether the client has it already (section 4.3.2).
    func isKnown(noneMatch: String?, modifiedSince: String?, now: Int64) -> Bool {
        guard status == 200 else { return false }
        if let noneMatch {
            let tag = self["etag"]?.trimmingPrefix("W/")
            return CacheControl.elements(of: noneMatch).contains { $0 == "*" || $0.trimmingPrefix("W/") == tag }
        }
        guard let since = modifiedSince.flatMap({ HTTPDate($0, now: now) }),
            let modified = time("last-modified", now: now) ?? time("date", now: now)
        else { return false }
        return modified <= since.unixSeconds
    }

    /// The fields for a client, of the whole response or of a 304.
    func fields(isKnown: Bool, now: Int64) -> Fields {
        fields.filter { !isKnown || Self.repeated.contains($0.name) } + [("age", String(age(at: now)))]
    }

    /// In seconds. After the wall clock was set back, the monotonic clock measures it.
    private func age(at now: Int64) -> Int64 {
        let measured = ageAtArrival + (ContinuousClock.now - arrival).components.seconds
        return now - born < measured - Self.clockToleranceSeconds ? measured : max(0, now - born)
    }

    private func time(_ name: String, now: Int64) -> Int64? {
        self[name].flatMap { HTTPDate($0, now: now) }?.unixSeconds
    }
}
