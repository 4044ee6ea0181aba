/**
 * A cluster client of either release, which uses the application without a break. It answers the
 * message `round` once it has done more of each kind of work, and `end` with its report.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Mpreg from '../../src/index.ts'

export interface TrafficOptions {
  readonly entry: string
  readonly seeds: readonly string[]
  /** The prefix of all ids. */
  readonly name: string
}

export interface TrafficReport {
  /** The effects that the accepted work must have. */
  readonly effects: readonly string[]
  /** The orders whose runs must be cancelled. */
  readonly cancelled: readonly string[]
  /** The errors, each after its kind of work. Work that has failed is repeated with the same id. */
  readonly errors: readonly string[]
}

const PAUSE_MS = 150
/** This many runs wait for their second event at any time. */
const OPEN_ORDERS = 3

const { entry, name, seeds }: TrafficOptions = JSON.parse(process.argv[2] ?? '')
const { connectCluster }: typeof Mpreg = await import(entry)
const client = await connectCluster({ seeds })
const report = { effects: [] as string[], cancelled: [] as string[], errors: [] as string[] }
let isEnding = false
let token = 0

async function retried<T>(kind: string, work: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await work()
    } catch (error) {
      report.errors.push(`${kind}: ${error}`)
      await sleep(PAUSE_MS)
    }
  }
}

function sendEvent(event: string, id: string, data: object): Promise<unknown> {
  return retried('event', async () => (await client.events.send(event, data, { id })).effects())
}

/** These events name only the user, so that `match` must find the run. */
async function closeOrder(no: number): Promise<void> {
  const order = `${name}-${no}`
  const isPaid = no % 2 === 0
  await sendEvent(isPaid ? 'paid' : 'left', order, { user: `user-${order}` })
  if (isPaid) report.effects.push(`shipped ${order}`)
  else report.cancelled.push(order)
}

const WORK = {
  async call() {
    const cents = await retried('call', () => client.call('price', 'fig'))
    if (cents !== 75) throw new Error(`a fig costs ${cents}`)
  },
  async send(no: number) {
    const messageId = `${name}-${no}`
    await retried('send', () => client.send('mails', messageId, { messageId }))
    report.effects.push(`mailed ${messageId}`)
  },
  async order(no: number) {
    const order = `${name}-${no}`
    await sendEvent('placed', order, { order, user: `user-${order}` })
    report.effects.push(`counted ${order}`)
    if (no >= OPEN_ORDERS) await closeOrder(no - OPEN_ORDERS)
  },
  async lock() {
    const lock = await retried('lock', () => client.coordination.lock(name, { leaseSeconds: 10 }))
    if (lock.token <= token) throw new Error(`the token ${lock.token} follows ${token}`)
    token = lock.token
    await retried('lock', () => lock.release())
  },
}

const done = { call: 0, send: 0, order: 0, lock: 0 }
const kinds = Object.keys(WORK) as (keyof typeof WORK)[]
const working = kinds.map(async (kind) => {
  for (; !isEnding; done[kind]++) {
    await WORK[kind](done[kind])
    await sleep(PAUSE_MS)
  }
})

process.on('message', async (message) => {
  const before = { ...done }
  while (kinds.some((kind) => done[kind] <= before[kind] + OPEN_ORDERS)) await sleep(20)
  if (message === 'end') {
    isEnding = true
    await Promise.all(working)
    for (let no = done.order - OPEN_ORDERS; no < done.order; no++) await closeOrder(no)
  }
  process.send?.(report satisfies TrafficReport)
})
process.once('disconnect', () => process.exit(1))
process.send?.('ready')
