import ApusPrimitives

/// The attributes by which a canary release selects a reader of settings.
public struct ConfigAudience: Hashable, Sendable {
    /// The ID of an instance, or a client's address.
    public var instance: String?
    public var tags: Set<String>

    public init(instance: String? = nil, tags: Set<String> = []) {
        self.instance = instance
        self.tags = tags
    }
}

/// Selects the readers of a canary release: those that have one of the tags, are listed, or fall within the percentage.
public struct GrayRule: Hashable, Codable, Sendable, CustomStringConvertible {
    public var tags: Set<String>
    public var instances: Set<String>
    /// 0 to 100, by a hash of the instance's ID: raising it only adds instances.
    public var percent: Int

    public init(tags: Set<String> = [], instances: Set<String> = [], percent: Int = 0) {
        self.tags = tags
        self.instances = instances
        self.percent = percent
    }

    package func includes(_ audience: ConfigAudience) -> Bool {
        if percent >= 100 || !tags.isDisjoint(with: audience.tags) { return true }
        guard let instance = audience.instance else { return false }
        return instances.contains(instance) || Int(CRC32C.checksum(instance.utf8) % 100) < percent
    }

    public var description: String {
        let named = tags.sorted().map { "tag \($0)" } + instances.sorted().map { "instance \($0)" }
        return (named + (percent > 0 ? ["\(percent) %"] : [])).joined(separator: ", ")
    }
}
