/**
 * What the processes of the shop offer each other. The compiler checks each call, event and message
 * against it.
 */

export interface Quote {
  readonly item: string
  readonly cents: number
}

export interface Order {
  readonly id: string
  readonly item: string
  readonly count: number
  /** For all pieces together. */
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
  queues: { invoices: Order; nightly: null }
}
