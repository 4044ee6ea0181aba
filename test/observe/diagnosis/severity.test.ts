/** How severe the problems of simulated nodes are, what explains them, and in which words. */

import { describe, expect, it } from 'vitest'
import { distinctConsequences } from '../../../src/core/wire/index.ts'
import { sampleOf } from '../../support/sampled.ts'
import { application } from './sim-application.ts'

describe.each(sampleOf(['call', 'run']))('the severity of a %s', (kind) => {
  it.each<readonly [string, number, string]>([
    ['fail', 8, 'critical'],
    ['hang', 10, 'critical'],
    ...(kind === 'run' ? [['fail', 2, 'warning'] as const] : []),
  ])('whose dependency begins to %s in %i cases of 10 is %s', async (fault, bad, severity) => {
    const { load, node, pause, problemsAfter } = await application()
    let [isBroken, count] = [false, 0]
    const charge = () =>
      node.measure('pay.test', async () => {
        const isBad = isBroken && (3 * count++) % 10 < bad
        await pause(isBad && fault === 'hang' ? 3_600_000 : 20)
        if (isBad) throw new Error('declined')
      })
    node.register('order', charge)
    node.workflow('order', (run) => run.step('pay', charge), {
      steps: { retries: 0 },
      onError() {},
    })
    load(500, () => (kind === 'call' ? node.call('order') : node.workflows.start('order', null)))
    expect(await problemsAfter(90)).toEqual([])
    isBroken = true
    const problems = await problemsAfter(70)
    expect(problems).toMatchObject([{ severity, subject: 'pay.test' }])
    const share = severity === 'critical' ? 'Most ' : ''
    expect(problems[0]?.impact).toMatch(
      RegExp(`^${share}${kind}s of .*'order' are (failing|stuck)`, 'i'),
    )
  })
})

it.each([
  ['are lost', 0, 'critical'],
  ['succeed in a retry', 20, 'warning'],
])('rates a queue in which most messages fail and %s', async (_, maxRetries, severity) => {
  const { fabric, load, node, problemsAfter } = await application()
  let [isBroken, count] = [false, 0]
  await fabric.settle(node.declareQueue('scans', { maxRetries }))
  const scan = () => (isBroken && count++ % 10 < 7 ? Promise.reject(new Error('torn')) : undefined)
  node.consume('scans', scan, { onError() {} })
  load(500, () => node.send('scans', 1))
  expect(await problemsAfter(90)).toEqual([])
  isBroken = true
  expect((await problemsAfter(70))[0]).toMatchObject({ severity, subject: 'scans' })
})

it.each([
  ['sleeps', false, false],
  ['waits for an approval', true, false],
  ['hangs', true, true],
])('calls the parent of a child that %s stuck: %s, and pages: %s', async (does, isStuck, pages) => {
  const { load, node, pause, problemsAfter } = await application()
  let hasChanged = false
  // The child has no past, so only its parent can show the trouble.
  node.workflow('remind', async (run) => {
    if (does === 'sleeps') await run.sleep('a day', 86_400_000)
    else if (does === 'hangs') await run.step('send', () => pause(3_600_000))
    else await run.waitFor('approved')
  })
  node.workflow('order', async (run) => hasChanged && run.child('remind', 'remind', null))
  load(1_000, () => node.workflows.start('order', null))
  await problemsAfter(90)
  hasChanged = true
  const seen: { readonly severity: string }[] = []
  for (let look = 0; look < 20; look++) seen.push(...(await problemsAfter(5)))
  expect(JSON.stringify(seen).includes('work_stuck')).toBe(isStuck)
  expect(seen.some(({ severity }) => severity === 'critical')).toBe(pages)
})

it.each([1, 6])('does not explain the errors of a function by %i wrong calls', async (times) => {
  const { fabric, load, node, problemsAfter } = await application(2)
  let count = 0
  const price = () => ++count % 7 === 0 && Promise.reject(new Error('no such item'))
  fabric.node(1).register('price', price, { version: '1.2.0' })
  await fabric.advance(3_000)
  load(100, () => node.call('price'))
  await problemsAfter(70)
  for (let time = 0; time < times; time++)
    node.callWith({ versionConstraint: '>=2' }, 'price').catch(() => {})
  const [errors, wrong] = (await problemsAfter(6)).toSorted(
    (a, b) => Number(a.code === 'version_unsatisfied') - Number(b.code === 'version_unsatisfied'),
  )
  expect(errors?.summary).toContain('no such item')
  expect(wrong).toMatchObject({ code: 'version_unsatisfied', consequences: [] })
})

