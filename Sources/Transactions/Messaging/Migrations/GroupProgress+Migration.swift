extension GroupProgress {
    /// Counts the unfinished messages that a log has dropped, as those of version 0.3.0 and earlier did.
    mutating func expire(before offset: Int) {
        expired -= finished.count
        finish(0..<offset)
        expired += finished.count
    }
}
