extension Integration {
    /// Gives each recipient its own entry in a notification log. Earlier releases stored one for all recipients of a mail.
    func splitSharedEntry<Entry>(in log: inout [String: Entry]) {
        guard let shared = log.removeValue(forKey: name) else { return }
        for key in logKeys { log[key] = shared }
    }
}
