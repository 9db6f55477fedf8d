import ApusApp

/// Draws a product, since the catalog has no photos. Its ID selects the color, the landscape and the motif.
enum ProductArt {
    /// Two SVG paths in a square of 64 units: a filled shape, and lines on top of it.
    private typealias Motif = (shape: String, lines: String)

    static func picture(of id: String) -> HTML {
        // Unlike `hashValue`, this is the same in every process.
        let seed: Int = id.utf8.reduce(0) { ($0 * 131 + Int($1)) % 1_000_003 }
        let motif: Motif = samples[id] ?? packages[seed % packages.count]
        return """
            <svg class='art hue\(seed % 7)' viewBox='0 0 120 80' preserveAspectRatio='xMidYMid slice' aria-hidden='true'>
            <circle cx='\(34 + seed % 53)' cy='\(26 + seed % 11)' r='\(17 + seed % 5)'/>
            <path d='M0 \(54 + seed % 13)Q30 \(48 + seed % 19) 60 60T120 \(50 + seed % 17)V80H0z'/>
            <g transform='translate(28 8)'><path d='\(motif.shape)'/><path fill='none' d='\(motif.lines)'/></g></svg>
            """
    }

    private static func circle(_ x: Int, _ y: Int, _ radius: Int) -> String {
        "M\(x - radius) \(y)a\(radius) \(radius) 0 0 1 \(2 * radius) 0a\(radius) \(radius) 0 0 1 \(-2 * radius) 0"
    }

    private static func bird(_ x: Int, _ y: Int) -> String { "M\(x - 8) \(y)q4-5 8 1q4-6 8-1" }

    private static let packages: [Motif] = [
        ("M32 9l22 11v26L32 57 10 46V20z", "M10 20l22 11 22-11M32 31v26M21 14.5l22 11v9"),
        ("M15 21h34l3 36H12z", "M24 27V16a8 8 0 0 1 16 0v11" + bird(32, 43)),
        ("M10 21h44v9H10zM13 30h38v26H13z", "M29 21v35M35 21v35M32 21C12 19 24 0 32 21C40 0 52 19 32 21"),
    ]

    /// The motifs of the products that a new shop starts with.
    private static let samples: [String: Motif] = [
        "nest-box": (
            "M15 27L32 12l17 15-3 30H18zM8 27L32 6l24 21-3 3.5L32 12 11 30.5z", circle(32, 33, 6) + "M28 45h8M18 51h28"
        ),
        "binoculars": (
            "M6 42l7-22h14l1 24a11 11 0 0 1-22-2zM58 42l-7-22H37l-1 24a11 11 0 0 0 22-2zM16 13h9v7h-9zM39 13h9v7h-9z",
            "M28 26h8M28 33h8" + circle(17, 43, 7) + circle(47, 43, 7)
        ),
        "field-guide": (
            "M32 17q-12-7-27-3v37q15-4 27 3q12-7 27-3V14q-15-4-27 3z",
            "M32 17v37M39 24l13-2M39 31l13-2M39 38l9-1.5M13 40l11 1" + bird(18, 29)
        ),
        "sky-notebook": (
            "M12 8h29q4 0 4 4v41q0 4-4 4H12zM51 16h5v33l-2.5 7-2.5-7z",
            "M9 16h6M9 27h6M9 38h6M9 49h6M22 18h15v9H22zM51 22h5"
        ),
        "call-player": (
            "M15 10h22q4 0 4 4v39q0 4-4 4H15q-4 0-4-4V14q0-4 4-4z",
            "M47 26q4 7 0 14M53 21q7 12 0 24\(circle(26, 40, 10))\(circle(26, 40, 3))\(circle(26, 20, 3))"
        ),
        "enamel-mug": (
            "M12 22h34v28q0 7-7 7H19q-7 0-7-7z",
            "M12 26h34M46 30c15-2 15 20 0 18M24 16c-4-4 4-6 0-10M34 16c-4-4 4-6 0-10" + bird(29, 41)
        ),
        "wind-vane": (
            "M46 15l12 6-12 6zM6 14h10l6 7-6 7H6l5-7zM23 58l4-6h10l4 6z" + circle(32, 8, 3),
            "M32 11v41M22 21h24M19 36l26 7M19 43l26-7"
        ),
        "window-film": (
            "M12 8h40v45H12zM8 53h48v4H8z",
            "M32 8v45M12 30h40"
                + (0..<16).map { circle([18, 26, 38, 46][$0 % 4], [15, 23, 37, 45][$0 / 4], 1) }.joined()
        ),
        "rescue-kit": (
            "M12 20h40q4 0 4 4v28q0 4-4 4H12q-4 0-4-4V24q0-4 4-4z",
            "M23 20v-5q0-3 3-3h12q3 0 3 3v5M29 29h6v6h6v6h-6v6h-6v-6h-6v-6h6z"
        ),
        "star-map": (
            circle(32, 32, 26),
            "M17 28l8-2 5 4 5 4 11-1-2 8-8 1-1-8M38 18v6M35 21h6M24 40v4M22 42h4" + circle(32, 32, 21)
        ),
        "rain-jacket": (
            "M23 19C19 1 45 1 41 19l9 4 8 26-7 2-5-16v23H18V35l-5 16-7-2 8-26z",
            "M23 19l9 6 9-6M32 25v33M32 21c-13-13 13-13 0 0M26 43l-3 7M38 43l3 7"
        ),
        "first-light-print": (
            "M11 6h42v52H11z", "M16 11h32v42H16zM16 42h32M23 42a9 9 0 0 1 18 0M26 47h12" + bird(32, 22)
        ),
    ]
}