it('files an alert under the workflow that has most of its failures', async () => {
  const { fabric, load, node, problemsAfter } = await application()
  const fail = () => Promise.reject(new Error('no such item'))
  await fabric.settle(node.declareQueue('mails', { maxRetries: 0 }))
  node.consume('mails', fail, { onError() {} })
  node.workflow('order', (run) => run.step('pay', fail), { steps: { retries: 0 }, onError() {} })
  load(4_000, () => node.send('mails', 1))
  load(500, () => node.workflows.start('order', null))
  const problems = await problemsAfter(40)
  expect(problems).toHaveLength(2)
  const alerts = problems.flatMap(({ consequences, subject }) =>
    consequences
      .filter(({ code }) => code === 'alert_active')
      .map((one) => `${subject}: ${one.summary}`),
  )
  expect(alerts).not.toEqual([])
  for (const alert of alerts) expect(alert).toMatch(/^order.pay: .* runs of workflow 'order'/)
})

it('does not explain the refusals of a function by the errors of its few other calls', async () => {
  const { load, node, problemsAfter } = await application()
  node.register('price', () => Promise.reject(new Error('no such item')), { version: '1.2.0' })
  load(2_000, () => node.call('price'))
  load(200, () => node.callWith({ versionConstraint: '>=2' }, 'price'))
  const problems = await problemsAfter(40)
  expect(problems.toSorted((a, b) => a.code.localeCompare(b.code))).toMatchObject([
    { code: 'function_failing', consequences: [{ code: 'work_failing' }] },
    { code: 'version_unsatisfied' },
  ])
})

it.each([
  ['a few failures', 1, 2],
  ['retries that are most of its load', 7, 1],
])('tells whether a queue is full because of %s', async (_, bad, count) => {
  const { fabric, load, node, pause, problemsAfter } = await application()
  let [isBroken, handled] = [false, 0]
  await fabric.settle(node.declareQueue('mails', { maxRetries: bad - 1, maxSize: 30 }))
  const send = async () => {
    await pause(isBroken && count === 2 ? 1_100 : 200)
    if (isBroken && (3 * handled++) % 10 < bad) throw new Error('no such address')
  }
  node.consume('mails', send, { concurrency: 1, onError() {} })
  load(250, () => node.send('mails', 1))
  await problemsAfter(70)
  isBroken = true
  const problems = await problemsAfter(60)
  expect(problems.map(({ summary }) => summary)).toHaveLength(count)
  expect(problems.at(-1)?.summary).toContain('no such address')
})

it('blames failed runs on their own step, and not on one whose retries succeed', async () => {
  const { load, node, problemsAfter } = await application()
  let [isBroken, asked, saved] = [false, 0, 0]
  const ask = () =>
    node.measure('ai.test', async () => isBroken && ++asked % 2 && Promise.reject(new Error('odd')))
  const save = async () => isBroken && ++saved % 25 === 0 && Promise.reject(new Error('too long'))
  node.workflow(
    'chat',
    async (run) => {
      await run.step('ask', ask, { retries: 20 })
      await run.step('save', save, { retries: 0 })
    },
    { onError() {} },
  )
  load(500, () => node.workflows.start('chat', null))
  await problemsAfter(70)
  isBroken = true
  const summaries = (await problemsAfter(70)).map(({ summary }) => summary)
  expect(summaries).toHaveLength(2)
  expect(summaries).toContainEqual(expect.stringContaining('too long'))
})

it('names the queue that a slow dependency delays, and says so once', async () => {
  const { fabric, load, node, pause, problemsAfter } = await application()
  let ms = 20
  await fabric.settle(node.declareQueue('mails'))
  node.consume('mails', () => node.measure('smtp.test', () => pause(ms)), { concurrency: 4 })
  load(500, () => node.send('mails', 1))
  await problemsAfter(70)
  ms = 3_000
  const problems = await problemsAfter(70)
  const impact = "Messages of queue 'mails' are delayed."
  expect(problems).toMatchObject([{ subject: 'smtp.test', impact }])
  expect(problems[0]?.consequences.length).toBeGreaterThan(1)
  const summary = expect.not.stringContaining('smtp.test')
  expect(problems.flatMap(distinctConsequences)).toMatchObject([{ summary }])
})

it('names the deploy that has replaced the version which callers ask for', async () => {
  const { fabric, load, node, problemsAfter } = await application(2)
  fabric.register(1, 'price', () => 1, { version: '1.2.0' })
  await fabric.advance(3_000)
  load(300, () => node.callWith({ versionConstraint: '<2' }, 'price'))
  await problemsAfter(90)
  fabric.unregister(1, 'price')
  fabric.register(1, 'price', () => 2, { version: '2.0.0' })
  const summary = expect.stringContaining('price 2.0.0 started on app-1')
  expect(await problemsAfter(50)).toMatchObject([
    { code: 'version_unsatisfied', severity: 'critical', summary },
  ])
})

