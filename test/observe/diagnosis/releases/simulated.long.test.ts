/** The check of a release on simulated replicas, whose history is handed over as they stop. */
import { Value } from 'typebox/value'
import { describe, expect, it } from 'vitest'
import {
  RELEASE_CHECK_DEFAULTS,
  type ReleaseCheck,
  releaseCheck,
} from '../../../../src/core/wire/index.ts'
import { outcomeText } from '../../../../src/tools/cli/work/release-text.ts'
import { type FaultName, ReplicaApp } from '../replica-app.ts'

const READER = { changes: false, payloads: false, profiles: false }
const RATE = 2

async function checked(fault: FaultName | undefined, isOnlyInNewRelease: boolean) {
  const app = await ReplicaApp.start(1, { fault, isOnlyInNewRelease, size: 20, usualMs: 40 })
  using fabric = app.fabric
  let now = -80
  const serve = async (seconds: number) => {
    for (const end = now + seconds; now < end; now++) await app.second(now, RATE)
  }
  const ask = async (index: number) => {
    const views = fabric.node(index).debugManagement()?.investigations
    const asked = views?.checkRelease({ release: 'r2', ...RELEASE_CHECK_DEFAULTS }, READER)
    const check = (await fabric.settle(Promise.resolve(asked))) as ReleaseCheck
    expect([...Value.Errors(releaseCheck, JSON.parse(JSON.stringify(check)))]).toEqual([])
    const text = outcomeText({ verdict: 'good', summary: check.summary, check }, (one) => one)
    expect(text).not.toMatch(/undefined|NaN|Infinity|too few measurements/)
    return check
  }
  await serve(100)
  expect(await ask(1)).toMatchObject({ state: 'not_running' })
  for (const index of [1, 2, 3]) {
    void app.startReplica(index + 3)
    await serve(8)
    void fabric.stopping(index)
    await serve(4)
  }
  for (let round = 1; ; round++) {
    await serve(20)
    const check = await ask(6)
    if (round === 10 || check.state === 'good' || check.state === 'bad') return check
  }
}

describe('the check of a release', () => {
  it('calls a healthy release good after the old replicas are gone', async () => {
    expect(await checked(undefined, true)).toMatchObject({ state: 'good', previous: 'r1' })
  })

  it.each([
    ['slow step', /pack/],
    ['unanswered runs', /order/],
    ['stopped publications', /quoted/],
    ['blocked loop', /event loop/],
    ['leak', /heap/],
  ] as const)('calls a release bad, and investigates it: %s', async (fault, words) => {
    const { faults, investigation, state, summary } = await checked(fault, true)
    expect(state, summary).toBe('bad')
    expect(JSON.stringify(faults)).toMatch(words)
    expect(investigation?.subject).toEqual(faults[0]?.work)
  })

  it.each(['failing dependency', 'hanging dependency', 'flood', 'leak'] as const)(
    'does not hold an older fault against a release: %s',
    async (fault) => {
      const { other_findings, state, summary } = await checked(fault, false)
      expect(state, summary).toBe('good')
      expect(other_findings).not.toEqual([])
    },
  )
})
