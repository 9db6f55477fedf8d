/// One address at which a site answers the others.
public struct DoorID: Hashable, Comparable, Sendable, Codable {
    public var site: String
    /// In the site's list of links, from 0.
    public var index: Int

    public init(site: String, index: Int) {
        (self.site, self.index) = (site, index)
    }

    public static func < (left: Self, right: Self) -> Bool { (left.site, left.index) < (right.site, right.index) }
}

/// What a door says about its site.
public struct DoorState: Sendable, Equatable, Codable {
    public var isReady: Bool
    public var isDraining: Bool
    /// From 0 to 1.
    public var load: Double

    public init(isReady: Bool, isDraining: Bool = false, load: Double = 0) {
        (self.isReady, self.isDraining, self.load) = (isReady, isDraining, load)
    }
}

/// A sign of life of a door, as sites pass it on. It has an age instead of a time, so no two clocks are ever compared.
public struct DoorRecord: Sendable, Equatable, Codable {
    public var door: DoorID
    public var state: DoorState
    public var hasMajority: Bool
    public var ageMilliseconds: UInt32
}
