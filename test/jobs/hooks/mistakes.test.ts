/** Each mistake of a hook, around each kind of work that succeeds or fails. */
import { describe, expect, it } from 'vitest'
import { aroundWork, NonRetryableError, type WorkHook } from '../../../src/index.ts'
import { failing, forever, hookedWorld, QUIET } from './hooked-world.ts'

type Next = Parameters<WorkHook>[1]

interface Mistake {
  hook(next: Next, pause: (ms: number) => Promise<void>): unknown
  /** If it is set, the work does not run, and its attempt fails with an error of this name. */
  readonly fails?: string
  readonly logs?: string
}

const MISTAKES: Readonly<Record<string, Mistake>> = {
  'throws before next': { hook: failing(new RangeError('no tenant')), fails: 'RangeError' },
  'forgets next': { hook: () => 'cached', fails: 'WorkHookError' },
  'calls next after it has returned': {
    hook: (next, pause) => void pause(10).then(() => void next()),
    fails: 'WorkHookError',
    logs: 'after it had returned',
  },
  'calls next twice': { hook: (next) => next().then(next, next), logs: 'next twice' },
  'does not await next': { hook: (next) => void next() },
  'swallows the error': { hook: (next) => next().catch(() => {}) },
  'returns another result': { hook: (next) => next().then(() => 'other') },
  'throws after next': {
    hook: (next) => next().finally(failing(new NonRetryableError('flush'))),
    logs: 'does not change the outcome',
  },
  'hangs after next': { hook: (next) => next().then(forever, forever), logs: 'has not returned' },
}

const KINDS = ['job', 'batch', 'run', 'step'] as const

describe.for(Object.entries(MISTAKES))('a hook that %s', ([, mistake]) => {
  it.for(KINDS.flatMap((kind) => [true, false].map((succeeds) => ({ kind, succeeds }))))(
    'loses and repeats no $kind (succeeds: $succeeds)',
    async ({ kind, succeeds }) => {
      const { errors, fabric, node, pause } = await hookedWorld()
      let [mistakes, runs] = [0, 0]
      aroundWork(node, (work, next) =>
        work.kind === kind && ++mistakes === 1 ? mistake.hook(next, pause) : next(),
      )
      const work = () => (++runs && succeeds ? 'done' : failing(new NonRetryableError('own'))())
      await fabric.settle(node.declareQueue('jobs'))
      const worker = {
        job: () => node.consume('jobs', work, QUIET),
        batch: () => node.consumeBatch('jobs', work, QUIET),
        run: () => node.workflow('w', work, QUIET),
        step: () => node.workflow('w', (run) => run.step('s', work), QUIET),
      }[kind]()
      const isJob = kind === 'job' || kind === 'batch'
      const job = await fabric.settle(isJob ? node.submit('jobs', 1) : node.workflows.start('w', 1))
      const outcome = await fabric.settle(job.result().catch(String), 60_000)
      await fabric.settle(worker.stop(), 60_000)

      if (succeeds) expect(outcome).toBe(kind === 'batch' ? null : 'done')
      else expect(outcome).toContain('own')
      expect([runs, mistakes]).toEqual([1, mistake.fails ? 2 : 1])
      const own = kind === 'step' ? ['NonRetryableError', 'StepFailedError'] : ['NonRetryableError']
      expect(errors.map((error) => (error as Error).name).sort()).toEqual(
        [...(mistake.fails ? [mistake.fails] : []), ...(succeeds ? [] : own)].sort(),
      )
      const logged = fabric.records(0).filter(({ message }) => message.startsWith('WorkHookError'))
      expect(logged.map(({ message }) => message)).toEqual(
        mistake.logs ? [expect.stringContaining(mistake.logs)] : [],
      )
    },
  )
})

describe('a slow hook', () => {
  it('counts towards the timeout before next, and then the work does not begin', async () => {
    const { fabric, lines, node, pause } = await hookedWorld()
    aroundWork(node, (_, next) => pause(2_000).then(next))
    await fabric.settle(node.declareQueue('mails', { maxRetries: 0 }))
    node.consume('mails', () => lines.push('handler'), { ...QUIET, timeoutMs: 1_000 })
    await fabric.settle(node.submit('mails', 1, { orderKey: 'a' }))
    await fabric.advance(10_000)
    expect(lines).toEqual(['job mails 1: HandlerTimeoutError for good'])
  })

  it('does not hold up a result after next, but is awaited by stop', async () => {
    const { fabric, lines, node, pause } = await hookedWorld()
    aroundWork(node, (_, next) => next().then(() => pause(3_000)))
    await fabric.settle(node.declareQueue('mails'))
    const consumer = node.consume('mails', () => 'sent', { timeoutMs: 1_000 })
    const job = await fabric.settle(node.submit('mails', 1))
    expect(await fabric.settle(job.result(), 500)).toBe('sent')
    expect(lines).toEqual([])
    await fabric.settle(consumer.stop())
    expect(lines).toEqual(['job mails 1: completed'])
  })
})
