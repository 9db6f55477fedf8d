public import Foundation

/// The series of the Numenta Anomaly Benchmark, with the windows that its authors labelled and its cost profiles.
public struct NABCorpus {
    public struct Unreadable: Error, CustomStringConvertible {
        public let description: String
    }

    public let series: [LabelledSeries]
    public let profiles: [String: NABScorer.Costs]

    /// - Parameter folder: has `data/`, and `windows.json` and `profiles.json` beside it, or as in a clone of NAB
    ///   `labels/combined_windows.json` and `config/profiles.json`.
    public init(folder: URL) throws {
        func read<Content: Decodable>(_ names: String...) throws -> Content {
            for name in names {
                guard let data = try? Data(contentsOf: folder.appending(path: name)) else { continue }
                do { return try JSONDecoder().decode(Content.self, from: data) } catch {
                    throw Unreadable(description: "\(name) is not in NAB's format: \(error)")
                }
            }
            throw Unreadable(description: "\(folder.path) has no \(names.joined(separator: " or "))")
        }
        let windows: [String: [[String]]] = try read("windows.json", "labels/combined_windows.json")
        let costs: [String: [String: NABScorer.Costs]] = try read("profiles.json", "config/profiles.json")
        profiles = costs.compactMapValues { $0["CostMatrix"] }
        series = try windows.sorted { $0.key < $1.key }.map { name, windows in
            guard let text = try? String(contentsOf: folder.appending(path: "data/\(name)"), encoding: .utf8) else {
                throw Unreadable(description: "data/\(name) has windows, but cannot be read")
            }
            return try Self.series(name, text: text, windows: windows)
        }
    }

    private static func series(_ name: String, text: String, windows: [[String]]) throws -> LabelledSeries {
        var series = LabelledSeries(name: name, seconds: [], values: [], windows: [])
        for line in text.split(whereSeparator: \.isNewline).dropFirst() {
            let cells = line.split(separator: ",")
            guard cells.count == 2, let seconds = LabelledSeries.seconds(cells[0]), let value = Double(cells[1]) else {
                throw Unreadable(description: "data/\(name): '\(line)' is not a time and a value")
            }
            series.seconds.append(seconds)
            series.values.append(value)
        }
        series.windows = try windows.map { window in
            let rows = window.compactMap { LabelledSeries.seconds($0[...]).flatMap(series.seconds.firstIndex(of:)) }
            guard rows.count == 2, rows[0] <= rows[1] else {
                throw Unreadable(description: "data/\(name) has no rows for the window \(window)")
            }
            return rows[0]...rows[1]
        }
        return series
    }
}
