// Nearly every part of the shop works with prices, products and the lines of an order.
@_exported public import ApusShopValues

@_exported public import struct ApusStock.StockClaim
