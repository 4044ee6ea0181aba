/** Remembers what kind of server the drivers of this process have used at each address. */

const PRODUCTS = { mysql: 'MySQL', postgres: 'PostgreSQL', redis: 'Redis' } as const
const SERVERS_MAX = 1_000

const products = new Map<string, string>()

export type ServerKind = keyof typeof PRODUCTS

export function noteProduct(address: string, kind: ServerKind): void {
  if (products.size >= SERVERS_MAX) products.clear()
  products.set(address, PRODUCTS[kind])
}

export function productAt(address: string): string | undefined {
  return products.get(address)
}
