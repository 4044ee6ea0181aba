/** Tests the errors that change how a step is retried. */
import { describe, expect, it } from 'vitest'
import {
  NonRetryableError,
  RpcError,
  type RunContext,
  type StepLimit,
  type StepOptions,
} from '../../../src/index.ts'
import { setUp } from './sim-world.ts'

const refusal = (seconds: number, status = 429) =>
  Object.assign(new Error('later'), { status, headers: { 'retry-after': `${seconds}` } })
const MODEL: StepLimit = { name: 'model' }

/** Runs one step that throws these errors in turn. Returns when each attempt began. */
async function attemptsOf(errors: unknown[], options: StepOptions) {
  const { fabric, node, start } = await setUp()
  const begunMs: number[] = []
  const ask = () =>
    begunMs.push(fabric.nowMs) <= errors.length && Promise.reject(errors[begunMs.length - 1])
  node.workflow('a', (run) =>
    run.step('ask', ask, options).then(
      () => 'answered',
      () => 'failed',
    ),
  )
  const end = await fabric.settle((await start('a')).result(), 10_000_000)
  return { end, gapsMs: begunMs.slice(1).map((ms, at) => ms - (begunMs[at] as number)) }
}

describe.each([undefined, MODEL])('Retry-After in a step with the limit %j', (limit) => {
  it.each([429, 503, 529])('is waited for after a %i, and uses no retry', async (status) => {
    const refusals = Array(4).fill(refusal(12, status))
    const { end, gapsMs } = await attemptsOf([...refusals, new Error('other'), refusals[0]], {
      limit,
      retries: 1,
    })
    expect(end).toBe('answered')
    expect(gapsMs.map((ms) => ms >= 12_000 && ms < 15_500)).toEqual([
      true,
      true,
      true,
      true,
      false,
      true,
    ])
  })

  it('is waited for if it is a member of the error', async () => {
    const errors = Array(2).fill(Object.assign(new Error('later'), { retryAfter: 12 }))
    const { end, gapsMs } = await attemptsOf(errors, { limit, retries: 1 })
    expect([end, Math.min(...gapsMs) >= 12_000]).toEqual(['answered', true])
  })

  it('is waited for if it is a date', async () => {
    const { fabric, node, start } = await setUp()
    const begunMs: number[] = []
    const ask = () => {
      const date = new Date(1000 * (fabric.env(0).clock.wall() + 21)).toUTCString()
      if (begunMs.push(fabric.nowMs) === 1)
        throw Object.assign(refusal(0), { headers: { 'retry-after': date } })
    }
    node.workflow('a', (run) => run.step('ask', ask, { limit }))
    await fabric.settle((await start('a')).result(), 28_000)
    expect((begunMs[1] as number) - (begunMs[0] as number)).toBeGreaterThanOrEqual(20_000)
  })

  it('uses no retry if it asks for no wait, and still waits for a second', async () => {
    const options = { limit, retries: 1, retryDelayMs: 0 }
    const { end, gapsMs } = await attemptsOf(Array(3).fill(refusal(0)), options)
    expect([end, ...gapsMs.map((ms) => ms >= 1_000)]).toEqual(['answered', true, true, true])
  })

  it.each(['ask', 'relay', 'own code'])(
    'reaches the step from a call of %s on another node',
    async (fun) => {
      const { fabric, node, start } = await setUp({}, 2)
      const begunMs: number[] = []
      const other = fabric.node(1)
      other.register('ask', () => {
        if (begunMs.push(fabric.nowMs) < 4) throw new Error('wrapped', { cause: refusal(12) })
        return 'answered'
      })
      other.register('relay', () => other.call('ask'))
      other.register('own code', () =>
        other.call('ask').catch((cause: unknown) => {
          throw Object.assign(new RpcError({ code: 4029, message: 'limited', details: null }), {
            cause,
          })
        }),
      )
      await fabric.advance(5_000)
      node.workflow('a', (run) => run.callWith({ limit, retries: 1 }, 'ask', fun), { onError() {} })
      expect(await fabric.settle((await start('a')).result(), 100_000)).toBe('answered')
      const gapsMs = begunMs.slice(1).map((ms, at) => ms - (begunMs[at] as number))
      expect(gapsMs.map((ms) => ms >= 12_000 && ms < 15_500)).toEqual([true, true, true])
    },
  )

  it('uses retries after an hour of such waits, or after 100 of them', async () => {
    const options = { limit, retries: 1, retryDelayMs: 0 }
    const long = await attemptsOf(Array(9).fill(refusal(900)), options)
    expect([long.end, long.gapsMs.length]).toEqual(['failed', 5])
    const short = await attemptsOf(Array(200).fill(refusal(0.001)), options)
    expect([short.end, short.gapsMs.length]).toEqual(['failed', 101])
  })

  it.each<StepOptions>([{ retries: 0 }, { retryDelayMs: () => false }])(
    'does not repeat a step that must not run twice (%o)',
    async (options) =>
      expect(await attemptsOf([refusal(1)], { limit, ...options })).toEqual({
        end: 'failed',
        gapsMs: [],
      }),
  )
})

describe.each([undefined, MODEL, { ...MODEL, concurrency: 100 }, { ...MODEL, perSecond: 100 }])(
  'a pause under the limit %j',
  (limit) => {
    it('lets the steps that have waited resume one after another', async () => {
      const { fabric, node, start } = await setUp()
      const backMs = fabric.nowMs + 20_000
      const servedMs: number[] = []
      const ask = () =>
        fabric.nowMs < backMs
          ? Promise.reject(refusal((backMs - fabric.nowMs) / 1000))
          : servedMs.push(fabric.nowMs)
      node.workflow('a', (run) => run.step('ask', ask, { limit }), { concurrency: 100 })
      for (let at = 0; at < 60; at++) await start('a')
      await fabric.advance(30_000)
      expect(servedMs).toHaveLength(60)
      for (const ms of servedMs)
        expect(servedMs.filter((other) => other >= ms && other < ms + 250).length).toBeLessThan(20)
    })
  },
)

describe('a NonRetryableError', () => {
  class CardDeclinedError extends NonRetryableError {
    override readonly name = 'CardDeclinedError'
  }

  it.each([
    new NonRetryableError('declined'),
    new CardDeclinedError('declined'),
    new NonRetryableError('declined', { cause: refusal(1) }),
  ])('ends the retries of its step (%s)', async (error) =>
    expect(await attemptsOf([error], { retryDelayMs: () => 0 })).toEqual({
      end: 'failed',
      gapsMs: [],
    }),
  )

  it.each(['step', 'call'])('ends those of a %s, and of the step around it', async (kind) => {
    const { fabric, node, start } = await setUp()
    const attempts: string[] = []
    const charge = () => attempts.push('inner') && Promise.reject(new CardDeclinedError('declined'))
    node.register('charge', charge)
    const inner = (run: RunContext) =>
      kind === 'step' ? run.step('inner', charge) : run.call('inner', 'charge')
    node.workflow('a', (run) => run.step('outer', () => attempts.push('outer') && inner(run)), {
      onError() {},
    })
    await expect(fabric.settle((await start('a')).result())).rejects.toThrow('declined')
    expect(attempts).toEqual(['outer', 'inner'])
  })
})
