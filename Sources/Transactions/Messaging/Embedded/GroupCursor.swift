import ApusStorage

/// Decides where a group reads next, and which of the messages there it loads. It does no I/O.
///
/// A key that has had its share of the window is parked: the group reads on past its messages, and returns for them once
/// the loaded ones are finished. Nothing here is stored. After a restart, reading the unfinished messages parks the key again.
struct GroupCursor {
    /// One read of consecutive messages.
    struct Pass {
        /// Where the pass begins. It cannot load keys that are parked before this, because it would skip their messages.
        let start: LogMark
        /// The keys that this pass has parked.
        fileprivate var stopped: Set<String> = []
    }

    /// Every unfinished message before this mark is either loaded or has a parked key.
    private(set) var head: LogMark
    /// The mark of each parked key, from which on none of its messages is loaded.
    private(set) var parked: [String: LogMark] = [:]
    private(set) var window: ReadAheadWindow
    /// The parked keys without a loaded message. They are read before the head moves, so the window also bounds `parked`.
    private var resumable: Set<String> = []

    init(at start: LogMark, windowBytes: Int) {
        head = start
        window = ReadAheadWindow(bytes: windowBytes)
    }

    /// Returns the next read, or nil if the window is full or nothing before the offset `end` can be loaded.
    func nextPass(before end: Int) -> Pass? {
        guard window.room > 0 else { return nil }
        // Comparing the positions too makes the choice independent of the set's order.
        let earliest: LogMark? = resumable.compactMap { parked[$0] }.min {
            ($0.offset, $0.position.segment, $0.position.byte) < ($1.offset, $1.position.segment, $1.position.byte)
        }
        if let earliest { return Pass(start: earliest) }
        return head.offset < end ? Pass(start: head) : nil
    }

    /// Returns whether an unfinished message is to be loaded now. If so, it counts towards the window until `finish`.
    ///
    /// - Parameter position: the position at which the read began.
    mutating func load(_ stored: StoredMessage, readFrom position: SegmentedLog.Position, in pass: inout Pass) -> Bool {
        let key: String? = stored.message.key
        if let key, let mark = parked[key] {
            guard mark.offset >= pass.start.offset, mark.offset <= stored.offset, !pass.stopped.contains(key) else {
                return false
            }
            resumable.remove(key)
        } else if stored.offset < head.offset {
            return false
        }
        if let key, window.isFull(for: key) {
            parked[key] = LogMark(offset: stored.offset, time: stored.time, position: position)
            pass.stopped.insert(key)
            return false
        }
        window.insert(stored.message, at: stored.offset)
        return true
    }

    /// Ends a pass that has offered `load` all unfinished messages before `end`.
    mutating func end(_ pass: Pass, at end: LogMark) {
        let wasBehind: Bool = pass.start.offset < head.offset
        let hasCaughtUp: Bool = end.offset >= head.offset
        if hasCaughtUp { head = end }
        guard wasBehind else { return }
        // All keys that the pass has served move together, so that they share their next read too.
        let served: [String] = parked.compactMap { key, mark in
            mark.offset >= pass.start.offset && mark.offset <= end.offset && !pass.stopped.contains(key) ? key : nil
        }
        for key in served {
            parked[key] = hasCaughtUp ? nil : end
            if hasCaughtUp { resumable.remove(key) }
        }
    }

    /// Frees the room of a loaded message.
    mutating func finish(_ offset: Int) {
        guard let key = window.remove(at: offset), parked[key] != nil, !window.contains(key: key) else { return }
        resumable.insert(key)
    }
}
