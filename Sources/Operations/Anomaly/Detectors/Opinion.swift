struct Opinion {
    /// The sum of the novelties of the detector's signals; 0 if nothing is new.
    let evidence: Double
    /// The explanation, for when the detector agrees with an alarm.
    let finding: AnomalyVerdict.Finding
}
