import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { errorForms, WorkTable, withErrorForms } from '../../../core/telemetry/index.ts'
import type { KeptSpan } from '../../../core/wire/index.ts'
import { BucketWriter } from './bucket-writer.ts'
import {
  adding,
  type BucketWrite,
  bucketIn,
  EMPTY_BUCKET,
  KEPT_SECONDS,
  mergedBucket,
  SHELVES,
} from './buckets.ts'
import { contentsOf, type EvidenceKind, SHELVES_OF } from './earlier-processes.ts'
import { EvidenceRecorder } from './evidence-recorder.ts'

function setUp({ isStrict = false } = {}) {
  const env = createVirtualEnv({ seed: 1 })
  const texts = new Map<string, string>()
  const database = { writes: 0, answer: (): Promise<void> => Promise.resolve() }
  async function add(write: BucketWrite): Promise<void> {
    database.writes++
    await database.answer()
    const key = `${write.shelf} ${write.key}`
    texts.set(key, adding(write, env.clock.wall())(texts.get(key)))
  }
  let spans = 0
  function spanOf(name: string, error: string, more: Partial<KeptSpan> = {}): KeptSpan {
    const id = `request-${spans++}`
    const timing = { at: env.clock.wall(), ms: 1, steps: [] }
    return { id, trace: id, name, error, subject: { kind: 'call', name }, ...timing, ...more }
  }
  function startProcess(name: string) {
    const strict = withErrorForms(env.log, errorForms(isStrict))
    const { examples } = new WorkTable({ ...env, log: strict }, () => name)
    const source = { instance_id: name, node_id: name, name, since: env.clock.wall() }
    const writer = new BucketWriter(env, { add })
    const recorder = new EvidenceRecorder({ env, source, examples, writer })
    examples.observe((span, kind, isWhole) => recorder.addSpan(span, kind, isWhole))
    const log = (message: string) =>
      recorder.addLine({ timestamp: env.clock.wall(), level: 'ERROR', scope: 'server', message })
    return { examples, log, recorder, writer }
  }
  function read(what: EvidenceKind) {
    const shelves = SHELVES_OF[what].map((shelf) =>
      [...texts].filter(([key]) => key.startsWith(shelf)).map(([, text]) => bucketIn(text)),
    )
    return contentsOf(what, shelves, env.clock.wall(), env.clock.wall)
  }
  return { database, env, read, spanOf, startProcess, texts }
}

it('keeps a rare error and its line through the floods of many processes', async () => {
  const { database, env, read, spanOf, startProcess, texts } = setUp()
  const first = startProcess('first')
  first.examples.add(spanOf('pay', 'TypeError: rare'))
  first.log('a rare line')
  for (let count = 0; count < 80; count++) {
    const { examples, log } = startProcess(`replica-${count}`)
    for (let failure = 0; failure < 100; failure++) {
      examples.add(spanOf('pay', 'Error: the database is down'))
      log(`call ${failure} failed ${'at length '.repeat(100)}`)
    }
    await env.advance(2_000)
  }
  expect(database.writes).toBeLessThan(80 * 6)
  expect(texts.size).toBeGreaterThan(10)
  for (const [key, text] of texts)
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(
      SHELVES[key.split(' ')[0] as keyof typeof SHELVES].bucketBytes,
    )
  const of = (what: EvidenceKind, name: string) =>
    read(what).find((one) => one.source.name === name)
  expect(of('traces', 'first')?.spans).toMatchObject([{ error: 'TypeError: rare' }])
  expect(of('lines', 'first')?.lines).toMatchObject([{ message: 'a rare line' }])
  for (const what of ['traces', 'lines'] as const)
    for (const name of ['replica-0', 'replica-79'])
      expect(of(what, name)?.process.missing[0]).toMatchObject({ what, reason: 'dropped' })
})

