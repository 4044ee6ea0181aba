/**
 * Stand-ins for a real application's database and payment provider. They use files in the working
 * directory, which all replicas share. Repeating any of these calls does no harm.
 */
import { createHash } from 'node:crypto'
import { appendFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import type { Turn } from './contract.ts'

for (const folder of ['chats', 'holds', 'refunds']) await mkdir(folder, { recursive: true })
const hash = (text: string) => createHash('sha256').update(text).digest('hex')

/** Adds a turn to the user's chat, or adds fields to the turn with the same run. */
export function saveTurn(user: string, turn: Turn): Promise<void> {
  return appendFile(`chats/${hash(user)}`, `${JSON.stringify(turn)}\n`)
}

export async function listTurns(user: string): Promise<Turn[]> {
  const text = await readFile(`chats/${hash(user)}`, { encoding: 'utf8', flag: 'a+' })
  const saved: Turn[] = text
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line))
  return [...Map.groupBy(saved, ({ runId }) => runId).values()].map((parts) =>
    Object.assign({}, ...parts),
  )
}

export const trackOrder = async (order: string) => `Order ${order} arrives tomorrow.`
export const holdRefund = (key: string, order: string) => writeFile(`holds/${hash(key)}`, order)
export const releaseHold = (key: string) => rm(`holds/${hash(key)}`, { force: true })
export const payRefund = (key: string, order: string) => writeFile(`refunds/${hash(key)}`, order)
