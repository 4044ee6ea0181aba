/** Counts the statements with which a node on PostgreSQL turns a burst of events into runs. */
import { expect, vi } from 'vitest'
import { PostgresConnection } from '../../../src/core/storage/postgres/connection.ts'
import type * as mpreg from '../../../src/index.ts'
import { startNode } from '../../support/nodes.ts'
import { DAY } from './model.ts'

const TRIGGERS = {
  plain: {},
  batch: { batch: { max: 100, maxMs: DAY } },
  debounce: { debounce: { quietMs: 1, maxMs: 1 } },
}
/** Only the statements about particular jobs count, because polls depend on the machine's speed. */
const JOB_ID = /^(?:row~|batch-|debounce-)/

export async function checkBurstCost(storage: mpreg.SettingsInput, size: number): Promise<void> {
  const plain = await statementsOf(storage, 'plain', size)
  for (const kind of ['batch', 'debounce'] as const)
    expect(await statementsOf(storage, kind, size), kind).toBeLessThanOrEqual(plain)
}

async function statementsOf(
  storage: mpreg.SettingsInput,
  kind: keyof typeof TRIGGERS,
  size: number,
): Promise<number> {
  const node = await startNode({ ...storage, clusterId: kind })
  const all = Array.from({ length: size }, (_, n) => n)
  const got: number[] = []
  const done = Promise.withResolvers<void>()
  function work(_: unknown, input: number | number[]): void {
    got.push(...[input].flat())
    if (kind === 'debounce' ? input === size - 1 : got.length === size) done.resolve()
  }
  await node.workflow('w', work, { on: { event: 'row', ...TRIGGERS[kind] } }).ready
  await node.call('queue_pause', 'mpreg.events')
  for (let at = 0; at < size; at += 500)
    await node.events.sendMany(all.slice(at, at + 500).map((data) => ({ name: 'row', data })))
  using query = vi.spyOn(PostgresConnection.prototype, 'query')
  await node.call('queue_resume', 'mpreg.events')
  await done.promise
  const { calls } = query.mock
  const { length } = calls.filter(([, values]) =>
    values.flat().some((one) => JOB_ID.test(`${one}`)),
  )
  console.log(`${kind}: ${size} events, ${length} statements about jobs, ${calls.length} in all`)
  await node.stop()
  if (kind !== 'debounce') expect(got.sort((a, b) => a - b)).toEqual(all)
  return length
}
