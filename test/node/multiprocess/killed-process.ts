/** Kills a process under load, and checks the outcome of every call. */
import { expect } from 'vitest'
import { Load } from './load.ts'
import { isAlive, type RunningMachine } from './running-machine.ts'

/** Resolves with the errors of the calls that were lost. */
export async function killUnderLoad(
  machine: RunningMachine,
  client: ConstructorParameters<typeof Load>[0],
  victim: number,
): Promise<unknown[]> {
  const load = new Load(client)
  // Wait for some replies, because calls sent before the first reply have no sequence numbers yet.
  await expect.poll(() => load.pids.size >= 2 && load.answered.length > 100).toBe(true)
  load.victim = victim
  await expect.poll(() => isAlive(victim)).toBe(false)
  const sentUntilDeath = load.sent
  await expect.poll(() => load.answered.some(({ id }) => id > sentUntilDeath)).toBe(true)
  await load.stop()

  const { ran } = machine
  const answered = new Set(load.answered.map(({ id }) => id))
  const ranUnanswered = ran.filter(({ id, pid }) => pid === victim && !answered.has(id))
  const ascending = (ids: Iterable<number>) => [...ids].sort((a, b) => a - b)
  // Each call ran exactly once, including calls that were queued in the killed process or had only
  // been forwarded by it.
  expect(ascending(ran.map(({ id }) => id))).toEqual(
    Array.from({ length: load.sent }, (_, id) => id),
  )
  expect(ascending(load.failed.keys())).toEqual(ascending(ranUnanswered.map(({ id }) => id)))
  expect(load.failed.size).toBeGreaterThan(0)
  expect(answered.size + load.failed.size).toBe(load.sent)
  machine.write('ran', '')
  return [...load.failed.values()]
}
