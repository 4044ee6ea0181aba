/** The doctor attributes to an error only the failures that had it. */
import { describe, expect, it } from 'vitest'
import { application } from './sim-application.ts'

const wrapped = (cause: Error) => new Error('Failed query', { cause })
const coded = (code: string) => Object.assign(new Error('refused'), { code })

interface Mix {
  readonly settings?: object
  readonly stepOf?: (word: string) => string
  errorOf(word: string): Error
}

const MIXES: Readonly<Record<string, Mix>> = {
  messages: { errorOf: (word) => new Error(word) },
  causes: { errorOf: (word) => wrapped(new Error(word)) },
  'codes, with messages withheld': { settings: { withholdErrorMessages: true }, errorOf: coded },
}
const WORDS = ['locked', 'locked', 'locked', 'locked', 'erased', 'erased', 'erased']

async function withDrafts({ errorOf, settings, stepOf = () => 'ask' }: Mix) {
  const world = await application(1, settings)
  const { fabric, node } = world
  const working = new Set(['fine'])
  const ask = async (word: string) => working.has(word) || Promise.reject(errorOf(word))
  const worker = node.workflow(
    'draft',
    (run, word: string) => run.step(stepOf(word), () => ask(word), { retries: 0 }),
    { concurrency: 10, onError() {} },
  )
  await fabric.settle(worker.ready)
  const startAll = (words: readonly string[]) =>
    fabric.settle(Promise.all(words.map((word) => node.workflows.start('draft', word))))
  return { ...world, startAll, working }
}

describe.each(Object.entries(MIXES))('failed runs that differ in their %s', (_, mix) => {
  it('are counted apart if every run fails', async () => {
    const { problemsAfter, startAll } = await withDrafts(mix)
    await startAll(WORDS)
    const [problem] = await problemsAfter(20)
    expect(problem?.summary).toMatch(/^Every run .*locked.* \(4 of 7\)/)
    expect(problem?.evidence.join('\n')).toMatch(/ 3 runs failed with: .*erased/)
  })

  it('are counted apart among good runs, also after some were retried', async () => {
    const { fabric, problemsAfter, startAll, working } = await withDrafts(mix)
    const runs = await startAll(WORDS)
    await fabric.advance(1_000)
    await startAll(['fine', 'fine', 'fine'])
    const [problem] = await problemsAfter(20)
    expect(problem?.summary).toMatch(
      /^7 runs .* failed\. Their errors differ, and 4 failed with: .*locked/,
    )
    expect(problem?.evidence.join('\n')).toMatch(/ 3 runs failed recently with: .*erased/)
    working.add('locked')
    await fabric.settle(Promise.all(runs.slice(0, 2).map((run) => run.retry())))
    const [later] = await problemsAfter(20)
    expect(later?.summary).toMatch(
      /^5 runs .* failed\. Their errors differ, and 3 failed with: .*erased/,
    )
  })
})

it('does not give older failed runs the error of the recent ones', async () => {
  const { fabric, problemsAfter, startAll } = await withDrafts(MIXES.causes as Mix)
  await startAll(WORDS.slice(0, 4))
  await fabric.advance(600_000)
  await startAll(WORDS.slice(4))
  await fabric.advance(1_000)
  await startAll(['fine', 'fine', 'fine'])
  const [problem] = await problemsAfter(20)
  expect(problem?.summary).toMatch(/^7 runs .* failed\. A recent error is: .*erased/)
})

it('counts different errors together if they have the same cause', async () => {
  const errorOf = (word: string) => new Error(word, { cause: new Error('full') })
  const { problemsAfter, startAll } = await withDrafts({ errorOf })
  await startAll(WORDS)
  const [problem] = await problemsAfter(20)
  expect(problem?.summary).toContain('full (7 of 7)')
})

it('counts one error of many steps together, and names none of those steps', async () => {
  const { problemsAfter, startAll } = await withDrafts({
    stepOf: (word) => word,
    errorOf: () => new Error('refused'),
  })
  await startAll([...'ghijklmn'].flatMap((one) => [...'ghijklmn'].map((other) => one + other)))
  const [problem] = await problemsAfter(20)
  expect(problem?.summary).toMatch(/ s: refused \(64 of 64\)/)
})

it('says that a rise in failures has several errors', async () => {
  const { load, node, problemsAfter } = await application()
  let errors: readonly string[] = []
  let calls = 0
  node.register('ask', () => {
    const error = errors[calls++ % 25]
    if (error !== undefined) throw new Error(error)
  })
  load(100, () => node.call('ask'))
  await problemsAfter(90)
  errors = WORDS
  const [problem] = await problemsAfter(60)
  expect(problem?.summary).toContain('The most frequent error is: Error: locked')
})
