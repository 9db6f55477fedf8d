// Nearly every part of the shop works with the lines of an order.
@_exported public import struct ApusStock.StockClaim
