/** Work that takes long is not always stuck, and work that does not end does not always hang. */
import { expect, it } from 'vitest'
import { application } from './sim-application.ts'

/** The only step of each run reads the given number of pages, and each takes `pageMs`. */
async function withImports({ concurrency = 100, nodes = 1, pageMs = 150 } = {}) {
  const world = await application(nodes)
  const { fabric, node, pause, problemsAfter } = world
  async function read(pages: number) {
    for (let left = pages; left > 0; left--) await node.measure('stock.test', () => pause(pageMs))
  }
  const worker = node.workflow(
    'import',
    (run, pages: number) => run.step('read', () => read(pages)),
    { concurrency },
  )
  await fabric.settle(worker.ready)
  return {
    ...world,
    start: (pages: number, runs = 1) =>
      Promise.all(Array.from({ length: runs }, () => node.workflows.start('import', pages))),
    async warningsDuring(seconds: number) {
      const seen = new Set<string>()
      for (let left = seconds; left > 0; left -= 5)
        for (const { severity, summary } of await problemsAfter(5))
          if (severity !== 'info') seen.add(summary)
      return [...seen].join('\n')
    },
  }
}

it('says of a function that polls what it repeats, and not that it hangs', async () => {
  const { load, node, pause, problemsAfter, warningsDuring } = await withImports()
  let isPending = false
  node.register('pay', async () => {
    while (await node.measure('bank.test', () => pause(50).then(() => isPending))) await pause(700)
  })
  load(1_000, () => node.call('pay'))
  await problemsAfter(90)
  isPending = true
  expect(await warningsDuring(90)).not.toMatch(/hangs|no wait that is measured/)
  expect(await problemsAfter(0)).toMatchObject([
    { severity: 'critical', summary: expect.stringContaining('repeat requests to bank.test') },
  ])
})

it.each([
  ['is paused', 1, 'The queue is paused.'],
  ['gets no more runs', 3, "Starts of workflow 'import'"],
])('takes no long step for a loop if its workflow %s', async (state, nodes, cause) => {
  const { load, node, start, warningsDuring } = await withImports({ nodes })
  const stopStarting = load(1_000, () => start(1))
  await warningsDuring(90)
  void start(1_000)
  await warningsDuring(5)
  if (state === 'is paused') void node.anywhere.queues.pause('workflow.import')
  else stopStarting()
  const warnings = await warningsDuring(70)
  expect(warnings).toContain(cause)
  expect(warnings).not.toContain('repeat')
})

it.each([
  ['once', /^$/],
  ['more and more', /wait for a running step/],
])('warns of long steps among short ones only if they pile up (%s)', async (how, words) => {
  const { load, start, warningsDuring } = await withImports({ pageMs: 500 })
  load(1_000, () => start(1))
  await warningsDuring(90)
  if (how === 'once') void start(180, 12)
  else load(3_000, () => start(1_000))
  expect(await warningsDuring(120)).toMatch(words)
})

it('does not call a step slower when the first of its usual long attempts end', async () => {
  const { load, start, warningsDuring } = await withImports({ pageMs: 500 })
  let count = 0
  load(1_000, () => start(count++ % 8 === 0 ? 300 : 1))
  expect(await warningsDuring(260)).toBe('')
})

it('reports workers that hang from their first run on', async () => {
  const { start, warningsDuring } = await withImports({ concurrency: 2, pageMs: 5_000 })
  void start(1_000, 8)
  expect(await warningsDuring(90)).toContain('have finished none of their runs')
})
