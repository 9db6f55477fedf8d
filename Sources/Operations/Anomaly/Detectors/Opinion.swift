/// One detector's assessment of a sample.
struct Opinion {
    /// The sum of the novelties of its signals: 0 if all is as before.
    let evidence: Double
    /// The explanation, for when the detector agrees with an alarm.
    let finding: AnomalyVerdict.Finding
}
