/** Work that waits for nothing broken: it loops, or its helper is held up somewhere else. */

import { describe, expect, it } from 'vitest'
import { simUrl } from '../../../src/tools/sim/index.ts'
import { sampleOf } from '../../support/sampled.ts'
import { application } from './sim-application.ts'
import { locked } from './waits/generated-chain.ts'

const RIGHTS = { changes: true, payloads: true, profiles: true }

describe.each(sampleOf(['call', 'message', 'step']))('a %s that never ends', (kind) => {
  it.each(['loops', 'hangs', 'retries'])('is explained if it %s', async (fault) => {
    const { fabric, load, node, pause, problemsAfter } = await application()
    let isBroken = false
    const page = () =>
      node.measure('stock.test', async () => {
        await pause(300)
        if (isBroken && fault === 'retries') throw new Error('bad gateway')
      })
    async function work() {
      // A function gives up soon after its caller has.
      let turns = kind === 'call' ? 105 : Number.POSITIVE_INFINITY
      do await page().catch(() => {})
      while (isBroken && fault !== 'hangs' && --turns > 0)
      if (isBroken) await pause(3_600_000)
    }
    node.register('import', work)
    node.workflow('import', (run) => run.step('read', work))
    await node.declareQueue('imports')
    node.consume('imports', work, { concurrency: 3 })
    load(1_000, () => {
      if (kind === 'call') return node.call('import')
      return kind === 'step' ? node.workflows.start('import', null) : node.send('imports', 1)
    })
    expect(await problemsAfter(90)).toEqual([])
    isBroken = true
    for (const seconds of kind === 'message' ? [80, 70] : [80]) {
      // After two minutes, a rule reports the consumers of a queue too.
      const problems = await problemsAfter(seconds)
      const summaries = problems.map(({ summary }) => summary)
      if (fault === 'hangs') expect(summaries.join()).toMatch(/^(?!.*repeat).+/)
      else if (fault === 'retries')
        expect(summaries).toEqual([expect.stringMatching(/stock\.test fail/)])
      else {
        // A call ends at its deadline, so its loop shows in the account of its time.
        const cause = `${kind === 'call' ? 'more' : 'repeat'} requests to stock.test`
        expect(summaries).toEqual([expect.stringContaining(cause)])
        expect(problems[0]?.remedy).toContain('loop')
        const asked = node.debugManagement()?.investigations.investigate({}, RIGHTS)
        expect((await fabric.settle(Promise.resolve(asked)))?.summary).toContain(cause)
      }
    }
  })
})

it.each([
  ['is paused', 'The queue is paused.'],
  ['gets no more messages', "Sends to queue 'imports' have stopped"],
])('does not blame one long job for a queue that %s', async (state, cause) => {
  const { load, node, pause, problemsAfter } = await application()
  await node.declareQueue('imports')
  node.consume<number>(
    'imports',
    async ({ payload: pages }) => {
      for (let left = pages; left > 0; left--) await node.measure('stock.test', () => pause(150))
    },
    { concurrency: 3 },
  )
  const stopSending = load(1_000, () => node.send('imports', 2))
  await problemsAfter(90)
  void node.send('imports', 700)
  await problemsAfter(1)
  if (state === 'is paused') void node.anywhere.queues.pause('imports')
  else stopSending()
  const summaries = (await problemsAfter(80)).map(({ summary }) => summary).join()
  expect(summaries).toContain(cause)
  expect(summaries).not.toContain('repeat')
})

it.each(['signal', 'startOrSignal'])(
  'follows a missing %s to the paused queue whose handler used to send it',
  async (method) => {
    const { fabric, load, node, pause, problemsAfter } = await application()
    await node.declareQueue('thumbnails')
    node.consume<string>('thumbnails', async ({ payload: id }) => {
      await pause(200)
      if (method === 'signal') await node.workflows.get('offer', id).signal('resized', true)
      else await node.workflows.startOrSignal('offer', id, { id, signal: 'resized', value: true })
    })
    node.workflow('offer', async (run) => {
      // Other signals go on, so the rows about the former senders are displaced.
      await run.step('note', () => node.workflows.get('offer', run.id).signal('seen', true))
      await run.waitFor('seen')
      await run.step('ask', () => node.send('thumbnails', run.id))
      await run.waitFor('resized')
    })
    load(1_000, () => node.workflows.start('offer', null))
    expect(await problemsAfter(90)).toEqual([])
    void node.anywhere.queues.pause('thumbnails')
    await fabric.advance(1)
    const remedy = expect.stringContaining('mpreg queue resume thumbnails')
    for (const seconds of [80, 200])
      expect(await problemsAfter(seconds)).toMatchObject([{ severity: 'critical', remedy }])
  },
)

it('follows many short waits for a lock to the slow service that its holder asks', async () => {
  const { load, node, pause, problemsAfter } = await application(1, {
    coordinationMembers: [simUrl(0)],
    persistenceConfig: { mode: 'memory' },
  })
  let ms = 30
  node.register('screen', () =>
    locked(node, 'auction', () => node.measure('fraud.test', () => pause(ms))),
  )
  node.register('bid', () => locked(node, 'auction', () => pause(1)))
  await problemsAfter(10)
  load(3_300, () => node.call('screen'))
  load(700, () => node.call('bid'))
  expect(await problemsAfter(90)).toEqual([])
  ms = 3_000
  const problems = await problemsAfter(100)
  expect(problems).toMatchObject([{ subject: 'fraud.test' }])
  expect(JSON.stringify(problems[0]?.waits?.links)).toMatch(/'bid'.*auction.*'screen'/)
})

it('does not take the retries of a step that throws for an overload', async () => {
  const { load, node, problemsAfter } = await application()
  let isBroken = false
  const print = () => isBroken && Promise.reject(new Error('out of cards'))
  node.workflow('permit', (run) => run.step('print', print), { onError() {} })
  load(1_000, () => node.workflows.start('permit', null))
  await problemsAfter(90)
  isBroken = true
  const [problem] = await problemsAfter(70)
  expect(problem?.summary).toMatch(/out of cards.*have risen/)
  expect(problem?.remedy).toMatch(/^Fix this error where it arises\. Run mpreg trace show [^.]+\.$/)
})
