/**
 * The API that the shop's processes offer each other. The compiler checks every call, event and
 * message against these types.
 */

export interface Quote {
  readonly item: string
  readonly cents: number
}

export interface Order {
  readonly id: string
  readonly item: string
  readonly count: number
  /** The total price of the order. */
  readonly cents: number
}

export interface Shop {
  functions: {
    'prices.quote'(item: string): Quote
    'stock.reserve'(item: string, count: number): void
  }
  topics: {
    'orders.created': Order
    'orders.invoiced': Order & { readonly by: string }
  }
  queues: { [name: `invoices-${string}`]: Order; nightly: null }
}
