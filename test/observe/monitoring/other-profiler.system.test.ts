/** V8 has one allocation sampler, which the node shares with the profilers of other tools. */
import { Session } from 'node:inspector/promises'
import { expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { sampleProcess } from '../../../src/node/management/profiles/evidence.ts'

const log = createVirtualEnv({ seed: 1 }).log.scope('server')
const signal = new AbortController().signal
const kept: unknown[] = []
const allocateEarlier = () => kept.push(Array.from({ length: 500_000 }, (_, at) => ({ at })))

it.each(['cpu', 'heap'] as const)("leaves another tool's sampler running: %s", async (kind) => {
  const other = new Session()
  other.connect()
  onTestFinished(() => other.disconnect())
  await other.post('HeapProfiler.startSampling')
  allocateEarlier()
  const profile = await sampleProcess(log, { kind, seconds: 0.05, signal })
  const { profile: ofOther } = await other.post('HeapProfiler.getSamplingProfile')
  const bytesOf = ({ children, selfSize }: typeof ofOther.head): number =>
    children.reduce((sum, child) => sum + bytesOf(child), selfSize)
  expect(bytesOf(ofOther.head)).toBeGreaterThan(5e6)
  if ('head' in profile) expect(bytesOf(profile.head)).toBeLessThan(bytesOf(ofOther.head) / 2)
})
