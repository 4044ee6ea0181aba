import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { logLines } from '../../../test/support/log-lines.ts'
import { createVirtualEnv } from '../../core/base/index.ts'
import { RetriedWrites } from './retried-writes.ts'

const NOW_MS = 1_700_000_000_000
const IN_A_DAY_MS = NOW_MS + 86_400_000

function start() {
  const env = createVirtualEnv({ seed: 1, startWall: NOW_MS / 1000 })
  const { lines, log } = logLines()
  const storage = { isUp: true, attempts: 0, keys: new Set<string>() }
  async function put(_namespace: string, key: string): Promise<void> {
    storage.attempts++
    if (!storage.isUp || key === 'poison') throw new Error('down')
    storage.keys.add(key)
  }
  const writes = new RetriedWrites(env, { put }, { log, namespace: 'n', subject: 'a ban' })
  return { env, lines, storage, writes }
}

describe('a retried write', () => {
  it('resolves only when it is stored, which is within five seconds of the end of any outage', async () => {
    const steps = fc.array(fc.oneof(fc.constantFrom('put', 'down', 'up'), fc.nat(20_000)))
    await fc.assert(
      fc.property(steps, async (given) => {
        const { env, storage, writes } = start()
        const wasStored: Promise<boolean>[] = []
        for (const step of given) {
          const key = `${wasStored.length}`
          if (step === 'put')
            wasStored.push(
              writes.put(key, '', IN_A_DAY_MS).stored.then(() => storage.keys.has(key)),
            )
          else if (typeof step === 'number') await env.advance(step)
          else storage.isUp = step === 'up'
        }
        storage.isUp = true
        await env.advance(5_000)
        expect(storage.keys.size).toBe(wasStored.length)
        expect(await Promise.all(wasStored)).not.toContain(false)
      }),
    )
  })

  it('never overtakes a later write of its key, however long each attempt takes', async () => {
    const attempts = fc.array(fc.record({ ms: fc.nat(3_000), fails: fc.boolean() }))
    const pauses = fc.array(fc.nat(3_000), { minLength: 1 })
    await fc.assert(
      fc.property(attempts, pauses, async (given, pausesMs) => {
        const env = createVirtualEnv({ seed: 1, startWall: NOW_MS / 1000 })
        const left = [...given]
        let stored: string | undefined
        async function put(_namespace: string, _key: string, value: string): Promise<void> {
          const { fails = false, ms = 0 } = left.pop() ?? {}
          await new Promise<void>((resolve) => env.timers.after(ms, resolve))
          if (fails) throw new Error('down')
          stored = value
        }
        const options = { log: logLines().log, namespace: 'n', subject: 'a silence' }
        const writes = new RetriedWrites(env, { put }, options)
        for (const [version, ms] of pausesMs.entries()) {
          writes.put('key', `${version}`, IN_A_DAY_MS)
          await env.advance(ms)
        }
        await env.advance(200_000)
        expect(stored).toBe(`${pausesMs.length - 1}`)
      }),
    )
  })

  it('probes a storage that is down with one write, and logs the outage once', async () => {
    const { env, lines, storage, writes } = start()
    storage.isUp = false
    for (let key = 0; key < 100; key++) await writes.put(`${key}`, '', IN_A_DAY_MS).attempted
    await env.advance(60_000)
    expect(storage.attempts).toBeLessThan(130)
    expect(lines).toEqual([expect.stringMatching(/^warn.* a ban could not be stored.*down/)])
  })

  it('is not held up by one that always fails, which is given up at its expiry', async () => {
    const { env, storage, writes } = start()
    storage.isUp = false
    const { stored } = writes.put('poison', '', NOW_MS + 60_000)
    writes.put('other', '', IN_A_DAY_MS)
    storage.isUp = true
    await env.advance(10_000)
    expect([...storage.keys]).toEqual(['other'])
    await env.advance(60_000)
    await stored
  })

  it.each([true, false])('gets a last attempt at the stop (storage is up: %s)', async (isUp) => {
    const { env, storage, writes } = start()
    storage.isUp = false
    const { attempted, stored } = writes.put('key', '', IN_A_DAY_MS)
    // Nobody awaits this one, which must not end the process.
    writes.put('ignored', '', IN_A_DAY_MS)
    await attempted
    storage.isUp = isUp
    await writes.stop()
    if (isUp) await stored
    else await expect(stored).rejects.toMatchObject({ code: 'not_stored' })
    const { attempts } = storage
    await env.advance(60_000)
    expect([storage.keys.size, storage.attempts]).toEqual([isUp ? 2 : 0, attempts])
  })
})
