import ApusPrimitives
import Foundation
import Synchronization

/// A value that is read without a lock. It has two slots; a writer fills the one that is not in use and switches to it.
///
/// It follows Ramalhete and Correia, "Left-Right", except that a reader retries if the slots switch meanwhile.
package final class ReadMostly<Value: Sendable>: Sendable {
    // Safe: `value` is written only while the slot is not current and has no readers.
    private final class Slot: @unchecked Sendable {
        let readers = Atomic(0)
        var value: Value

        init(_ value: Value) { self.value = value }
    }

    private let left: Slot
    private let right: Slot
    private let isLeft = Atomic(true)
    private let writer = Locked(())

    package init(_ value: Value) {
        (left, right) = (Slot(value), Slot(value))
    }

    /// `body` must be short: the next write proceeds, but the one after that spins until `body` returns.
    package func read<Part>(_ body: (Value) -> Part) -> Part {
        while true {
            let side = isLeft.load(ordering: .sequentiallyConsistent)
            let slot = side ? left : right
            slot.readers.add(1, ordering: .sequentiallyConsistent)
            defer { slot.readers.subtract(1, ordering: .sequentiallyConsistent) }
            if isLeft.load(ordering: .sequentiallyConsistent) == side { return body(slot.value) }
        }
    }

    package func write(_ value: Value) {
        writer.withLock { _ in
            let side = !isLeft.load(ordering: .sequentiallyConsistent)
            let slot = side ? left : right
            while slot.readers.load(ordering: .sequentiallyConsistent) > 0 { sched_yield() }
            slot.value = value
            isLeft.store(side, ordering: .sequentiallyConsistent)
        }
    }
}
