/// What one detector makes of a sample.
struct Opinion {
    /// The weighted sum of the novelties of its signals: 0 if all is as before.
    let evidence: Double
    /// What to tell people if the evidence suffices.
    let finding: AnomalyVerdict.Finding
}
