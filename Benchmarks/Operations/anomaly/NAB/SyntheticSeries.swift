import Foundation

/// Generates two weeks of a metric at one sample in five minutes, with two planted faults. The labels are generated.
public struct SyntheticSeries {
    public enum Background: String, CaseIterable, Sendable {
        case steady, daily, weekly, trend, counts, heavyTail, gaps
    }

    public enum Fault: String, CaseIterable, Sendable {
        case spike, dip, shift, flatLine, variance
    }

    private static let rows = 4032
    private static let rowsPerDay = 288
    private static let secondsPerRow: Int64 = 300

    private var noise: Noise

    public init(seed: UInt64) { noise = Noise(seed: seed) }

    /// Returns a series for each background and first fault. The second fault is drawn at random.
    public mutating func all() -> [LabelledSeries] {
        Background.allCases.flatMap { background in
            Fault.allCases.map { series(background, faults: [$0, Fault.allCases[draw(0..<Fault.allCases.count)]]) }
        }
    }

    /// Plants the faults in equal parts of the series after its first quarter.
    public mutating func series(_ background: Background, faults: [Fault]) -> LabelledSeries {
        var values = values(of: background)
        let part = Self.rows * 3 / 4 / max(faults.count, 1)
        let events = faults.enumerated().map { index, fault in
            plant(fault, at: Self.rows / 4 + index * part + draw(0..<part * 3 / 4), in: &values)
        }
        // The exporter is down for an hour or two on some days, but never when a fault begins.
        var missing = Set<Int>()
        for _ in 0..<(background == .gaps ? 8 : 0) {
            let start = draw(0..<Self.rows)
            missing.formUnion(start..<start + draw(12..<24))
        }
        let kept = values.indices.filter { row in !missing.contains(row) || events.contains { $0.contains(row) } }
        return LabelledSeries(
            name: "\(background.rawValue)/\(faults.map(\.rawValue).joined(separator: "-"))",
            seconds: kept.map { Int64($0) * Self.secondsPerRow }, values: kept.map { values[$0] },
            labels: kept.map { row in events.contains { $0.contains(row) } })
    }

    private mutating func draw(_ range: Range<Int>) -> Int {
        range.lowerBound + Int(noise.uniform() * Double(range.count))
    }

    private mutating func values(of background: Background) -> [Double] {
        let correlation = 0.9 * noise.uniform()
        let amplitude = 10 + 30 * noise.uniform()
        var wander = 0.0
        return (0..<Self.rows).map { row in
            wander = correlation * wander + (1 - correlation * correlation).squareRoot() * noise.normal()
            let day = Double(row) / Double(Self.rowsPerDay)
            let season: Double = amplitude * (sin(2 * .pi * day) + 0.3 * sin(4 * .pi * day + 1))
            switch background {
            case .steady: return 100 + 3 * wander
            case .daily, .gaps: return 100 + season + 3 * wander
            case .weekly: return (100 + season) * (Int(day) % 7 < 5 ? 1 : 0.7) + 3 * wander
            case .trend: return 100 + amplitude * day / 4 + 3 * wander
            case .counts: return noise.poisson(mean: 20 + season / 4)
            case .heavyTail: return 100 * exp(0.6 * wander)
            }
        }
    }

    /// Sizes are multiples of the standard deviation around the mean of the surrounding hour, during the day before.
    private mutating func plant(_ fault: Fault, at start: Int, in values: inout [Double]) -> Range<Int> {
        let original = values
        func level(_ row: Int) -> Double { original[row - 6..<row + 6].reduce(0, +) / 12 }
        let squares: [Double] = (start - Self.rowsPerDay..<start).map { pow(original[$0] - level($0), 2) }
        let deviation = (squares.reduce(0, +) / Double(squares.count)).squareRoot()
        let rows = start..<start + (fault == .spike || fault == .dip ? draw(1..<4) : draw(40..<160))
        let size = 1 + noise.uniform()
        let sign: Double = noise.uniform() < 0.5 ? -1 : 1
        for row in rows {
            switch fault {
            case .spike: values[row] += 7 * size * deviation
            case .dip: values[row] -= 7 * size * deviation
            case .shift: values[row] += sign * 3 * size * deviation
            case .flatLine: values[row] = original[start]
            case .variance: values[row] += 2 * size * deviation * noise.normal()
            }
        }
        return rows
    }
}
