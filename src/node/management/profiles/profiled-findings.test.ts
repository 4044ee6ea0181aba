import { expect, it, vi } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import type { ProfileKind } from '../../../core/wire/index.ts'
import { ProfiledFindings } from './profiled-findings.ts'

/** Examines a finding for an hour. Each sample has one function with the given value. */
async function examined(kind: ProfileKind, value: number, total: number, load: number) {
  const env = createVirtualEnv({ seed: 1 })
  const hotspots = [{ name: 'toCsv', place: 'src/csv.ts:7', value }]
  const sample = vi.fn(async () => ({
    profile: { id: 'P1', kind, node: 'a', at: 0, seconds: 10, total, hotspots, frames: [] },
    loads: { 'call:export': load },
  }))
  const stage = new ProfiledFindings(env.clock, { sample })
  const slow = {
    wantsProfile: kind,
    work: { kind: 'call', name: 'export' },
    unexplained: 'The cause is unknown.',
  } as Finding
  env.timers.every(5_000, () => void stage.attach([slow]))
  await env.advance(3_600_000)
  return { finding: stage.attach([slow])[0], samples: sample.mock.calls.length }
}

it('names the function that explains a finding, but not its file, after one sample', async () => {
  const { finding, samples } = await examined('cpu', 3_000, 3_500, 0.33)
  expect(finding).toMatchObject({
    detail: "A profile of a shows that the function 'toCsv' runs 30 % of the time.",
    command: 'mpreg profile P1',
  })
  expect(JSON.stringify(finding)).not.toMatch(/csv\.ts|unknown/)
  expect(samples).toBe(1)
})

it.each([
  ['the process is nearly idle', 'cpu', 100, 120, 0.01],
  ['other code takes most of the time', 'cpu', 1_000, 9_000, 0.1],
  ['the work mostly waits', 'cpu', 2_000, 2_500, 6],
  ['the function belongs to other work', 'cpu', 3_000, 3_500, 0.02],
  ['little memory stayed in use', 'heap', 90_000, 100_000, 0],
] as const)(
  'blames no code, and asks less and less often, if %s',
  async (_, kind, value, total, load) => {
    const { finding, samples } = await examined(kind, value, total, load)
    expect(finding?.profile).toBeUndefined()
    expect(samples).toBe(6)
  },
)