it('sends one write to a database that hangs, holds a bounded amount, and catches up', async () => {
  const { database, env, read, spanOf, startProcess } = setUp()
  const hanging = Promise.withResolvers<void>()
  database.answer = () => hanging.promise
  const { examples, log, writer } = startProcess('web')
  for (let second = 0; second < 600; second++) {
    examples.add(spanOf('pay', 'Error: the database is down'))
    log('long '.repeat(300))
    await env.advance(1_000)
  }
  log('the last line')
  await env.advance(1_000)
  expect(database.writes).toBe(1)
  expect(JSON.stringify(writer.unsaved()).length).toBeLessThan(110_000)
  database.answer = () => Promise.resolve()
  hanging.reject(new Error('the connection was lost'))
  await env.advance(10_000)
  expect(read('lines')[0]?.lines.at(-1)?.message).toBe('the last line')
  expect(writer.unsaved()).toEqual([])
})

it('does not claim to have stored everything after it has given up', async () => {
  const { database, env, startProcess } = setUp()
  const slow = Promise.withResolvers<void>()
  database.answer = () => slow.promise
  const { log, writer } = startProcess('web')
  log('stopping')
  await env.advance(200)
  const drained = writer.drain()
  writer.giveUp()
  slow.resolve()
  expect(await drained).toBe(false)
})

it('writes nothing while it is idle, or while it only refuses requests', async () => {
  const { database, env, spanOf, startProcess } = setUp()
  const { examples, recorder } = startProcess('web')
  const subject = { kind: 'route', name: 'GET /' } as const
  examples.add(spanOf('unknown', 'no such function', { is_refused: true }))
  examples.add(spanOf('GET /', 'HTTP 404', { is_refused: true, subject }))
  recorder.addStop()
  await env.advance(3_600_000)
  expect(database.writes).toBe(0)
  examples.add(spanOf('GET /', 'HTTP 400: ZodError', { is_refused: true, subject }))
  await env.advance(200)
  expect(database.writes).toBeGreaterThan(0)
})

it("stores no attribute or withheld message, and no job's id beyond a week", async () => {
  const { env, read, spanOf, startProcess, texts } = setUp({ isStrict: true })
  const { examples, recorder } = startProcess('web')
  const span = spanOf('handle mails', 'Error: Ada has no account', {
    ...{ id: 'job-17', trace: 'mails\njob-17', subject: { kind: 'message', name: 'mails' } },
    attributes: { customer: 'Ada' },
  })
  examples.add(span)
  recorder.addProblemTrace('trace', [span], env.clock.wall() + 5 * KEPT_SECONDS)
  await env.advance(1_000)
  expect([...texts.values()].join()).not.toContain('Ada')
  expect(read('traces')[0]?.spans).toMatchObject([{ id: 'job-17' }])
  await env.advance(1000 * KEPT_SECONDS)
  const swept = [...texts.values()].map(
    adding({ shelf: 'failures', key: '', bucket: EMPTY_BUCKET }, env.clock.wall()),
  )
  expect(swept.join()).not.toContain('job-17')
  expect(read('traces')[0]?.spans).toMatchObject([{ name: 'handle mails' }])
})

it('never exceeds the size of a bucket, and takes a repeated write once', async () => {
  const entry = fc.record({ process: fc.nat(30), group: fc.nat(5), length: fc.nat(3_000) })
  const property = fc.property(fc.array(entry, { maxLength: 60, size: 'max' }), (drawn) => {
    const sections = drawn.map(({ group, length, process }, no) => {
      const line = { timestamp: 1, level: 'INFO', scope: '', message: 'é'.repeat(length) } as const
      return {
        source: { instance_id: `${process}`, node_id: '', name: '', since: 0 },
        saved_until: 1,
        entries: [{ no, topic: '', group: `${group}`, at: no + 1, expires: 100, line }],
      }
    })
    const merged = mergedBucket('failures', EMPTY_BUCKET, { sections }, 0)
    const bytes = Buffer.byteLength(JSON.stringify(merged))
    expect(bytes).toBeLessThanOrEqual(SHELVES.failures.bucketBytes)
    expect(mergedBucket('failures', merged, merged, 0)).toEqual(merged)
  })
  await fc.assert(property, { numRuns: sampled(30) })
})
