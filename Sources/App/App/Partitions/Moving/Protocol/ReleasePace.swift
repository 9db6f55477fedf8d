/// Chooses the slots that a target asks for, and how long their work may be held back. A value without I/O.
struct ReleasePace: Sendable {
    /// The least time for which the source waits for an idle slot.
    static let minTimeout: Duration = .milliseconds(100)

    /// The delay in milliseconds at each level. It stays short for about five seconds, in which a slow request can end.
    private static let delays: [Int] = [0, 10, 20, 40, 40, 40, 40, 80, 160, 320, 640, 1_280]
    private static let attemptsPerLevel: Int = 8
    /// Fewer slots have fewer last changes, and so a shorter switch.
    private static let maxSlots: Int = 8
    private static let maxDelayedSlots: Int = 4

    private var failures: Int = 0
    private var offset: Int = 0

    /// Whether even the longest delay is being tried.
    var isStalled: Bool { failures / Self.attemptsPerLevel == Self.delays.count - 1 }

    /// Adds a release to the request. It rotates through the slots, so that a busy slot does not block the others.
    mutating func ask(for arriving: Set<Int>, in request: inout MoveRequest) {
        let slots: [Int] = arriving.sorted()
        request.delayMilliseconds = Self.delays[failures / Self.attemptsPerLevel]
        let count: Int = min(slots.count, request.delay == .zero ? Self.maxSlots : Self.maxDelayedSlots)
        request.release = Set((offset..<offset + count).map { slots[$0 % slots.count] })
        offset += count
    }

    mutating func record(_ response: MoveRequest.Response) {
        if !response.left.isEmpty {
            failures = failures * 3 / 4
        } else if !isStalled {
            failures += 1
        }
    }
}
