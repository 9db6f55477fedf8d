import Foundation

/// How far a random search goes: a slice of it in `make test` and `make test-system`, all of it in `make prove`.
public enum Search {
    /// `APUS_PROVE=1`, which `make prove` sets.
    public static let isWhole = environment["APUS_PROVE"] == "1"

    private static let environment = ProcessInfo.processInfo.environment
    private static let chosen = environment["APUS_SEED"].flatMap(UInt64.init)
    /// `APUS_SEED_OFFSET`, which `make prove` derives from the commit. It is added to every seed but a chosen one.
    private static let offset: UInt64 = environment["APUS_SEED_OFFSET"].flatMap(UInt64.init) ?? 0

    /// The seed that `APUS_SEED` chooses, or the usual one.
    public static func seed(_ usual: UInt64) -> UInt64 { chosen ?? (usual &+ offset) }

    /// The first seeds of `all`, or all of them; with `APUS_SEED` that one alone.
    public static func seeds(_ slice: Int, of all: ClosedRange<UInt64>) -> [UInt64] {
        seeds(slice, among: isWhole ? Array(all) : Array(all.prefix(slice)))
    }

    /// As `seeds(_:of:)`, for seeds that are not consecutive.
    public static func seeds(_ slice: Int, among all: [UInt64]) -> [UInt64] {
        if let chosen { return [chosen] }
        return all.prefix(isWhole ? all.count : slice).map { $0 &+ offset }
    }

    /// As `seeds(_:of:)`, with new seeds at each whole search that has no offset. The slice is always the same.
    public static func randomSeeds(_ slice: Int, of all: Int) -> [UInt64] {
        let isRandom: Bool = isWhole && offset == 0
        return seeds(slice, among: (1...all).map { isRandom ? UInt64.random(in: 0...UInt64.max) : UInt64($0) })
    }

    /// Returns the number of iterations of a search that has no seeds.
    public static func count(_ slice: Int, of all: Int) -> Int { isWhole ? all : slice }
}
