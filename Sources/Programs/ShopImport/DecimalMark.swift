/// The character before the decimals of a number.
public enum DecimalMark: String, CaseIterable, Sendable { case point, comma }
