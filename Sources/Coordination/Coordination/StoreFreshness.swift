/// How current a local copy of a coordination store's data is.
package enum StoreFreshness: Hashable, Sendable {
    /// The store has not been reached yet.
    case neverSynced
    /// Changes arrive as they happen.
    case live
    /// The store is unavailable; the copy has the last known data.
    case lastKnown
}
