/// A kind of fault that can be removed from a plan, in order to shrink a failure.
package enum Fault: String, CaseIterable, Sendable {
    /// Messages are lost, duplicated, delayed or reordered.
    case drops, doubles, delays, reordering
    /// Links or groups of nodes are partitioned, in one direction or both.
    case cuts
    case crashes
    /// A node crashes partway through processing a `Ready`.
    case halfway
    /// A crash tears the last write; a write stalls; the disk fails and stops the node; the disk is full.
    case tornWrites, stalls, diskErrors, fullDisks
    /// Clocks run fast or slow; stand still and catch up.
    case drift, jumps
    case memberChanges, transfers, coups, snapshots, leaseReads
    /// Inputs are stepped in batches, effects carried out in any order.
    case batching
}
