import ApusRaft

/// A client that runs one operation at a time, and retries it until it gets a response.
struct SimulatedClient {
    var sequence: UInt32 = 0
    /// Counts requests, so that the timeout of an earlier one does nothing.
    var attempt = 0
    /// The index of the current operation in the history; nil between operations.
    var operation: Int?
    var leader: Int?
    /// Operations still to begin; decided when the faults end.
    var left = Int.max
}