it('names the node that has left with the resource which callers ask for', async () => {
  const { fabric, load, node, problemsAfter } = await application(2)
  fabric.register(0, 'render', () => 0)
  fabric.register(1, 'render', () => 1, { resources: ['gpu'] })
  await fabric.advance(3_000)
  load(300, () => node.callWith({ locs: ['gpu'] }, 'render'))
  await problemsAfter(90)
  await fabric.stop(1)
  const summary = expect.stringContaining(`${fabric.url(1)} used to offer it`)
  expect(await problemsAfter(50)).toMatchObject([{ code: 'resource_missing', summary }])
})

it.each([
  ['a long poll', 'queue_receive'],
  ['a call', 'search'],
])('raises no alert if tabs are closed during %s', async (_, fun) => {
  const { fabric, node, pause, problemsAfter } = await application()
  node.register('search', () => pause(900))
  await fabric.settle(node.declareQueue('news'))
  for (let tab = 0; tab < 25; tab++) {
    const client = await fabric.client(0)
    const kwargs =
      fun === 'search' ? {} : { queue_name: 'news', subscriber_id: 'tab', wait_seconds: 20 }
    let hasEnded = false
    client
      .callWith({ kwargs }, fun)
      .catch(() => {})
      .then(() => (hasEnded = true))
    await fabric.advance(60)
    expect(hasEnded).toBe(false)
    await fabric.settle(client.close())
  }
  expect(await problemsAfter(40)).toEqual([])
  expect(node.diagnosis().alerts).toEqual([])
})

describe('an error with a cause', () => {
  const cause = new Error('new row violates check constraint "known_kind"')
  const wrapped = new Error('Failed query: insert into "messages"\nparams: receipt', { cause })

  it.each([
    [wrapped, cause.message],
    [new Error('no stock: sold out', { cause: new Error('sold out') }), 'no stock: sold out'],
    [new Error('declined', { cause: { card: '4242' } }), 'declined'],
    [new Error('the search timed out', { cause: new Error('aborted') }), 'the search timed out'],
  ])('is shown by the part that says what is wrong: %#', async (error, shown) => {
    const { fabric, load, node, problemsAfter } = await application()
    node.register('save', () => Promise.reject(error))
    await fabric.settle(node.declareQueue('saves', { maxRetries: 0 }))
    node.consume('saves', () => Promise.reject(error), { onError() {} })
    load(1_000, () => Promise.all([node.call('save'), node.submit('saves', 1)]))
    const summary = expect.stringContaining(shown)
    expect(await problemsAfter(15)).toMatchObject([{ summary }, { summary }])
  })

  it('is named for plain messages, also through another node', async () => {
    const { fabric, load, node, problemsAfter } = await application(2)
    await fabric.settle(node.declareQueue('saves', { maxRetries: 0 }))
    await fabric.advance(3_000)
    const worker = await fabric.client(1)
    worker.consume('saves', () => Promise.reject(wrapped), { onError() {} })
    load(1_000, () => node.send('saves', 1))
    const summary = expect.stringContaining(cause.message)
    expect(await problemsAfter(15)).toMatchObject([{ summary }])
  })

  it('is named if all messages fail before the first rejection is answered', async () => {
    const { fabric, node, problemsAfter } = await application()
    await fabric.settle(node.declareQueue('saves', { maxRetries: 0 }))
    for (let count = 0; count < 20; count++) await fabric.settle(node.send('saves', count))
    const worker = await fabric.client(0)
    worker.consume('saves', () => Promise.reject(wrapped), { concurrency: 20, onError() {} })
    const summary = expect.stringContaining(cause.message)
    expect(await problemsAfter(15)).toMatchObject([{ summary }])
  })

  it('is named for failed runs, which stay listed until they are retried', async () => {
    const { fabric, node, problemsAfter } = await application()
    let isBroken = true
    const save = async () => isBroken && Promise.reject(wrapped)
    await fabric.settle(
      node.workflow('chat', (run) => run.step('save', save), { onError() {} }).ready,
    )
    const starts = Array.from({ length: 6 }, () => node.workflows.start('chat', null))
    const runs = await fabric.settle(Promise.all(starts))
    const [problem] = await problemsAfter(45)
    expect(problem?.summary).toMatch(
      /^Every run of workflow 'chat' has failed.*step 'save'.*known_kind/,
    )
    expect(problem?.remedy).toContain('migration')
    expect(problem?.evidence.join()).not.toMatch(/message|dead|receipt/)
    const rights = { changes: true, payloads: true, profiles: true }
    const asked = node
      .debugManagement()
      ?.investigations.investigate({ id: runs[0]?.id, name: 'chat' }, rights)
    expect((await fabric.settle(Promise.resolve(asked)))?.summary).toContain('known_kind')
    expect(await problemsAfter(400)).toMatchObject([{ code: 'runs_failed', severity: 'info' }])
    isBroken = false
    await fabric.settle(Promise.all(runs.map((run) => run.retry())))
    expect(await problemsAfter(20)).toEqual([])
  })
})
