/** Tests a node that is killed while it runs an operator action. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { type Actor, startActor } from '../../support/actor.ts'
import { addQueue } from '../../support/add-queue.ts'
import { startMonitored } from '../../support/monitored-node.ts'

interface Answer {
  readonly records?: readonly { readonly id: string }[]
}

const SOURCES = new URL('../../../src/index.ts', import.meta.url).href
const TOKEN = 'operators-only'
/**
 * The cluster name is unique because elm keeps dialling the port of the killed node. A node of
 * another test may get that port, and must not join.
 */
const CLUSTER = `killed-action-${process.pid}`
const MESSAGES = 300
/** The number of messages that the other queue accepts before the node is killed. */
const ACCEPTED = 50
const WAIT = { timeout: 60_000, interval: 50 }
const stops: (() => Promise<unknown>)[] = []

afterEach(async () => {
  vi.restoreAllMocks()
  for (const stop of stops.splice(0).reverse()) await stop()
})

it('an action interrupted by a kill is completed once after the restart, as its audit record and a repeated request confirm', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-killed-'))
  stops.push(async () => rmSync(dataDir, { recursive: true, force: true }))
  const elm = await startMonitored({ name: 'elm', clusterId: CLUSTER, enableDefaultQueue: true })
  stops.push(() => elm.stop())
  await addQueue(elm.node, 'letters')
  const letters = elm.node.queues?.get('letters')
  if (letters === undefined) throw new Error('elm has no queue')
  const settings: SettingsInput = {
    host: '127.0.0.1',
    port: 0,
    monitoringPort: 0,
    name: 'oak',
    clusterId: CLUSTER,
    peers: [elm.node.url],
    mgmtEnabled: true,
    monitoringToken: TOKEN,
    enableDefaultQueue: true,
    persistenceConfig: { mode: 'sqlite', dataDir },
    logLevel: 'CRITICAL',
  }
  const start = async (): Promise<Actor> => {
    const node = await startActor(SOURCES)
    stops.push(() => node.end())
    await node.start(settings)
    return node
  }
  const ask = async (node: Actor, path: string, body?: object): Promise<Answer> => {
    const headers = {
      Authorization: `Bearer ${TOKEN}`,
      'Content-Type': 'application/json',
      'Idempotency-Key': 'once',
    }
    const init = body && { method: 'POST', body: JSON.stringify(body) }
    const response = await fetch(`${node.monitoringUrl}/mgmt/v1/${path}`, { headers, ...init })
    return (await response.json()) as Answer
  }
  const waiting = async (node: Actor) => {
    const info = await node.ask('node', 'call', 'queue_info', 'mails')
    const { statistics } = info as { readonly statistics: { readonly current_queue_size: number } }
    return statistics.current_queue_size
  }

  const node = await start()
  await node.ask('program', 'addQueue', 'mails')
  for (let number = 0; number < MESSAGES; number++)
    void node.ask('node', 'send', 'mails', { number })
  await vi.waitFor(async () => expect(await waiting(node)).toBe(MESSAGES), WAIT)
  // A move is refused if the node does not know the target queue yet.
  const found = () => node.ask('queues', 'discover', 'letters')
  await vi.waitFor(async () => expect(await found()).toHaveLength(1), WAIT)

  // The other queue accepts some of the messages and never answers for the rest, so the move cannot
  // finish before the node is killed.
  const { promise: isInTheMiddle, resolve } = Promise.withResolvers<void>()
  const enqueue = letters.enqueue.bind(letters)
  let sent = 0
  vi.spyOn(letters, 'enqueue').mockImplementation((...message) => {
    sent++
    if (sent <= ACCEPTED) return enqueue(...message)
    resolve()
    return new Promise(() => {})
  })
  const order = { to: 'letters', reason: 'mended' }
  const lost = ask(node, 'queue/mails/move', order).catch(() => 'no answer')
  await isInTheMiddle
  await node.end('SIGKILL')
  await lost
  vi.restoreAllMocks()
  expect(letters.statistics().current_queue_size).toBe(ACCEPTED)

  const again = await start()
  await vi.waitFor(async () => expect((await ask(again, 'audit')).records).toHaveLength(1), WAIT)
  expect(await waiting(again)).toBe(0)
  expect(letters.statistics().current_queue_size).toBe(MESSAGES)
  const { records } = await ask(again, 'audit')
  expect(records).toMatchObject([{ action: 'queue.move', reason: 'mended', outcome: 'done' }])
  expect(await ask(again, 'queue/mails/move', order)).toMatchObject({
    summary: expect.stringMatching(/killed meanwhile.*300 messages went from mails to letters/),
    audit_id: records?.[0]?.id,
  })
})
