import { describe, expect, it } from 'vitest'
import { logLines } from '../../../test/support/log-lines.ts'
import { createVirtualEnv } from '../../core/base/index.ts'
import { Revocations } from './revocations.ts'

const NOW = 1_700_000_000
const ending = (seconds: number, id = String(seconds)) => ({
  id,
  name: '',
  by: '',
  at: NOW,
  expires_at: NOW + seconds,
})

function start() {
  const { lines, log } = logLines()
  const env = createVirtualEnv({ seed: 1, startWall: NOW })
  return { env, lines, revocations: new Revocations(env, log) }
}

describe('the list of revocations', () => {
  it('takes each token once, and only if it could be valid given a minute of clock skew', async () => {
    const { lines, revocations } = start()
    const longest = 366 * 86_400 + 120
    const given = [-60, -59, longest - 1, longest].map((seconds) => ending(seconds))
    const { added, stored } = revocations.add(given)
    await stored
    expect(added).toEqual(given.slice(1, 3))
    expect([revocations.add(given).added, lines]).toEqual([[], []])
  })

  it('is full at 10,000 tokens but drops none, and makes room by forgetting expired ones', async () => {
    const { env, lines, revocations } = start()
    revocations.add(Array.from({ length: 9_998 }, (_, at) => ending(1, `n${at}`)))
    revocations.add([ending(0)])
    await env.advance(60_000)
    revocations.add([ending(100)])
    expect([revocations.of('0'), lines]).toEqual([ending(0), []])
    expect(revocations.add([ending(101), ending(102), ending(103)]).added).toHaveLength(3)
    expect([revocations.of('0'), revocations.all.length]).toEqual([undefined, 10_002])
    expect([revocations.isFull(), lines]).toEqual([true, []])
  })

  it('loads what is stored, and stores a token until a minute after its expiry', async () => {
    const { revocations } = start()
    const asked: unknown[][] = []
    await revocations.restore({
      async list(...given: unknown[]) {
        asked.push(given)
        return [{ key: '5', value: JSON.stringify(ending(5)) }]
      },
      put: async (...given: unknown[]) => asked.push(given),
    } as never)
    await revocations.add([ending(5), ending(6)]).stored
    expect(asked).toEqual([
      ['tokens.revoked', '', NOW * 1000],
      ['tokens.revoked', '6', JSON.stringify(ending(6)), (NOW + 66) * 1000],
    ])
  })

  it('keeps a token in memory while it cannot be stored, and stores it afterwards', async () => {
    const { env, lines, revocations } = start()
    const stored: string[] = []
    let isFull = true
    const put = async (_namespace: string, key: string) =>
      isFull ? Promise.reject(new Error('full')) : stored.push(key)
    await revocations.restore({ list: async () => [], put } as never)
    await revocations.add([ending(5)]).stored
    expect(revocations.all).toEqual([ending(5)])
    expect(lines).toEqual([expect.stringContaining('a revoked token could not be stored')])
    isFull = false
    await env.advance(5_000)
    expect(stored).toEqual(['5'])
  })
})
