/** A stand-in for the database of a real shop: a single SQLite file that all processes open. */
import { DatabaseSync } from 'node:sqlite'
import type { Order, Quote } from './shop-api.ts'

const FULL_STOCK = 10_000

const db = new DatabaseSync(process.env.SHOP_DATABASE ?? 'shop.sqlite', { timeout: 30_000 })
db.exec(`
  CREATE TABLE IF NOT EXISTS items (
    name TEXT PRIMARY KEY,
    cents INTEGER NOT NULL CHECK (cents > 0),
    stock INTEGER NOT NULL CHECK (stock >= 0)
  ) STRICT;
  CREATE TABLE IF NOT EXISTS invoices (
    order_id TEXT PRIMARY KEY,
    cents INTEGER NOT NULL,
    attempt INTEGER NOT NULL,
    repeats INTEGER NOT NULL DEFAULT 0
  ) STRICT;
  CREATE TABLE IF NOT EXISTS closings (
    due_at TEXT PRIMARY KEY,
    total_cents INTEGER NOT NULL,
    repeats INTEGER NOT NULL DEFAULT 0
  ) STRICT;
  INSERT OR IGNORE INTO items VALUES ('fig', 75, 0), ('pear', 120, 0);
`)

export function quote(item: string): Quote {
  const found = db.prepare('SELECT cents FROM items WHERE name = ?').get(item)
  if (found === undefined) throw new Error(`the shop does not sell ${item}`)
  return { item, cents: Number(found.cents) }
}

export function setPrice(item: string, cents: number): void {
  db.prepare('UPDATE items SET cents = ? WHERE name = ?').run(cents, item)
}

export function reserve(item: string, count: number): void {
  if (!Number.isInteger(count) || count < 1) throw new Error('count must be 1 or more')
  const take = db.prepare(
    'UPDATE items SET stock = stock - :count WHERE name = :item AND stock >= :count',
  )
  if (take.run({ count, item }).changes === 0) throw new Error(`${item} is out of stock`)
}

export function restock(): void {
  db.prepare('UPDATE items SET stock = ?').run(FULL_STOCK)
}

/**
 * Stores the invoice for an order. A queue can redeliver a message after a crash, so a duplicate is
 * only counted and does not create a second invoice.
 */
export function addInvoice({ cents, id }: Order, attempt: number): void {
  db.prepare(`
    INSERT INTO invoices (order_id, cents, attempt) VALUES (?, ?, ?)
    ON CONFLICT DO UPDATE SET repeats = repeats + 1
  `).run(id, cents, attempt)
}

export function closeDay(dueAt: string): void {
  db.prepare(`
    INSERT INTO closings (due_at, total_cents) VALUES (?, (SELECT coalesce(sum(cents), 0) FROM invoices))
    ON CONFLICT DO UPDATE SET repeats = repeats + 1
  `).run(dueAt)
}
