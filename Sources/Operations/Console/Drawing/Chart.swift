import ApusPromQL
import Foundation

/// Series over time, as SVG. Only the lines are stretched: text keeps its size at any width.
struct Chart {
    struct Line {
        let name: String
        let samples: [Sample]
        /// Nil takes the next colour of the palette.
        var tone: HTML.Tone?
    }

    /// A single observation with a link, such as an exemplar.
    struct Dot {
        let sample: Sample
        let title: String
        let link: String
    }

    static let maximumLines = 12
    static let colours = 6

    let period: Period
    let lines: [Line]
    var format: (Double) -> String = Figures.number
    var dots: [Dot] = []
    /// The changes to mark with dashed vertical lines.
    var marks: [AuditEntry] = []

    /// - Parameter title: the text for screen readers.
    func html(_ title: String) -> HTML {
        guard let scale else { return .empty("No data in this time range.") }
        let legend: [HTML] = shown.enumerated().filter { !$1.name.isEmpty }.map {
            "<span class='\(colour($1, $0))'>\($1.name.shortened(to: 200))</span>"
        }
        let rules: [HTML] = [0, 50, 100].map { "<line class='rule' x2='100%' y1='\($0)%' y2='\($0)%'/>" }
        let marks: [HTML] = marks.filter { period.milliseconds.contains($0.time.unixMilliseconds) }.prefix(50).map {
            let x = x($0.time.unixMilliseconds)
            return """
                <line class='mark' x1='\(at: x)%' x2='\(at: x)%' y2='100%'><title>\($0.action) \($0.subject)</title></line>
                """
        }
        let dots: [HTML] = dots.map {
            """
            <a href='\($0.link)' tabindex='-1'><circle class='dot' cx='\(at: x($0.sample.time))%'
            cy='\(at: y($0.sample.value, scale))%' r='4'><title>\($0.title)</title></circle></a>
            """
        }
        let values = [scale.upperBound, scale.lowerBound / 2 + scale.upperBound / 2, scale.lowerBound].map(format)
        let (from, to) = (period.milliseconds.lowerBound, period.milliseconds.upperBound)
        let times = [from, (from + to) / 2, to].map { (time: Int64) -> String in
            let date: Date = Date(unixMilliseconds: time)
            let day: String = period.length > .seconds(86_400) ? "\(date.ISO8601Format().dropFirst(5).prefix(5)) " : ""
            return day + Figures.clock(date, length: 5)
        }
        return """
            <figure class='chart'>\(HTML.axis("y", values))<svg role='img' aria-label='\(title)'>\(rules)\(marks)
            <svg viewBox='0 0 100 100' preserveAspectRatio='none'>\(paths(scale))</svg>\(dots)</svg>
            \(HTML.axis("x", [times[0], times[1], times[2] + " UTC"]))<figcaption>\(legend)
            \(if: !dots.isEmpty, "<span class='c2'>exemplar</span>")\(if: !marks.isEmpty, "<span class='warning'>change</span>")
            \(if: lines.count > shown.count, "<small>and \(lines.count - shown.count) more, not drawn</small>")</figcaption></figure>
            """
    }

    /// A sparkline without axes.
    var small: HTML {
        "<svg class='spark' viewBox='0 0 100 100' preserveAspectRatio='none' aria-hidden='true'><path class='rule' d='M0 100H100'/>\(scale.map(paths) ?? [])</svg>"
    }

    private var shown: ArraySlice<Line> { lines.prefix(Self.maximumLines) }

    /// The range of the y axis, which includes 0 and ends at round numbers.
    private var scale: ClosedRange<Double>? {
        let values = (shown.flatMap(\.samples) + dots.map(\.sample)).map(\.value).filter(\.isFinite)
        guard let low = values.min(), let high = values.max() else { return nil }
        func round(_ size: Double) -> Double {
            guard size > 0 else { return 0 }
            let unit = pow(10, log10(size).rounded(.down))
            return [1, 2, 4, 6, 8, 10].map { $0 * unit }.first { $0 >= size && $0.isFinite } ?? size
        }
        return (low < 0 ? -round(-low) : 0)...(low == 0 && high == 0 ? 1 : round(high))
    }

    private func x(_ time: Int64) -> Double {
        let span = period.milliseconds
        return min(max(Double(time - span.lowerBound) / Double(span.upperBound - span.lowerBound), 0), 1) * 100
    }

    private func y(_ value: Double, _ scale: ClosedRange<Double>) -> Double {
        100 - (value - scale.lowerBound) / (scale.upperBound - scale.lowerBound) * 100
    }

    private func colour(_ line: Line, _ index: Int) -> String { line.tone?.rawValue ?? "c\(index % Self.colours)" }

    /// A step without a value is a gap.
    private func paths(_ scale: ClosedRange<Double>) -> [HTML] {
        shown.enumerated().map { index, line in
            var last: Int64?
            let moves: [HTML] = line.samples.filter(\.value.isFinite).map { sample in
                defer { last = sample.time }
                let point: HTML = "\(at: x(sample.time)) \(at: y(sample.value, scale))"
                return last == sample.time - period.stepMilliseconds ? "L\(point)" : "M\(point)h0"
            }
            return "<path class='line \(colour(line, index))' d='\(moves)'/>"
        }
    }
}

extension HTML {
    static func axis(_ direction: String, _ labels: [String]) -> HTML {
        "<div class='axis \(direction)'>\(labels.map { "<span>\($0)</span>" as HTML })</div>"
    }
}
