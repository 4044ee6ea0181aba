/** The types of `useRuns`, and how often it asks. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, expectTypeOf, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { defineContract } from '../../../src/client.ts'
import { createRealEnv, createVirtualTime, silentLog } from '../../../src/core/base/index.ts'
import { followRuns } from '../../../src/integrations/react/follow-runs.ts'
import { createHooks, createLiteHooks, createRunsHook, type RunsView } from '../../../src/react.ts'

it('takes the workflows of the contract, and calls no hook of React in a Next.js server', () => {
  const contract = defineContract({ workflows: { talk: { input: z.null(), result: z.string() } } })
  vi.stubGlobal('AsyncLocalStorage', AsyncLocalStorage)
  const full = createRunsHook(createHooks({ contract }))
  const lite = createRunsHook(createLiteHooks({ contract }))
  vi.unstubAllGlobals()
  expect(full('talk')).toEqual({ runs: undefined, error: undefined })
  expectTypeOf(lite('talk')).toEqualTypeOf<RunsView<'talk'>>()
  // @ts-expect-error The contract has no such workflow.
  full('walk')
  // @ts-expect-error The contract has no such workflow.
  lite('walk')
})

it('asks every three seconds while idle, and never in a hidden tab or after its end', async () => {
  const time = createVirtualTime()
  const [call, update] = [vi.fn(async () => ({ runs: [] })), vi.fn()]
  const stop = new AbortController()
  const tab = { hidden: false }
  vi.stubGlobal('document', tab)
  onTestFinished(() => void vi.unstubAllGlobals())
  const feed = { client: { call }, clock: time.clock, signal: stop.signal, update, own() {} }
  void followRuns(feed, { ...createRealEnv({ log: silentLog }), timers: time.timers }, {})
  async function callsInAMinute() {
    call.mockClear()
    await time.advance(60_000)
    return call.mock.calls.length
  }
  await callsInAMinute()
  expect(await callsInAMinute()).toBe(20)
  tab.hidden = true
  expect(await callsInAMinute()).toBe(0)
  tab.hidden = false
  expect(await callsInAMinute()).toBe(20)
  stop.abort()
  expect(await callsInAMinute()).toBe(0)
  expect(update).toHaveBeenCalledOnce()
})
